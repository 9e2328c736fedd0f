//! The connection that carries a node stream. It ends at the client, or at an HTTP/2 proxy.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::util::Flag;

/// Request extension with the signals and settings of a node stream's connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hop {
    /// When the server accepted the connection.
    pub(crate) accepted: Option<Instant>,
    /// Set if the connection's first SETTINGS frame came from a gorums-rs client, so that no HTTP/2
    /// proxy is between.
    pub(crate) is_unproxied: Arc<Flag>,
    /// Cancelled when the server has sent GOAWAY.
    pub(crate) goaway: CancellationToken,
    /// Cancelled when the grace period after the GOAWAY ends.
    pub(crate) drain_expired: CancellationToken,
    /// How long a client behind a proxy may be silent.
    pub(crate) silence_timeout: Option<Duration>,
    /// Set when a client behind a proxy reports that it is still receiving.
    pub(crate) progress: Arc<Flag>,
}
