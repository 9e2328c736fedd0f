//! Background tasks, caught panics, locks, texts, what types show of themselves, and connections of any kind with their turns.
//!
//! Owns the end of a manager's background tasks, and what must not fail or grow because of the code or the data of
//! others. Imports nothing of the crate. Does not know calls, nodes or messages.

mod connection;
mod debug_fields;
mod duration;
mod frames;
mod guard;
mod keep;
mod lock;
mod seldom;
mod tasks;
mod text;
mod turns;

pub use connection::Connection;
pub(crate) use connection::{BoxedConnection, InProcess, Wrapped, Wrapper};
pub(crate) use debug_fields::{debug_fields, metadata_keys};
pub(crate) use duration::{MAX_TIMER, timer_or};
pub(crate) use frames::Frames;
pub(crate) use guard::{Panicked, guard, guarded};
pub(crate) use keep::{Keep, RuntimeWatch};
pub(crate) use lock::{Mutex, RwLock};
pub(crate) use seldom::Seldom;
pub(crate) use tasks::{AbortOnDrop, Tasks};
#[cfg(test)]
pub(crate) use text::DECODE_ERROR;
pub(crate) use text::{cut, debug_is_text, decode_error};
pub(crate) use turns::{LargeTransfer, Turns, begin_large};
