//! Separates the HTTP/2 settings that clients are told from the higher ones that h2 enforces.

use std::io;

use futures::stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tonic::service::Routes;
use tonic::transport::Server;

use super::policy::DEFAULT_MAX_HEADER_BYTES;
use super::{AcceptedConnection, ClosePolicy, ServerConnection};
use crate::net::flow::{Announced, TAG_HEADER_BYTES};
use crate::net::io::{PREFACE, Setting, Window, frame_len};

/// The lowest limit on concurrent streams that RFC 9113 recommends, which clients assume until they
/// learn the real one.
///
/// HAProxy assigns that many streams to a new connection. It passes a refusal on, and the client
/// cannot tell that from a broken connection. The surplus streams must not wait either: the streams
/// ahead of them may never end, and their unread data could fill the connection's window.
const MIN_ENFORCED_STREAMS: u32 = 100;

/// More than a server writes before its first response.
const PIPE_BYTES: usize = 1024;

/// The largest window that HTTP/2 allows.
const MAX_WINDOW_BYTES: u32 = u32::MAX >> 1;

/// Raises the limits of `transport`, and returns the former ones for connections to announce.
/// `window` is that of `transport`, or `None` if the user may have changed its settings.
pub(crate) async fn raise_limits(
    transport: Server,
    window: Option<Window>,
    policy: &ClosePolicy,
) -> (Server, Announced) {
    // The filter sizes all windows. A connection window of h2's would fill up with the requests
    // that wait for memory.
    let mut transport = transport
        .initial_connection_window_size(MAX_WINDOW_BYTES)
        .http2_adaptive_window(None);

    // The settings are known unless the user has configured `transport`.
    let frame = match window {
        Some(_) => None,
        None => first_frame(transport.clone(), policy).await,
    };
    let frame = frame.unwrap_or_default();

    let configured = Setting::InitialWindow
        .get(&frame)
        .map(|bytes| bytes.min(Window::MAX.stream()));
    let window = configured.unwrap_or(window.unwrap_or(Window::NODE_STREAM).stream());

    // A limit of 0 asks for refusals.
    let max_streams = Setting::MaxConcurrentStreams
        .get(&frame)
        .filter(|limit| (1..MIN_ENFORCED_STREAMS).contains(limit));
    if max_streams.is_some() {
        transport = transport.max_concurrent_streams(MIN_ENFORCED_STREAMS);
    }

    let max_header_bytes = Setting::MaxHeaderListSize
        .get(&frame)
        .unwrap_or(DEFAULT_MAX_HEADER_BYTES);
    let transport = transport
        .http2_max_header_list_size(max_header_bytes.saturating_add(TAG_HEADER_BYTES))
        .initial_stream_window_size(MAX_WINDOW_BYTES);

    let announced = Announced {
        window,
        max_streams,
        offers_direct_streams: false,
    };
    (transport, announced)
}

/// Returns the SETTINGS frame of `transport`, or `None` if it requires TLS. tonic 0.14 does not
/// expose its settings, so they are read from a handshake in memory.
async fn first_frame(mut transport: Server, policy: &ClosePolicy) -> Option<Vec<u8>> {
    let (mut client_end, server_end) = duplex(PIPE_BYTES);
    client_end.write_all(PREFACE).await.ok()?;

    // With this type of connection, hyper's server is compiled only once.
    let accepted = AcceptedConnection::new(server_end, |_| {});
    let connection = ServerConnection::new(accepted, None, policy.clone(), None);
    let incoming = stream::iter([io::Result::Ok(connection)]);
    let router = transport.add_routes(Routes::default());
    router.serve_with_incoming(incoming).await.ok()?;

    let mut output = Vec::with_capacity(PIPE_BYTES);
    while frame_len(&output).is_none_or(|len| output.len() < len) {
        if client_end.read_buf(&mut output).await.ok()? == 0 {
            return None;
        }
    }
    Some(output)
}
