//! A TCP proxy that limits the rate of its connections and delays their bytes.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::setup::LinkSpec;

/// The link time of the largest chunk. Connections take turns chunk by chunk.
const CHUNK_TIME: Duration = Duration::from_millis(1);

/// The idle time that a link may make up for. Real timers fire late, which would otherwise lower
/// the rate.
const MAX_BURST_TIME: Duration = Duration::from_millis(10);

const MAX_CHUNKS_IN_FLIGHT: usize = 1024;
const MIN_RECEIVE_BUFFER_BYTES: usize = 64 << 10;
const LISTEN_BACKLOG: u32 = 128;

pub(super) struct Proxy {
    listener: TcpListener,
    server: SocketAddr,
    upstream: Shaper,
    downstream: Shaper,
}

impl Proxy {
    /// Listens on a free loopback port.
    pub(super) fn bind(server: SocketAddr, link: LinkSpec) -> io::Result<Self> {
        let socket = socket_for(link)?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(Self {
            listener: socket.listen(LISTEN_BACKLOG)?,
            server,
            upstream: Shaper::new(link),
            downstream: Shaper::new(link),
        })
    }

    pub(super) fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Forwards connections. Dropping the future closes them.
    pub(super) async fn run(self) {
        let proxy = Arc::new(self);
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = proxy.listener.accept().await {
            connections.spawn(Arc::clone(&proxy).forward(client));
        }
    }

    async fn forward(self: Arc<Self>, mut client: TcpStream) -> io::Result<()> {
        let mut server = socket_for(self.downstream.link)?
            .connect(self.server)
            .await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let (from_client, to_client) = client.split();
        let (from_server, to_server) = server.split();
        tokio::try_join!(
            self.upstream.copy(from_client, to_server),
            self.downstream.copy(from_server, to_client),
        )?;
        Ok(())
    }
}

/// Creates a socket with a small receive buffer. That buffer acts as the router's queue in front of
/// the link, and the kernel would grow it to several seconds of a slow link.
fn socket_for(link: LinkSpec) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    let bytes = link.bytes_in(MAX_BURST_TIME).max(MIN_RECEIVE_BUFFER_BYTES);
    socket.set_recv_buffer_size(bytes as u32)?;
    Ok(socket)
}

/// One direction of the link: a token bucket that all connections share, followed by a delay.
struct Shaper {
    link: LinkSpec,
    busy_until: Mutex<Instant>,
}

impl Shaper {
    fn new(link: LinkSpec) -> Self {
        Self {
            link,
            busy_until: Mutex::new(Instant::now()),
        }
    }

    /// Queues `bytes` on the link, and returns when the last of them leaves.
    fn reserve(&self, bytes: usize) -> Instant {
        let mut busy_until = self
            .busy_until
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let start = (Instant::now() - MAX_BURST_TIME).max(*busy_until);
        *busy_until = start + self.link.time_for(bytes);
        *busy_until
    }

    async fn copy(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let (in_flight, mut arrivals) = mpsc::channel(MAX_CHUNKS_IN_FLIGHT);
        let send = async move {
            while let Ok(slot) = in_flight.reserve().await {
                let mut chunk = Vec::with_capacity(self.link.bytes_in(CHUNK_TIME));
                if from.read_buf(&mut chunk).await? == 0 {
                    break;
                }
                let sent = self.reserve(chunk.len());
                slot.send((sent.max(Instant::now()) + self.link.one_way, chunk));
                wait_until(sent).await;
            }
            Ok(())
        };
        let deliver = async {
            while let Some((arrival, chunk)) = arrivals.recv().await {
                wait_until(arrival).await;
                to.write_all(&chunk).await?;
            }
            to.shutdown().await
        };
        tokio::try_join!(send, deliver).map(drop)
    }
}

/// Like `sleep_until`, but does not wait for the timer's next tick if `time` has passed.
async fn wait_until(time: Instant) {
    if time > Instant::now() {
        sleep_until(time).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn connections_share_the_rate_and_are_delayed() {
        let shaper = Shaper::new(LinkSpec::new(8.0, 100));
        let data: Vec<u8> = (0..=250).cycle().take(100_000).collect();
        let (mut first, mut second) = (Vec::new(), Vec::new());
        let start = Instant::now();
        tokio::try_join!(
            shaper.copy(&data[..], &mut first),
            shaper.copy(&data[..], &mut second),
        )
        .expect("in-memory I/O succeeds");
        assert_eq!(start.elapsed(), Duration::from_millis(200 + 50));
        assert!(first == data && second == data);
    }

    #[tokio::test]
    async fn proxy_forwards_both_directions_until_closed() -> io::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let proxy = Proxy::bind(listener.local_addr()?, LinkSpec::new(100.0, 0))?;
        let mut client = TcpStream::connect(proxy.address()?).await?;
        tokio::spawn(proxy.run());
        let (mut server, _) = listener.accept().await?;

        client.write_u8(1).await?;
        assert_eq!(server.read_u8().await?, 1);
        server.write_u8(2).await?;
        drop(server);
        let mut reply = Vec::new();
        client.read_to_end(&mut reply).await?;
        assert_eq!(reply, [2]);
        Ok(())
    }
}
