//! Confirmation of one-way messages at shutdown.
//!
//! The client sends an empty request as a barrier, and a pending receipt travels with its reply.
//! For a server without receipts, the reply itself is the confirmation, because requests are
//! dispatched in order. A half-close would wait for calls with streamed replies and for reverse
//! calls, too.
//!
//! The barrier also announces an orderly exit, after which the server lets running one-way handlers
//! finish.
//!
//! Gorums v0.7 to v0.11 cannot answer a barrier. There, the client does half-close the stream, and
//! its clean end is the confirmation.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tonic::Status;

use super::barrier::Barrier;
use super::driver::Driver;
use super::request::Origin;

/// The longest wait for a barrier that only announces the shutdown.
const MAX_FAREWELL_WAIT: Duration = Duration::from_secs(1);

impl Driver {
    /// Waits until the node has confirmed all one-way messages, or cannot do so.
    pub(super) async fn flush(self: &Arc<Self>) {
        if self.info.options.is_legacy && (self.has_sent_one_way() || !self.is_confirmed()) {
            // A Go server drops its unsent replies at a half-close.
            self.info.drain.detached.wait().await;
            self.info.drain.wait_for_calls().await;
        }

        if self.has_sent_one_way() && self.is_confirmed() {
            self.announce_exit().await;
        }

        self.confirm_current_stream().await;
        self.wait_for_draining_streams().await;
    }

    fn has_sent_one_way(&self) -> bool {
        self.state.lock().one_way().has_messages()
    }

    /// Returns `true` if the current stream has no unconfirmed one-way message.
    fn is_confirmed(&self) -> bool {
        self.state.lock().unconfirmed() == 0
    }

    /// Sends a barrier although all messages are confirmed, so that their handlers may finish.
    async fn announce_exit(self: &Arc<Self>) {
        let has_later_reply = self.state.lock().one_way().has_later_reply();
        if has_later_reply {
            let _ = timeout(MAX_FAREWELL_WAIT, self.barrier()).await;
        } else {
            let _ = self.barrier().await;
        }
    }

    /// Sends barriers until the current stream's messages are confirmed, or cannot be.
    async fn confirm_current_stream(self: &Arc<Self>) {
        // A barrier confirms nothing if GOAWAY moves it to the next stream, or if a message is
        // still in an interceptor.
        while !self.is_confirmed() {
            let answered = self.barrier().await;

            let settled = self.settled.notified();
            let has_receipts = self.state.lock().one_way().has_receipts();
            if has_receipts && !self.is_confirmed() {
                settled.await;
            } else if answered.is_err() {
                break;
            }
        }
    }

    /// Waits until the messages on draining streams are confirmed or lost.
    async fn wait_for_draining_streams(&self) {
        loop {
            let settled = self.settled.notified();
            if self.state.lock().unconfirmed_on_draining() == 0 {
                return;
            }
            settled.await;
        }
    }

    /// Waits until the node has dispatched all earlier messages.
    pub(super) async fn barrier(self: &Arc<Self>) -> Result<(), Status> {
        let call_id = self.call_ids.call();
        let (barrier, frame, request) = Barrier::new(call_id)?;

        let origin = Origin::Call(call_id, request);
        let needs_open = self.state.lock().send_barrier(frame, origin);
        self.open_if(needs_open);
        if self.info.options.is_legacy {
            // The adapter omits the barrier, which then waits for the end of the stream.
            self.state.lock().close();
        }

        barrier.wait().await
    }
}
