//! Statuses and metadata mean the same on every path.

mod arbitrary;
mod misleading;
mod paths;
