//! End-to-end tests that need thousands of calls, or hundreds of megabytes.

mod at_most_once;
mod backpressure;
mod burst;
mod cancellation;
mod long_life;
mod nested;
mod order;
mod policies;
