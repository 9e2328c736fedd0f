//! Thrifty calls, retries, endings and stragglers, on a simulated clock.

mod each;
mod endings;
mod observers;
mod quorums;
mod rest;
mod retries;
mod shutdown;
mod thrifty;
