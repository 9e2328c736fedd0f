//! The responses that did not contribute to the decision of a quorum call.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::Stream;
use prost::Message;

use super::responses::RunningResponses;
use crate::client::node_state::NodeError;
use crate::rpc::NodeId;
use crate::util::debug_fields;

/// A stream of the remaining responses to a decided quorum call. Created by
/// [`QuorumCall::with_rest`](crate::QuorumCall::with_rest).
///
/// It yields the errors that occurred before the decision, and then the reply or error of each
/// straggler as it arrives. Nodes that were skipped, or that a thrifty call did not contact, do not
/// appear.
///
/// The stragglers keep the call's deadline, retries and interceptors, but are no longer cancelled
/// with a parent call. Poll the stream promptly, because retries and requests over plain gRPC make
/// progress only while it is polled. Give the call a timeout, because the manager's limits on
/// stragglers apply only once the stream is dropped.
///
/// # Cancel safety
///
/// Waiting for the next item is cancel safe. If the stream is dropped, the pending requests
/// continue in the background, unless the call has [`cancel_rest`](crate::QuorumCall::cancel_rest).
pub struct Rest<R: Message + Default + 'static> {
    pub(super) errors: VecDeque<NodeError>,
    pub(super) stragglers: Box<RunningResponses<R>>,
    pub(super) cancel_on_drop: bool,
}

impl<R: Message + Default + 'static> Stream for Rest<R> {
    type Item = (NodeId, Result<R, NodeError>);

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.errors.is_empty() {
            match ready!(self.stragglers.poll_next(cx)) {
                Ok(next) => return Poll::Ready(next),
                Err(timeouts) => self.errors = timeouts.into(),
            }
        }
        let error = self.errors.pop_front();
        Poll::Ready(error.map(|error| (error.node_id(), Err(error))))
    }
}

impl<R: Message + Default + 'static> Drop for Rest<R> {
    fn drop(&mut self) {
        if !self.cancel_on_drop {
            self.stragglers.fan_out.detach();
        }
    }
}

debug_fields!([R: Message + Default + 'static] Rest<R>, |it| {
    errors: it.errors,
    pending: it.stragglers.fan_out.len(),
});
