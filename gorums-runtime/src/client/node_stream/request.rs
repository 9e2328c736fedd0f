//! A request on a node stream, and the delivery of its outcome to its call.

use std::sync::Arc;
use std::task::Waker;

use tokio::time::Instant;
use tonic::Status;

use super::reply_channel::{Event, ReplyChannel};
use crate::client::nested;
use crate::client::node_state::{Attempt, DrainToken, Latency};
use crate::rpc::status::never_sent;
use crate::rpc::{MethodDescriptor, SendNotifier, ServerId};
use crate::wire::{CallId, FLUSH, StreamMessage, StreamNumber};

/// An unanswered request.
#[derive(Debug)]
pub(crate) struct Request {
    /// The call's reply channel and the node's index in the call. `None` for a straggler.
    pub(super) channel: Option<(Arc<ReplyChannel>, usize)>,
    pub(super) attempt: Attempt,
    /// The stream that carries the request. `None` if it is not enqueued yet, or if the stream
    /// ended before sending it.
    pub(super) stream: Option<StreamNumber>,
    /// Set while a shutdown waits for the request.
    pub(super) drain: Option<DrainToken>,
    pub(super) first_reply: FirstReply,
}

/// The state of the first reply of a reply stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FirstReply {
    Awaited,
    /// The stream is cancelled when the reply arrives.
    EndsStream,
    Arrived,
}

impl Request {
    /// Creates a call's request to the node at `index`.
    #[inline]
    pub(crate) fn new(
        channel: &Arc<ReplyChannel>,
        index: usize,
        sent_at: Instant,
        drain: Option<DrainToken>,
    ) -> Self {
        let method = channel.method();
        Self {
            channel: Some((Arc::clone(channel), index)),
            // The stream records only the outcomes of stragglers.
            attempt: Attempt {
                method,
                sent_at,
                is_outrun: true,
                is_probe: false,
            },
            stream: None,
            drain,
            first_reply: FirstReply::Awaited,
        }
    }

    pub(super) fn attempt(&self) -> Attempt {
        self.attempt
    }

    /// Returns `true` if the request's call has been decided.
    #[inline]
    pub(super) fn is_straggler(&self) -> bool {
        self.channel.is_none()
    }

    #[inline]
    pub(super) fn streams_replies(&self) -> bool {
        self.attempt.method.streams_replies()
    }

    pub(super) fn is_barrier(&self) -> bool {
        std::ptr::eq(self.attempt.method, &FLUSH)
    }

    /// Delivers a unary reply to the call, and adds the caller's waker to `woken`.
    ///
    /// This runs without the stream's lock, because the request is no longer in the table.
    #[inline(always)]
    pub(super) fn answer(
        &self,
        message: &StreamMessage<'_>,
        arrival: &BatchArrival,
        woken: &mut Vec<Waker>,
    ) {
        let Some((channel, index)) = &self.channel else {
            return;
        };

        let failure = failure(self.attempt.method, message);
        let error = failure.as_ref().map(Status::code);
        let reader = match failure {
            Some(failure) => channel.push(*index, Event::Failed(failure, arrival.server)),
            None => {
                let latency = arrival.measured(self.attempt.sent_at);
                channel.push_reply(*index, message.payload(), latency, arrival.server)
            }
        };
        if let Some(reader) = reader {
            woken.push(reader);
        }

        if let Some(drain) = &self.drain {
            drain.record_answer(error);
        }
    }

    /// Fails the request and returns the caller's waker. A straggler has no caller, so it is
    /// returned as `Err` for reporting.
    pub(super) fn fail(self, status: &Status) -> Result<Option<Waker>, Self> {
        let Some((channel, index)) = &self.channel else {
            return Err(self);
        };

        let failure = match self.stream {
            Some(_) => status.clone(),
            None => never_sent(status),
        };
        Ok(channel.push(*index, Event::Failed(failure, None)))
    }
}

/// The call that a message belongs to.
#[derive(Debug)]
pub(crate) enum Origin {
    /// A two-way call.
    Call(CallId, Request),
    /// A one-way call, which is notified when the message is sent.
    OneWay(CallId, SendNotifier),
}

impl Origin {
    pub(super) fn call_id(&self) -> CallId {
        match self {
            Self::Call(call_id, _) | Self::OneWay(call_id, _) => *call_id,
        }
    }

    /// Returns whether a handler may be waiting for the message. Call it on the sender's task.
    #[inline]
    pub(super) fn is_nested(&self) -> bool {
        match self {
            Self::Call(call_id, _) => CallId::is_nested(call_id.get()),
            Self::OneWay(..) => nested::record_call(),
        }
    }
}

/// The timing and source of a batch of received messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchArrival {
    /// When the stream started sending requests.
    pub(crate) opened: Instant,
    pub(crate) at: Instant,
    /// Whether the next reply is the first of its batch. Its latency is the sample for the whole
    /// batch.
    pub(crate) is_first: bool,
    /// Whether metrics or tracing need the latency of every reply.
    pub(crate) measures_each: bool,
    /// The server at the other end of the stream, if it is known.
    pub(crate) server: Option<ServerId>,
}

impl BatchArrival {
    /// Returns the latency of a request sent at `sent`, if it is needed. It excludes the wait for
    /// the stream to open.
    #[inline]
    pub(super) fn measured(&self, sent: Instant) -> Option<Latency> {
        (self.is_first || self.measures_each).then(|| Latency {
            duration: self.at.saturating_duration_since(sent.max(self.opened)),
            is_sample: self.is_first,
        })
    }
}

/// Returns the error if `message` has an error status or is not a reply of `method`.
#[inline]
pub(super) fn failure(method: &MethodDescriptor, message: &StreamMessage<'_>) -> Option<Status> {
    match message.failure() {
        None if !message.is_of(method) => Some(other_method(method)),
        failure => failure,
    }
}

#[cold]
fn other_method(method: &MethodDescriptor) -> Status {
    let method = method.full_name();
    Status::internal(format!(
        "the node answered {method} with a reply of another method"
    ))
}
