//! How long handlers may take.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tonic::Status;

use crate::rpc::{Alarm, Deadline};

/// The time that a handler has to answer its caller. The handler itself always runs to its end.
#[derive(Debug)]
pub(crate) struct TimeLimit {
    time: Duration,
    /// `None` once the time is up.
    alarm: Option<Alarm>,
}

impl TimeLimit {
    /// The time begins now.
    pub(crate) fn new(time: Duration) -> Self {
        Self {
            time,
            alarm: Some(Deadline::after(Some(time)).alarm()),
        }
    }

    /// Whether the time is up, and the caller has its answer.
    pub(crate) fn is_over(&self) -> bool {
        self.alarm.is_none()
    }

    /// Ready once, when the time is up: with what the caller is told.
    pub(crate) fn poll_over(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let Some(alarm) = &mut self.alarm else {
            return Poll::Pending;
        };
        ready!(Pin::new(alarm).poll(cx));
        self.alarm = None;
        Poll::Ready(Status::deadline_exceeded(format!(
            "the handler takes longer than {:?}, the replica's limit",
            self.time
        )))
    }
}
