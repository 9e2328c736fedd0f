//! The handler timeout.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tonic::Status;

use crate::rpc::{Deadline, DeadlineTimer};

/// A timeout that fails a call, but lets its handler run to completion.
#[derive(Debug)]
pub(crate) struct HandlerTimeout {
    time: Duration,
    /// `None` once the timeout has expired.
    alarm: Option<DeadlineTimer>,
}

impl HandlerTimeout {
    /// Starts the timeout.
    pub(crate) fn new(time: Duration) -> Self {
        Self {
            time,
            alarm: Some(Deadline::after(Some(time)).timer()),
        }
    }

    /// Returns whether the timeout has expired and been reported.
    pub(crate) fn has_expired(&self) -> bool {
        self.alarm.is_none()
    }

    /// Returns the status for the caller when the timeout expires. Stays pending afterwards.
    pub(crate) fn poll_expired(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let Some(alarm) = &mut self.alarm else {
            return Poll::Pending;
        };
        ready!(Pin::new(alarm).poll(cx));

        self.alarm = None;
        Poll::Ready(Self::exceeded(self.time))
    }

    /// Returns the status of a call that has exceeded a timeout of `time`.
    pub(super) fn exceeded(time: Duration) -> Status {
        Status::deadline_exceeded(format!(
            "the handler exceeded the replica's timeout of {time:?}"
        ))
    }
}
