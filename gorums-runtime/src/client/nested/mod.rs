//! Nested calls, which a handler makes while it serves another call.

mod parent;
mod self_deadlock;

pub(crate) use parent::{ParentCall, ParentCancelled, Scoped, current, is_nested, record_call};
pub(crate) use self_deadlock::{BlockingCall, Waiter};
