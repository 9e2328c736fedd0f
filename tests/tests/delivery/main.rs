//! Regression tests of the client's delivery guarantees.

mod may_be_handled;
