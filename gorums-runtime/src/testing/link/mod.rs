//! A simulated network link that carries TCP-like connections on tokio's clock.

mod connection;
mod socket;

pub use socket::Socket;

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use self::connection::{Connection, Path, Shared};
use crate::util::Mutex;

/// A simulated link between two hosts, with a rate and a delay in each direction. Clones refer to
/// the same link.
///
/// Its connections share the rate fairly and behave like TCP: buffers are bounded, bytes arrive in
/// order, and a [`Socket`] resets its connection if it is dropped with unread data or receives data
/// afterwards. Packet loss, congestion control and the TCP handshake are not modelled. On a
/// current-thread runtime with a paused clock, a link is deterministic.
///
/// [`Servers`](super::Servers) puts servers behind links. A link also works without it:
///
/// ```
/// use std::time::Duration;
///
/// use gorums_runtime::testing::Link;
/// use tokio::io::{AsyncReadExt, AsyncWriteExt};
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> std::io::Result<()> {
/// let link = Link::new().with_delay(Duration::from_millis(40));
/// let (mut client, mut server) = link.connect();
///
/// let start = tokio::time::Instant::now();
/// client.write_u8(7).await?;
/// assert_eq!(server.read_u8().await?, 7);
/// assert_eq!(start.elapsed(), Duration::from_millis(40));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
pub struct Link {
    shared: Arc<Shared>,
    /// The index of the host from which this handle connects: 0, or 1 if it is reversed.
    near: usize,
}

impl Link {
    /// Creates a link with an unlimited rate, no delay and buffers of 64 KiB.
    pub fn new() -> Self {
        Self::default()
    }

    /// Limits each direction to `bits_per_second`. With a rate of 0, nothing is sent.
    #[must_use]
    pub fn with_rate(self, bits_per_second: u64) -> Self {
        self.update(|paths| {
            for path in paths {
                path.bits_per_second = Some(bits_per_second);
            }
        });
        self
    }

    /// Delays each direction by `one_way`. tokio's timers round arrivals up to whole milliseconds.
    #[must_use]
    pub fn with_delay(self, one_way: Duration) -> Self {
        self.set_delay(one_way);
        self.reversed().set_delay(one_way);
        self
    }

    /// Sets the size of each socket's send buffer and receive buffer; the minimum is one byte.
    ///
    /// A receive buffer also has capacity for the bytes in flight, so that one connection can fill
    /// the link: the rate times the delay, or 4 MiB on a delayed link with an unlimited rate.
    #[must_use]
    pub fn with_buffer(self, bytes: usize) -> Self {
        self.update(|paths| {
            for path in paths {
                path.buffer_bytes = bytes.max(1);
            }
        });
        self
    }

    /// Cuts the reads and writes of new connections short at random points, which depend only on
    /// `seed`.
    #[must_use]
    pub fn with_random_splits(self, seed: u64) -> Self {
        *self.shared.splits.lock() = Some(fastrand::Rng::with_seed(seed));
        self
    }

    /// Returns the same link as seen from the far host.
    #[must_use]
    pub fn reversed(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            near: self.far(),
        }
    }

    /// Opens a connection, and returns the sockets of the near host and of the far host. A task
    /// carries its bytes until both are dropped.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime that has timers.
    pub fn connect(&self) -> (Socket, Socket) {
        let connection = Arc::default();
        let near = self.socket(&connection, self.near);
        let far = self.socket(&connection, self.far());

        let mut connections = self.shared.connections.lock();
        connections.retain(|connection| connection.strong_count() > 0);
        connections.push(Arc::downgrade(&connection));

        tokio::spawn(connection::drive(connection, Arc::clone(&self.shared)));
        (near, far)
    }

    /// Sets the delay from the near host to the far host. Use [`reversed`](Self::reversed) for the
    /// other direction.
    pub fn set_delay(&self, delay: Duration) {
        const MAX_DELAY: Duration = Duration::from_secs(365 * 24 * 3600);
        self.update(|paths| paths[self.near].delay = delay.min(MAX_DELAY));
    }

    /// Pauses or resumes delivery from the near host to the far host. As in a partition that TCP
    /// survives, nothing is lost. Use [`reversed`](Self::reversed) for the other direction.
    pub fn set_paused(&self, paused: bool) {
        self.update(|paths| paths[self.near].is_paused = paused);
    }

    /// Returns whether delivery from the near host to the far host is paused.
    pub fn is_paused(&self) -> bool {
        self.shared.paths.lock()[self.near].is_paused
    }

    /// Resets all open connections at both ends at once. Bytes that have not arrived are lost.
    pub fn reset(&self) {
        self.for_each_connection(Connection::reset);
    }

    /// Returns the index of the host to which this handle connects.
    fn far(&self) -> usize {
        1 - self.near
    }

    /// Creates the end of `connection` at `host`.
    fn socket(&self, connection: &Arc<Mutex<Connection>>, host: usize) -> Socket {
        let splits = self.shared.splits.lock().as_mut().map(fastrand::Rng::fork);
        Socket::new(
            Arc::clone(connection),
            Arc::clone(&self.shared),
            host,
            splits,
        )
    }

    fn update(&self, update: impl FnOnce(&mut [Path; 2])) {
        update(&mut self.shared.paths.lock());
        self.for_each_connection(Connection::wake_driver);
    }

    fn for_each_connection(&self, action: impl Fn(&mut Connection)) {
        let connections = self.shared.connections.lock();
        for connection in connections.iter().filter_map(Weak::upgrade) {
            action(&mut connection.lock());
        }
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths = self.shared.paths.lock();
        f.debug_struct("Link")
            .field("outbound", &paths[self.near])
            .field("inbound", &paths[self.far()])
            .finish()
    }
}

#[cfg(test)]
mod tests;
