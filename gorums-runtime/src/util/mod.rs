//! Locks, panic handling, formatting and task groups.

mod duration;
mod fmt;
mod panic;
mod poll_on_wake;
mod sync;
mod task;

pub(crate) use duration::{MAX_TIMER, timer_or};
#[cfg(test)]
pub(crate) use fmt::DECODE_ERROR;
pub(crate) use fmt::{cut, debug_fields, debug_is_text, decode_error, metadata_keys};
pub(crate) use panic::{Panicked, guard, guarded};
pub(crate) use poll_on_wake::Seldom;
pub(crate) use sync::{Mutex, RwLock};
pub(crate) use task::{AbortOnDrop, Keep, RuntimeWatch, Tasks};
