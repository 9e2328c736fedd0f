//! Recommended options for a tonic server that serves replicas.

use std::time::Duration;

use tonic::transport::Server;

use crate::net::io::{MAX_FRAME_BYTES, Window};

/// Max streams per connection that are reset before hyper accepts them.
///
/// Beyond this, h2 0.4 assumes a rapid reset attack and closes the connection. One burst of
/// cancelled calls exceeds its default of 20.
const MAX_PENDING_RESETS: usize = 16_384;

/// Max streams that a connection resets for protocol errors during its life. tonic 0.14 sets no
/// limit. hyper's 1024 is too low, because late data of a call that was answered early counts too.
const MAX_ERROR_RESETS: usize = 65_536;

/// Max concurrent plain gRPC calls and node streams per connection. Further ones wait at the
/// client.
///
/// This is the only bound on replies of up to 16 KiB, which can use 64 MiB per connection.
const MAX_CONCURRENT_STREAMS: u32 = 4096;

/// Idle time after which the server sends a ping.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(10);

/// Max time to wait for a ping's acknowledgement.
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// Applies the options of [`Server`](crate::Server) to a tonic server of your own.
///
/// tonic's defaults do not suit quorum calls, because clients cancel many of those. tonic closes a
/// connection once 20 of its calls were cancelled before their handlers began, and all its other
/// calls fail. This function sets:
///
/// * 16,384 such cancelled calls per connection, instead of 20;
/// * 4096 calls in flight and 65,536 resets for protocol errors per connection, instead of no
///   limit;
/// * frames of up to 128 KiB, instead of 16 KiB;
/// * [flow control windows](crate::Server::window_size) of 20 MiB per stream and 480 MiB per
///   connection, instead of 1 MiB each;
/// * a keepalive ping after 10 idle seconds, with a timeout of 5 s, to detect dead clients. Unlike
///   [`Server`](crate::Server::keep_alive), tonic does not extend the timeout for a slow transfer.
///
/// You can override individual options afterwards.
///
/// Use a [`StreamShutdown`](crate::server::StreamShutdown) as in its example, or tonic's shutdown
/// waits until all clients disconnect. A tower layer sees a whole node stream as one request, so
/// put per-call checks in an [interceptor](crate::guide::interceptors).
///
/// Such a server lacks some protections of a [`Server`](crate::Server). The memory budget covers
/// neither its windows nor plain gRPC requests, so a connection can leave 480 MiB unread. Its
/// certificates cannot be replaced, and tonic's `timeout` applies only to plain gRPC. A
/// `ReplicaServer` in its `add_service` serves only plain gRPC, and its shutdown may not wait for
/// handlers. At a caller's deadline, tonic answers `Cancelled` instead of `DeadlineExceeded`.
///
/// ```no_run
/// # async fn example(router: gorums_runtime::server::Router) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::server::recommended_server;
/// use gorums_runtime::tonic::transport::Server;
///
/// recommended_server(Server::builder())
///     .add_routes(router.into_routes())
///     .serve("127.0.0.1:4000".parse()?)
///     .await?;
/// # Ok(())
/// # }
/// ```
pub fn recommended_server<L>(server: Server<L>) -> Server<L> {
    with_window(server, Window::NODE_STREAM)
        .max_frame_size(MAX_FRAME_BYTES)
        .http2_max_pending_accept_reset_streams(Some(MAX_PENDING_RESETS))
        .http2_max_local_error_reset_streams(Some(MAX_ERROR_RESETS))
        .max_concurrent_streams(MAX_CONCURRENT_STREAMS)
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
}

pub(super) fn with_window<L>(server: Server<L>, window: Window) -> Server<L> {
    server
        .initial_stream_window_size(window.stream())
        .initial_connection_window_size(window.connection())
}
