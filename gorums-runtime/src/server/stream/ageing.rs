//! Ends a stream whose client stays on its connection after the grace period of a GOAWAY.
//!
//! Such a stream rejects new requests. A handler that never returns would keep it open, and all later calls would fail.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::server::peer::Hop;

/// The time between two checks of a stream whose grace period is over.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The policy for one stream on an aged connection.
pub(super) struct Ageing {
    drain_expired: CancellationToken,
    grace: Duration,
    /// Whether the client can cancel its calls.
    is_extended: bool,
    /// Whether the client learns of a GOAWAY even behind a proxy.
    will_move: bool,
    first_check: OnceLock<Instant>,
}

/// How far a client has got with leaving its stream.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    /// It may still send new requests here.
    Staying,
    /// It has moved to a newer stream. Its last requests may still be held back by flow control.
    Moved,
    HalfClosed,
}

/// What to do with a stream whose grace period is over.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The client will end the stream itself.
    Leave,
    CheckAgain,
    End,
}

impl Ageing {
    pub(super) fn new(hop: Option<&Hop>, is_extended: bool, will_move: bool) -> Self {
        Self {
            drain_expired: hop.map(|it| it.drain_expired.clone()).unwrap_or_default(),
            grace: hop.map(|it| it.grace).unwrap_or_default(),
            is_extended,
            will_move,
            first_check: OnceLock::new(),
        }
    }

    /// Waits until the next [`check`](Self::check) is due.
    pub(super) async fn until_check(&self) {
        match self.first_check.get() {
            None => self.drain_expired.cancelled().await,
            Some(_) => sleep(CHECK_INTERVAL).await,
        }
    }

    /// Decides the stream's fate. `is_busy` tells whether it has requests other than running reply streams, which may be
    /// endless. Those get one more grace period if they make the client's new calls fail.
    pub(super) fn check(&self, departure: Departure, is_busy: bool) -> Verdict {
        let is_overdue = self.first_check.get_or_init(Instant::now).elapsed() >= self.grace;
        match departure {
            _ if self.will_move => Verdict::Leave,
            Departure::Staying if !is_busy || is_overdue => Verdict::End,
            Departure::Moved | Departure::HalfClosed if self.is_extended => Verdict::Leave,
            // The client may have abandoned its reply streams, and cannot say so.
            Departure::HalfClosed if !is_busy => Verdict::End,
            _ => Verdict::CheckAgain,
        }
    }
}
