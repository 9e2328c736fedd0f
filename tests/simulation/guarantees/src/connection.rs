//! Connections that can fail one at a time, on simulated links and on real sockets.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker, ready};

use gorums_runtime::simulation::Gate;
use gorums_runtime::tonic::transport::server::{Connected, TcpConnectInfo};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use crate::network::Host;

const CLIENT: usize = 0;
const SERVER: usize = 1;

/// The state that both ends of a connection share.
pub(crate) struct Connection {
    /// The position in `Network::connections`.
    pub(crate) index: usize,
    pub(crate) opened: Instant,
    pub(crate) client: Host,
    pub(crate) server: Host,
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// Since when all bytes vanish, as behind a firewall that has forgotten the connection.
    pub(crate) silenced: Option<Instant>,
    pub(crate) reset: Option<Instant>,
    /// When the client first wrote into the silence.
    pub(crate) unanswered: Option<Instant>,
    /// When the client and the server dropped their sockets.
    pub(crate) closed: [Option<Instant>; 2],
    /// The reader and writer of each end.
    wakers: [[Option<Waker>; 2]; 2],
}

impl Connection {
    pub(crate) fn new(index: usize, client: Host, server: Host) -> Arc<Self> {
        Arc::new(Self {
            index,
            opened: Instant::now(),
            client,
            server,
            state: Mutex::default(),
        })
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(crate) fn is_working(&self) -> bool {
        let state = self.state();
        state.silenced.or(state.reset).is_none() && state.closed == [None, None]
    }

    pub(crate) fn silence(&self) {
        self.update(|state| &mut state.silenced);
    }

    pub(crate) fn reset(&self) {
        self.update(|state| &mut state.reset);
    }

    fn update(&self, event: fn(&mut State) -> &mut Option<Instant>) {
        let wakers = {
            let mut state = self.state();
            event(&mut state).get_or_insert_with(Instant::now);
            std::mem::take(&mut state.wakers)
        };
        wakers.into_iter().flatten().flatten().for_each(Waker::wake);
    }

    /// Wraps the sockets of the client and the server. The server sees the client at `source`.
    pub(crate) fn ends(
        self: &Arc<Self>,
        [client, server]: [Io; 2],
        source: SocketAddr,
        server_gate: Gate,
    ) -> (Socket, Socket) {
        let socket = |io, end, gate| Socket {
            io,
            connection: Arc::clone(self),
            end,
            source,
            gate,
        };
        (
            socket(client, CLIENT, None),
            socket(server, SERVER, Some(server_gate)),
        )
    }
}

pub(crate) type Io = Pin<Box<dyn gorums_runtime::Connection>>;

/// One end of a [`Connection`].
pub(crate) struct Socket {
    io: Io,
    connection: Arc<Connection>,
    end: usize,
    source: SocketAddr,
    /// Delays a server's reads. tonic spawns the task of its connection, so that task has no gate.
    gate: Option<Gate>,
}

impl Socket {
    /// Returns whether the connection is silent, or fails if it was reset.
    fn check(&self, is_write: bool, cx: &Context<'_>) -> io::Result<bool> {
        let mut state = self.connection.state();
        if state.reset.is_some() {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        state.wakers[self.end][usize::from(is_write)] = Some(cx.waker().clone());
        Ok(state.silenced.is_some())
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.check(false, cx)? {
            return Poll::Pending;
        }
        if let Some(gate) = &mut self.gate {
            ready!(gate(cx));
        }
        self.io.as_mut().poll_read(cx, buf)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.check(true, cx)? {
            return self.io.as_mut().poll_write_vectored(cx, bufs);
        }
        if self.end == CLIENT {
            let mut state = self.connection.state();
            state.unanswered.get_or_insert_with(Instant::now);
        }
        Poll::Ready(Ok(bufs.iter().map(|buf| buf.len()).sum()))
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.check(true, cx)? {
            return Poll::Ready(Ok(()));
        }
        self.io.as_mut().poll_shutdown(cx)
    }
}

impl Connected for Socket {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        TcpConnectInfo {
            local_addr: None,
            remote_addr: Some(self.source),
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let mut state = self.connection.state();
        state.closed[self.end] = Some(Instant::now());
        state.wakers[self.end] = [None, None];
    }
}
