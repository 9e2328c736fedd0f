//! The connection that carries a node stream. It ends at the client, or at an HTTP/2 proxy.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::net::flow::LinkInfo;
use crate::util::Flag;

/// Request extension with the signals and settings of a node stream's connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hop {
    /// When the server accepted the connection.
    pub(crate) accepted: Option<Instant>,
    /// Set if the connection's first SETTINGS frame came from a gorums-rs client, so that no HTTP/2
    /// proxy is between.
    pub(crate) is_unproxied: Arc<Flag>,
    /// Set if the connection carries a direct stream.
    pub(crate) direct_link: Option<LinkInfo>,
    /// Cancelled when the server has sent GOAWAY.
    pub(crate) goaway: CancellationToken,
    /// Cancelled when the grace period after the GOAWAY ends.
    pub(crate) drain_expired: CancellationToken,
    /// How long a client that sends keepalives may be silent.
    pub(crate) silence_timeout: Option<Duration>,
    /// Set when such a client reports that it is still receiving.
    pub(crate) progress: Arc<Flag>,
}

impl Hop {
    /// Returns when the client connected. That is unknown behind an HTTP/2 proxy.
    pub(crate) fn connected(&self) -> Option<Instant> {
        let is_own_connection = self.is_unproxied.is_set() || self.direct_link.is_some();
        self.accepted.filter(|_| is_own_connection)
    }
}
