//! The server's end of a node stream.
//!
//! One task per stream runs a [`Session`](session::Session), which reads the messages. Its
//! [`Scheduler`](scheduler::Scheduler) polls one handler at a time, in the *dispatch slot*. A
//! handler that calls `release` moves to a task of its own. Other requests wait in the
//! [`Backlog`](backlog::Backlog) until all five conditions of `Scheduler::can_start` hold:
//!
//! | Condition | Otherwise, the task is woken by | Registered in |
//! |---|---|---|
//! | The dispatch slot is free. | the handler's own future, or its `release` below the handler limit | `poll_current` |
//! | The client has room for another reply. | the `ReplyBudget`, when replies are sent or dropped, or memory is freed | `check_room` |
//! | The session is not behind with reading. | itself: it yields after slow handlers, and reads ahead before it starts more | `Session::serve` |
//! | No older stream of the client has requests to start, or a handler in its slot. | the drop of that stream's `OrderingGuard` | `refresh` |
//! | The released handlers are below their limit. | the end of one of them | `poll_finished` |
//!
//! The slot counts towards the handler limit. At that limit, a handler keeps the slot after its
//! `release` until another has ended, so the last condition fails only after a raised limit has
//! fallen. While the slot holds up requests, `check_blocking` also runs every 100 ms.
//!
//! The session keeps reading meanwhile, because a cancellation, or a nested call that raises the
//! limit, may end the wait. [`Intake`](intake::Intake) bounds the backlog by withholding credit. It
//! stops reading only if the client has not negotiated credit, or has overrun it.

mod ageing;
mod backlog;
mod credit;
mod dispatch;
mod handler_limit;
mod head_of_line;
mod headers;
mod intake;
mod keepalive;
mod ordering;
mod overload;
mod released;
mod response_body;
mod run_budget;
mod scheduler;
mod service;
mod session;
mod signals;
mod slot;
mod state;

pub(crate) use service::NodeStreams;
pub(crate) use signals::monitor_silence;
pub(crate) use slot::{StreamHandler, UnaryHandler};
