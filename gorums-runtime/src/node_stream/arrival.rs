//! When messages arrived.

use std::time::Duration;

use tokio::time::Instant;

use crate::identity::ServerId;

/// When the messages arrived that are being delivered.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    /// When the stream began to take requests.
    pub(crate) opened: Instant,
    pub(crate) at: Instant,
    /// Whether the latency of the next reply is measured. To measure each of many that arrive together would be felt.
    pub(crate) is_measured: bool,
    /// The server at the other end of the stream, if it is known.
    pub(crate) server: Option<ServerId>,
}

impl Arrival {
    /// The node's latency for a request that was sent at `sent`, if it is to be measured.
    #[inline]
    pub(super) fn measured(&self, sent: Instant) -> Option<Duration> {
        self.is_measured.then(|| self.latency(sent))
    }

    /// The node's latency for a request that was sent at `sent`. The time that a request waited for the stream to open
    /// does not count.
    pub(super) fn latency(&self, sent: Instant) -> Duration {
        self.at.saturating_duration_since(sent.max(self.opened))
    }
}
