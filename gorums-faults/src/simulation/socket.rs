//! Connects managers and servers to the simulated [`Network`].

use std::future::ready;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use gorums_runtime::{Backoff, ManagerBuilder, NodeId};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::network::{EndId, Network};
use crate::host::Host;
use crate::sync::lock;

/// The class E range, which is reserved and never routed.
const ADDRESS_PREFIX: u32 = 0xf000_0000;

pub(super) type SharedNetwork = Arc<Mutex<Network>>;

pub(super) type Configure = dyn Fn(ManagerBuilder) -> ManagerBuilder;

/// Returns the ids and addresses of all replicas.
pub(super) fn members(replicas: u32) -> impl Iterator<Item = (NodeId, String)> {
    (1..=replicas).map(|id| {
        let ip = Ipv4Addr::from_bits(ADDRESS_PREFIX | id);
        (NodeId::new(id), format!("{ip}:1"))
    })
}

/// Applies the test's `options` to `manager`, and makes it connect from `host`.
pub(super) fn attach(
    network: &SharedNetwork,
    host: Host,
    manager: ManagerBuilder,
    options: &[Box<Configure>],
) -> ManagerBuilder {
    // Short, so that one operation can reach a replica both before and after a restart.
    let backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(100));
    let mut manager = manager.backoff(backoff);
    for configure in options {
        manager = configure(manager);
    }

    let network = Arc::clone(network);
    manager.connector(move |address| ready(connect(&network, host, address)))
}

fn connect(network: &SharedNetwork, from: Host, address: SocketAddr) -> io::Result<Socket> {
    let IpAddr::V4(ip) = address.ip() else {
        return Err(io::ErrorKind::AddrNotAvailable.into());
    };
    let replica = Host::Replica(ip.to_bits() ^ ADDRESS_PREFIX);

    let id = lock(network).connect(from, replica)?;
    Ok(Socket {
        network: Arc::clone(network),
        id,
    })
}

/// Returns the incoming connections of `host`.
pub(super) fn listen(
    network: &SharedNetwork,
    host: Host,
) -> impl Stream<Item = io::Result<Socket>> + use<> {
    let network = Arc::clone(network);
    let mut incoming = lock(&network).listen(host);
    stream::poll_fn(move |cx| incoming.poll_recv(cx)).map(move |id| {
        Ok(Socket {
            network: Arc::clone(&network),
            id,
        })
    })
}

pub(super) struct Socket {
    network: SharedNetwork,
    id: EndId,
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut network = lock(&self.network);
        let end = network.end(self.id);
        if end.received.is_empty() && !end.received_fin {
            if end.is_reset {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            }
            end.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }

        let len = end.received.len().min(buf.remaining());
        buf.put_slice(&end.received.make_contiguous()[..len]);
        end.received.drain(..len);
        network.record_read(self.id, len);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        lock(&self.network).poll_write(self.id, buf, cx.waker())
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        lock(&self.network).shut_down(self.id);
        Poll::Ready(Ok(()))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let mut network = lock(&self.network);
        network.shut_down(self.id);

        // A waker would keep the memory of its runtime alive.
        let end = network.end(self.id);
        let wakers = [end.reader.take(), end.writer.take()];
        drop(network);
        drop(wakers);
    }
}
