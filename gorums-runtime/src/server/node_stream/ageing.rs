//! Ends a stream whose client stays on its connection after the grace period of a GOAWAY.
//!
//! Such a stream rejects new requests. An endless reply stream would keep it open, and all later
//! calls would fail.

use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::server::peer::Hop;
use crate::util::Flag;

/// The time between two checks of a stream whose grace period is over.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The policy for one stream on an aged connection.
pub(super) struct Ageing {
    drain_expired: CancellationToken,
    /// Whether the client can cancel its calls.
    is_extended: bool,
    /// Whether the client learns of a GOAWAY even behind a proxy.
    will_move: bool,
    is_checked: Flag,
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
            drain_expired: hop.map(|hop| hop.drain_expired.clone()).unwrap_or_default(),
            is_extended,
            will_move,
            is_checked: Flag::default(),
        }
    }

    /// Waits until the next [`check`](Self::check) is due.
    pub(super) async fn until_check(&self) {
        if self.is_checked.is_set() {
            sleep(CHECK_INTERVAL).await;
        } else {
            self.drain_expired.cancelled().await;
        }
    }

    /// Decides the stream's fate. `is_busy` tells whether it has requests other than running reply
    /// streams, which may be endless. The stream has accepted those requests, so it must handle and
    /// answer them.
    pub(super) fn check(&self, departure: Departure, is_busy: bool) -> Verdict {
        self.is_checked.set();

        match departure {
            _ if self.will_move => Verdict::Leave,
            Departure::Staying if !is_busy => Verdict::End,
            Departure::Moved | Departure::HalfClosed if self.is_extended => Verdict::Leave,
            // The client may have abandoned its reply streams, and cannot say so.
            Departure::HalfClosed if !is_busy => Verdict::End,
            _ => Verdict::CheckAgain,
        }
    }
}
