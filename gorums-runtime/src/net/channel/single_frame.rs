//! Sends a request whose body is one frame, and keeps a copy of it for a transparent retry.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;
use tonic::Status;

use super::Channels;
use super::retry::{TransparentRetry, with_delivery};
use crate::net::io::Ticket;

/// The time after which a written request counts as accepted, and needs no copy. A node refuses a
/// request within a round trip, unless it is frozen.
const ASSUME_ACCEPTED_AFTER: Duration = Duration::from_secs(5);

/// The size from which freeing a copy is worth a timer. Smaller stragglers reach the default
/// `straggler_limit` before they fill the default `queue_limit`.
const MIN_FREED_BYTES: usize = 4096;

impl Channels {
    /// Sends `frame` with `attempt`, and retries if the node did not process it.
    ///
    /// The copy does not wait for the response, because the requests of hung handlers would then
    /// fill `queue_limit`. A large request takes a `ticket` for that purpose if it has none.
    pub(crate) async fn send_frame<T, F>(
        &self,
        frame: Bytes,
        ticket: Option<Arc<Ticket>>,
        attempt: impl Fn(Bytes) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let is_large = frame.len() >= MIN_FREED_BYTES;
        let mut ticket = ticket.or_else(|| is_large.then(|| self.outflow().enqueue()));

        let mut retry = TransparentRetry::default();
        let mut frame = frame;
        loop {
            let sending = pin!(attempt(match &ticket {
                Some(ticket) => ticket.track(frame.clone()),
                None => frame.clone(),
            }));
            // A later variable is dropped first, which tells a cancellation from a write.
            let current = ticket;

            let mut copy = Some(frame);
            let outcome = match &current {
                Some(ticket) if is_large => tokio::select! {
                    biased;
                    outcome = sending => outcome,
                    never = self.free_once_accepted(&mut copy, ticket) => never,
                },
                _ => sending.await,
            };
            ticket = current;

            let status = match outcome {
                Ok(response) => {
                    self.0.target.read().endpoint.outflow.record_response();
                    return Ok(response);
                }
                Err(status) => status,
            };

            let may_retry = retry.record_failure(&status);
            match copy {
                Some(copy) if may_retry => frame = copy,
                _ => return Err(with_delivery(status)),
            }
        }
    }

    async fn free_once_accepted(&self, copy: &mut Option<Bytes>, ticket: &Ticket) -> ! {
        // The caller may run on an executor without timers.
        let runtime = self.target().endpoint.tasks.runtime().clone();
        let mut timer = {
            let _runtime = runtime.enter();
            Box::pin(sleep(ASSUME_ACCEPTED_AFTER))
        };

        // Most requests end during this wait, so that their write need not wake the task.
        timer.as_mut().await;

        let written_at = ticket.written().await;
        timer.as_mut().reset(written_at + ASSUME_ACCEPTED_AFTER);
        timer.await;
        *copy = None;
        pending().await
    }
}
