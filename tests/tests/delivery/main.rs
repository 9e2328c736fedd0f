//! Regression tests of the client's delivery guarantees.

mod aliases;
mod error_text;
mod may_be_handled;
mod one_way;
mod one_way_handlers;
mod shutdown;
