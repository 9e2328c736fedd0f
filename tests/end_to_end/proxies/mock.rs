//! An HTTP/2 proxy on simulated links.

use std::future::{pending, poll_fn, ready};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, ManagerBuilder, Server};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use prost::bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::codegen::http::{Request, Response};

/// A proxy that opens a connection for each stream. Like HAProxy, it sends REFUSED_STREAM if that
/// connection breaks before the response.
#[derive(Clone)]
pub(crate) struct Proxy {
    /// The link from the client to the proxy.
    pub(crate) front: Link,
    /// The link from the proxy to the servers.
    pub(crate) back: Link,
    /// The window for each response. The proxy buffers this much for a slow client.
    pub(crate) buffer_bytes: u32,
    /// The servers of successive streams, by index. The sequence repeats.
    pub(crate) turns: &'static [usize],
    /// Whether responses end without their trailers.
    pub(crate) drops_trailers: bool,
    /// Whether a stream is reset if its response ends before its request. Envoy does that, and
    /// drops the data that waits for the client's window.
    pub(crate) resets_open_requests: bool,
    /// Whether the proxy removes the header `gorums-proxied`, which Go clients do not send.
    pub(crate) hides_extension: bool,
}

pub(crate) fn link() -> Link {
    Link::new().with_delay(Duration::from_millis(2))
}

/// Returns a builder whose only node is at the far end of `link`, and passes its connections to
/// `accept`.
pub(crate) fn client(
    link: Link,
    accept: impl Fn(Socket) + Send + Sync + 'static,
) -> ManagerBuilder {
    let builder = Manager::builder().address("127.0.0.1:1");
    builder.connector(move |_| {
        let (near, far) = link.connect();
        accept(far);
        ready(io::Result::Ok(near))
    })
}

/// Starts `server`, and returns the function that passes it a connection.
pub(crate) fn serve(server: Server) -> impl Fn(Socket) + Send + Sync + 'static {
    let (accept, accepted) = mpsc::unbounded_channel();
    let incoming = UnboundedReceiverStream::new(accepted).map(io::Result::Ok);
    tokio::spawn(server.serve_connections(incoming, pending()));
    move |socket| accept.send(socket).expect("the server runs")
}

impl Proxy {
    pub(crate) fn new() -> Self {
        Self {
            front: link(),
            back: link(),
            buffer_bytes: 32 << 20,
            turns: &[0],
            drops_trailers: false,
            resets_open_requests: false,
            hides_extension: false,
        }
    }

    /// Starts `servers`, and returns a builder whose only node is the proxy.
    pub(crate) fn start(&self, servers: impl IntoIterator<Item = Server>) -> ManagerBuilder {
        let servers: Vec<_> = servers.into_iter().map(serve).collect();
        let (back, turns, streams) = (self.back.clone(), self.turns, AtomicUsize::new(0));
        self.with(move || {
            let (near, far) = back.connect();
            servers[turns[streams.fetch_add(1, Ordering::Relaxed) % turns.len()]](far);
            Some(near)
        })
    }

    /// Returns a builder whose only node is the proxy. `dial` opens its connections to a server.
    pub(crate) fn with(
        &self,
        dial: impl Fn() -> Option<Socket> + Send + Sync + 'static,
    ) -> ManagerBuilder {
        let (proxy, dial) = (self.clone(), Arc::new(dial));
        client(self.front.clone(), move |socket| {
            let (proxy, dial) = (proxy.clone(), Arc::clone(&dial));
            tokio::spawn(async move {
                let mut connection = h2::server::handshake(socket).await.expect("HTTP/2");
                while let Some(Ok((request, respond))) = connection.accept().await {
                    if let Some(backend) = dial() {
                        tokio::spawn(proxy.clone().forward(request, respond, backend));
                    }
                }
            });
        })
    }

    async fn forward(
        self,
        request: Request<RecvStream>,
        mut respond: SendResponse<Bytes>,
        backend: Socket,
    ) -> Result<(), h2::Error> {
        let (mut head, requests) = request.into_parts();
        if self.hides_extension {
            head.headers.remove("gorums-proxied");
        }
        let (mut sender, connection) = h2::client::Builder::new()
            .initial_window_size(self.buffer_bytes)
            .initial_connection_window_size(2 * self.buffer_bytes)
            .handshake(backend)
            .await?;
        tokio::spawn(connection);
        let (response, body) = sender.send_request(Request::from_parts(head, ()), false)?;
        let request = tokio::spawn(copy(requests, body, 1, false));
        let response = response.await;
        let response = response.inspect_err(|_| respond.send_reset(Reason::REFUSED_STREAM))?;
        let (head, mut replies) = response.into_parts();
        let mut body = respond.send_response(Response::from_parts(head, ()), false)?;
        if self.resets_open_requests {
            while let Some(Ok(data)) = replies.data().await {
                body.send_data(data, false)?;
            }
            if request.is_finished() {
                return body.send_trailers(replies.trailers().await?.unwrap_or_default());
            }
            body.send_reset(Reason::NO_ERROR);
            return Ok(());
        }
        copy(
            replies,
            body,
            self.buffer_bytes as usize / 4,
            self.drops_trailers,
        )
        .await;
        Ok(())
    }
}

/// Copies one direction of a stream, with backpressure. Reopens the window in steps of
/// `step_bytes`.
async fn copy(
    mut from: RecvStream,
    mut to: SendStream<Bytes>,
    step_bytes: usize,
    drops_trailers: bool,
) {
    let mut forwarded = 0;
    let copied = async {
        while let Some(data) = from.data().await {
            let mut data = data.ok()?;
            while !data.is_empty() {
                to.reserve_capacity(data.len());
                if to.capacity() == 0 {
                    poll_fn(|cx| to.poll_capacity(cx)).await?.ok()?;
                }
                let len = to.capacity().min(data.len());
                to.send_data(data.split_to(len), false).ok()?;
                forwarded += len;
                if forwarded >= step_bytes {
                    from.flow_control()
                        .release_capacity(std::mem::take(&mut forwarded))
                        .ok()?;
                }
            }
        }
        match from.trailers().await.ok()? {
            Some(trailers) if !drops_trailers => to.send_trailers(trailers).ok(),
            _ => to.send_data(Bytes::new(), true).ok(),
        }
    };
    if copied.await.is_none() {
        to.send_reset(Reason::CANCEL);
    }
}
