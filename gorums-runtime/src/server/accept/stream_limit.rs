//! Announces a low limit on concurrent streams, without refusing the streams of a proxy that does not know it yet.
//!
//! HAProxy assigns up to 100 streams to a new connection before it has read the server's SETTINGS. It passes a refusal on, and
//! the client cannot tell that from a broken connection. The surplus streams must not wait either: the streams ahead of them
//! may never end, and their unread data could fill the connection's window.

use std::io;

use futures::stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tonic::service::Routes;
use tonic::transport::Server;

use super::{AcceptedConnection, ClosePolicy, ServerConnection};
use crate::net::io::{PREFACE, Setting, frame_len};

/// The lowest limit that RFC 9113 recommends, which clients assume until they learn the real one.
const MIN_ENFORCED_STREAMS: u32 = 100;

/// More than a server writes before its first response.
const PIPE_BYTES: usize = 1024;

/// Raises a low limit of `transport` to [`MIN_ENFORCED_STREAMS`], and stores it in `policy` for connections to announce.
pub(crate) async fn tolerate_bursts(transport: Server, policy: &mut ClosePolicy) -> Server {
    // A limit of 0 asks for refusals.
    let is_low = |limit: &u32| (1..MIN_ENFORCED_STREAMS).contains(limit);
    policy.announced_streams = configured(transport.clone(), policy).await.filter(is_low);
    match policy.announced_streams {
        Some(_) => transport.max_concurrent_streams(MIN_ENFORCED_STREAMS),
        None => transport,
    }
}

/// Returns the limit of `transport`. tonic 0.14 does not expose it, so it is read from a handshake in memory.
async fn configured(mut transport: Server, policy: &ClosePolicy) -> Option<u32> {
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
    Setting::MaxConcurrentStreams.get(&output)
}
