//! Announces a low limit on concurrent streams, without refusing the streams of a proxy that does not know it yet.
//!
//! HAProxy assigns up to 100 streams to a new connection before it has read the server's SETTINGS. It passes a refusal on, and
//! the client cannot tell that from a broken connection. The surplus streams must not wait either: the streams ahead of them
//! may never end, and their unread data could fill the connection's window.

use std::io::{self, IoSlice};
use std::task::{Poll, ready};

use futures::stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tonic::service::Routes;
use tonic::transport::Server;

use super::{AcceptedConnection, ClosePolicy, ServerConnection};
use crate::net::io::{HEADER_BYTES, PREFACE, frame_len};

/// The lowest limit that RFC 9113 recommends, which clients assume until they learn the real one.
const MIN_ENFORCED_STREAMS: u8 = 100;

/// More than a server writes before its first response.
const PIPE_BYTES: usize = 1024;

/// The size of a parameter in a SETTINGS frame: its identifier (2 bytes) and value (4 bytes).
const PARAMETER_BYTES: usize = 6;

/// Raises a low limit of `transport` to [`MIN_ENFORCED_STREAMS`], and stores it in `policy` for connections to announce.
pub(crate) async fn tolerate_bursts(transport: Server, policy: &mut ClosePolicy) -> Server {
    // A limit of 0 asks for refusals.
    let is_low = |limit: &u8| (1..MIN_ENFORCED_STREAMS).contains(limit);
    policy.announced_streams = configured(transport.clone(), policy).await.filter(is_low);
    match policy.announced_streams {
        Some(_) => transport.max_concurrent_streams(u32::from(MIN_ENFORCED_STREAMS)),
        None => transport,
    }
}

/// Returns the limit of `transport` if it is below 256. tonic 0.14 does not expose it, so it is read from a handshake in memory.
async fn configured(mut transport: Server, policy: &ClosePolicy) -> Option<u8> {
    let (mut near, far) = duplex(PIPE_BYTES);
    near.write_all(PREFACE).await.ok()?;
    // With this type of connection, hyper's server is compiled only once.
    let far = ServerConnection::new(AcceptedConnection::new(far, |_| {}), None, policy.clone());
    let incoming = stream::iter([io::Result::Ok(far)]);
    let router = transport.add_routes(Routes::default());
    router.serve_with_incoming(incoming).await.ok()?;
    let mut output = Vec::with_capacity(PIPE_BYTES);
    while frame_len(&output).is_none_or(|len| output.len() < len) {
        if near.read_buf(&mut output).await.ok()? == 0 {
            return None;
        }
    }
    Some(output[find_limit(&output)?])
}

/// Returns the offset of the limit's last byte, if `output` starts with a SETTINGS frame whose limit is below 256.
fn find_limit(output: &[u8]) -> Option<usize> {
    let parameters = output.get(HEADER_BYTES..frame_len(output)?)?;
    let index = parameters
        .chunks_exact(PARAMETER_BYTES)
        .position(|parameter| matches!(parameter, [0, 3, 0, 0, 0, _]))?;
    Some(HEADER_BYTES + (index + 1) * PARAMETER_BYTES - 1)
}

/// A limit that has yet to replace the one in a connection's first SETTINGS frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct Announcement {
    limit: u8,
    /// The unwritten bytes ahead of the limit. `None` before the first write.
    offset: Option<usize>,
}

impl Announcement {
    pub(super) fn new(limit: u8) -> Self {
        Self {
            limit,
            offset: None,
        }
    }

    /// Passes `bytes` to `write`, with the limit replaced. Clears `pending` once the limit is written.
    #[inline]
    pub(super) fn poll_write(
        pending: &mut Option<Self>,
        bytes: &[IoSlice<'_>],
        write: impl FnOnce(&[IoSlice<'_>]) -> Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        let Some(Self { limit, offset }) = *pending else {
            return write(bytes);
        };
        // h2 offers the whole frame in its first write.
        let mut copy = Vec::from_iter(bytes.iter().flat_map(|slice| slice.iter().copied()));
        let Some(offset) = offset.or_else(|| find_limit(&copy)) else {
            // The connection uses HTTP/1.
            *pending = None;
            return write(bytes);
        };
        if let Some(byte) = copy.get_mut(offset) {
            *byte = limit;
        }
        let written = ready!(write(&[IoSlice::new(&copy)]))?;
        let offset = offset.checked_sub(written);
        *pending = offset.is_some().then_some(Self { limit, offset });
        Poll::Ready(Ok(written))
    }
}
