//! Skips requests that have queued for too long, so that an overloaded replica's work is not
//! wasted.

mod rule;
mod semaphore;

pub(crate) use rule::{OverloadRule, Turn, Waiter};
pub use semaphore::{Semaphore, SemaphorePermit};
