//! Applies the overload rule to a stream's backlog, whose resource is the dispatch slot.

use tokio::time::Instant;
use tonic::Status;

use super::backlog::Request;
use super::dispatch::Methods;
use crate::rpc::{GRPC_TIMEOUT, parse_grpc_timeout};
use crate::server::overload::{OverloadRule, Turn, Waiter};
use crate::server::peer::{Peer, RoundTrip};
use crate::wire::CallNumber;

/// The overload state of one backlog. It reads the clock only for queued requests that have a deadline.
#[derive(Default)]
pub(super) struct BacklogOverload {
    rule: OverloadRule,
    /// The call number and turn of the latest such request to start.
    latest: Option<(u64, Turn)>,
    /// Whether that request holds the dispatch slot.
    is_running: bool,
}

impl BacklogOverload {
    /// Admits a request from the head of the backlog, or returns the error with which it is skipped.
    pub(super) fn admit(&mut self, request: &Request, peer: &Peer) -> Result<(), Status> {
        if let Some(waiter) = waiter(request, peer) {
            self.latest = Some((request.number, self.rule.admit(waiter, Instant::now())?));
            self.is_running = true;
        }
        Ok(())
    }

    /// Records that the dispatch slot is free.
    #[inline]
    pub(super) fn finish(&mut self) {
        if std::mem::take(&mut self.is_running)
            && let Some((_, turn)) = self.latest
        {
            self.rule.finish(turn, Instant::now());
        }
    }

    /// Records a cancellation. If timeouts arrive a little early, they remove every request before it can expire. The
    /// latest request to start is then the one that shows the overload.
    pub(super) fn cancel(&mut self, number: u64) {
        if let Some((_, turn)) = self.latest.filter(|(latest, _)| *latest == number) {
            self.rule.abandon_turn(turn, Instant::now());
        }
    }
}

/// Returns the timing of `request`, or `None` if it must not be skipped.
fn waiter(request: &Request, peer: &Peer) -> Option<Waiter> {
    let deadline = request.deadline.instant()?;
    let one_way = CallNumber::received(request.number).and_then(CallNumber::one_way_index);
    if one_way.is_some() || request.method == Methods::UNKNOWN {
        return None;
    }
    let timeout = parse_grpc_timeout(request.entries.iter().value_of(GRPC_TIMEOUT)?)?;
    Some(Waiter {
        queued_at: deadline.checked_sub(timeout)?,
        deadline,
        timeout,
        round_trip: RoundTrip::of(&peer.extensions),
    })
}
