//! Streams a handler's replies over a node stream.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use futures::poll;
use tonic::Status;

use super::encoder::ReplyEncoder;
use super::end::{Cause, ReplyStreamEnd, refuse_reply};
use crate::rpc::Encode;
use crate::server::handler::buffer_limit::BufferLimit;
use crate::server::handler::run::panicked;
use crate::util::catch_panic;
use crate::wire::{GrpcFrame, PrepaidBytes, Queue, QueueClosed};

/// The sender for the replies of a call on a node stream.
pub(crate) struct StreamSink {
    queue: Arc<Queue>,
    encoder: ReplyEncoder,
    prepaid_bytes: PrepaidBytes,
    pub(super) end: ReplyStreamEnd,
}

impl StreamSink {
    pub(crate) fn new(end: ReplyStreamEnd, encoder: ReplyEncoder, queue: Arc<Queue>) -> Self {
        Self {
            queue,
            encoder,
            prepaid_bytes: PrepaidBytes::default(),
            end,
        }
    }

    pub(super) async fn send(
        &self,
        reply: &dyn Encode,
        limit: Option<&BufferLimit>,
    ) -> Result<(), Status> {
        if !self.end.accepts_replies() {
            return refuse_reply().await;
        }

        let mut frame = GrpcFrame::spare();
        if let Err(status) = self.encode(reply, &mut frame) {
            self.end.close(Cause::Incomplete(status.clone()));
            return Err(status);
        }

        let mut permit = None;
        if let Some(limit) = limit {
            frame = frame.shrink();
            let acquire = limit.acquire(frame.as_slice().len());
            permit = self.unless_cancelled(pin!(acquire)).await;
            if permit.is_none() {
                return refuse_reply().await;
            }
        }

        let call = self.encoder.reply_to();
        let push = pin!(self.queue.push_streamed(frame, call, &self.prepaid_bytes));
        match self.unless_cancelled(push).await {
            Some(Ok(())) => {}
            Some(Err(QueueClosed)) => {
                // The session may not have noticed the end of its stream yet.
                self.end.context().cancel();
                return refuse_reply().await;
            }
            None => return refuse_reply().await,
        }

        if let Some(permit) = permit {
            self.queue.hold_until_sent(call, permit);
        }
        Ok(())
    }

    fn encode(&self, reply: &dyn Encode, frame: &mut GrpcFrame) -> Result<(), Status> {
        // This may run in a spawned task, whose panic would not reach the call.
        catch_panic(|| self.encoder.reply(reply, frame))
            .unwrap_or_else(|panic| Err(panicked(self.encoder.method, &panic)))
    }

    /// Runs a wait for room until the call is cancelled.
    async fn unless_cancelled<F: Future>(&self, mut wait: Pin<&mut F>) -> Option<F::Output> {
        // Most replies do not wait, and need no timer for their deadline.
        if let Poll::Ready(output) = poll!(&mut wait) {
            return Some(output);
        }

        // A cancellation also makes room, which this reply must not take.
        tokio::select! {
            biased;
            () = self.end.context().cancelled() => None,
            output = wait => Some(output),
        }
    }
}
