//! Lanes, lagging replicas and default options, on simulated links.

mod fallback;
mod fixture;
mod identity;
mod isolation;
mod lag;
mod options;
