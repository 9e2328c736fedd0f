//! Streams a handler's replies over a node stream.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use futures::{FutureExt, poll};
use tokio::sync::oneshot;
use tonic::Status;

use super::cancelled;
use super::encoder::ReplyEncoder;
use crate::rpc::Encode;
use crate::server::handler::buffer_limit::BufferLimit;
use crate::server::handler::context::Context;
use crate::server::handler::run::panicked;
use crate::util::{Mutex, catch_panic};
use crate::wire::{GrpcFrame, PrepaidBytes, Queue};

/// The sender for the replies of a call on a node stream.
pub(crate) struct StreamSink {
    queue: Arc<Queue>,
    encoder: ReplyEncoder,
    context: Context,
    prepaid_bytes: PrepaidBytes,
    /// Dropping this ends the reply stream, and sending a status fails the call. The receiver is
    /// dropped when the call ends.
    done: Mutex<Option<oneshot::Sender<Status>>>,
}

impl StreamSink {
    /// Returns a sink, and a future that ends when the sink is dropped or fails to send a reply.
    pub(crate) fn new(
        context: Context,
        encoder: ReplyEncoder,
        queue: Arc<Queue>,
    ) -> (Self, impl Future<Output = Result<(), Status>> + Send) {
        let (done, finished) = oneshot::channel();
        let sink = Self {
            queue,
            encoder,
            context,
            prepaid_bytes: PrepaidBytes::default(),
            done: Mutex::new(Some(done)),
        };

        let outcome = finished.map(|received| match received {
            Ok(status) => Err(status),
            Err(_sink_dropped) => Ok(()),
        });
        (sink, outcome)
    }

    pub(super) async fn send(
        &self,
        reply: &dyn Encode,
        limit: Option<&BufferLimit>,
    ) -> Result<(), Status> {
        if self.has_ended() || self.context.is_cancelled() {
            return Err(cancelled());
        }

        let mut frame = GrpcFrame::spare();
        if let Err(status) = self.encode(reply, &mut frame) {
            self.fail_call(&status);
            return Err(status);
        }

        let mut permit = None;
        if let Some(limit) = limit {
            frame = frame.shrink();
            let acquire = limit.acquire(frame.as_slice().len());
            permit = Some(self.unless_cancelled(pin!(acquire)).await?);
        }

        let call = self.encoder.reply_to();
        let push = pin!(self.queue.push_streamed(frame, call, &self.prepaid_bytes));
        self.unless_cancelled(push).await?;

        if let Some(permit) = permit {
            self.queue.hold_until_sent(call, permit);
        }
        Ok(())
    }

    fn has_ended(&self) -> bool {
        let done = self.done.lock();
        done.as_ref().is_none_or(oneshot::Sender::is_closed)
    }

    fn encode(&self, reply: &dyn Encode, frame: &mut GrpcFrame) -> Result<(), Status> {
        // This may run in a spawned task, whose panic would not reach the call.
        catch_panic(|| self.encoder.reply(reply, frame))
            .unwrap_or_else(|panic| Err(panicked(self.encoder.method, &panic)))
    }

    fn fail_call(&self, status: &Status) {
        if let Some(done) = self.done.lock().take() {
            // Fails only if the call has ended.
            let _ = done.send(status.clone());
        }
    }

    /// Runs a wait for room until the call is cancelled.
    async fn unless_cancelled<F: Future>(
        &self,
        mut wait: Pin<&mut F>,
    ) -> Result<F::Output, Status> {
        // Most replies do not wait, and need no timer for their deadline.
        if let Poll::Ready(output) = poll!(&mut wait) {
            return Ok(output);
        }

        // A cancellation also makes room, which this reply must not take.
        tokio::select! {
            biased;
            () = self.context.cancelled() => Err(cancelled()),
            output = wait => Ok(output),
        }
    }
}
