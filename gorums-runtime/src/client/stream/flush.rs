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
use super::state::Origin;

/// The longest wait for a barrier that only announces the shutdown.
const MAX_FAREWELL_WAIT: Duration = Duration::from_secs(1);

impl Driver {
    /// Waits until the node has confirmed all one-way messages, or cannot do so.
    pub(super) async fn flush(self: &Arc<Self>) {
        let has_sent = || self.state.lock().unacked().has_sent_one_way();
        let is_confirmed = || self.state.lock().unconfirmed() == 0;
        if self.info.options.is_legacy && (has_sent() || !is_confirmed()) {
            // A Go server drops its unsent replies at a half-close.
            self.info.drain.detached.wait().await;
            self.info.drain.wait_for_calls().await;
        }
        if has_sent() && is_confirmed() {
            let has_later_reply = self.state.lock().unacked().has_later_reply();
            if has_later_reply {
                let _ = timeout(MAX_FAREWELL_WAIT, self.barrier()).await;
            } else {
                let _ = self.barrier().await;
            }
        }
        // A barrier confirms nothing if GOAWAY moves it to the next stream, or if a message is
        // still in an interceptor.
        while !is_confirmed() {
            let answered = self.barrier().await;
            let settled = self.settled.notified();
            if self.state.lock().unacked().has_receipts() && !is_confirmed() {
                settled.await;
            } else if answered.is_err() {
                break;
            }
        }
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
