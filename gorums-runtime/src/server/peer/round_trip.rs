//! The round trip time of a client's connection.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::Extensions;
use tokio::time::Instant;

/// Request extension with the time that the client took to acknowledge the server's first SETTINGS frame. Every HTTP/2
/// client does so, and a client that delays it affects only its own requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct RoundTrip(Arc<Handshake>);

#[derive(Debug, Default)]
struct Handshake {
    sent_at: OnceLock<Instant>,
    round_trip: OnceLock<Duration>,
}

impl RoundTrip {
    /// Returns the round trip time of a request's connection, or zero if it is unknown.
    pub(crate) fn of(extensions: &Extensions) -> Duration {
        let measured = extensions.get().and_then(|Self(it)| it.round_trip.get());
        measured.copied().unwrap_or_default()
    }

    /// Records a write. The first one has the SETTINGS frame.
    #[inline]
    pub(crate) fn record_write(&self) {
        self.0.sent_at.get_or_init(Instant::now);
    }

    /// Records that the acknowledgement has arrived. Only the first call counts.
    #[inline]
    pub(crate) fn record_ack(&self) {
        let elapsed = || self.0.sent_at.get().map(Instant::elapsed);
        (self.0.round_trip).get_or_init(|| elapsed().unwrap_or_default());
    }
}
