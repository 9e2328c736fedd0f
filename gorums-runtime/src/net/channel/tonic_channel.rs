//! tonic's channel, with a workaround for requests that it would never complete.
//!
//! hyper 1 passes requests to a connection's dispatcher through a tokio channel. If the dispatcher
//! ends while another thread is sending, the request stays in that channel until the sender is
//! dropped. tonic 0.14 drops the sender only when it gets its next request, which for a node stream
//! never comes.

use std::future::{pending, poll_fn};
use std::sync::Weak;
use std::task::{Context, Poll};

use http::header::CONTENT_LENGTH;
use http::{HeaderValue, Method, Request, Response};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::transport::Error;
use tower::Service;

/// A tonic channel that knows when its connection has stopped taking requests.
#[derive(Clone, Debug)]
pub(crate) struct Channel<S = tonic::transport::Channel> {
    inner: S,
    /// The token of the latest connection attempt. It is cancelled at a GOAWAY, or when the
    /// connection closes.
    retired: watch::Sender<CancellationToken>,
}

impl<S: Service<Request<Body>, Response = Response<Body>, Error = Error> + Clone> Channel<S> {
    pub(super) fn new(inner: S, retired: watch::Sender<CancellationToken>) -> Self {
        Self { inner, retired }
    }

    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.inner.poll_ready(cx)
    }

    pub(crate) async fn ready(&mut self) -> Result<(), Error> {
        poll_fn(|cx| self.poll_ready(cx)).await
    }

    /// Sends `request` on a ready channel. `queued` must be alive until its body is polled or
    /// dropped.
    pub(super) async fn call(
        &mut self,
        request: Request<Body>,
        queued: Weak<()>,
    ) -> Result<Response<Body>, Error> {
        let response = self.inner.call(request);
        let release = async {
            self.until_retired().await;
            // tonic handles requests in order, so one that follows this request is enough.
            if queued.strong_count() > 0 && self.ready().await.is_ok() {
                let _ = self.inner.call(unsendable_request()).await;
            }
            pending().await
        };
        tokio::select! {
            biased;
            response = response => response,
            never = release => never,
        }
    }

    /// Waits until the latest connection takes no more requests.
    fn until_retired(&self) -> impl Future<Output = ()> + use<S> {
        let mut latest = self.retired.subscribe();
        async move {
            loop {
                let retired = latest.borrow_and_update().clone();
                tokio::select! {
                    biased;
                    Ok(()) = latest.changed() => {}
                    () = retired.cancelled() => return,
                }
            }
        }
    }
}

/// Returns a request that hyper rejects without sending it: a CONNECT with a body.
fn unsendable_request() -> Request<Body> {
    let mut request = Request::new(Body::empty());
    *request.method_mut() = Method::CONNECT;
    let headers = request.headers_mut();
    headers.insert(CONTENT_LENGTH, HeaderValue::from_static("1"));
    request
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::Arc;

    use futures::poll;
    use hyper_util::rt::TokioIo;
    use tokio::sync::Notify;
    use tonic::transport::Endpoint;
    use tower::{ServiceExt, service_fn};

    use super::*;

    #[tokio::test]
    async fn stranded_request_is_released_when_its_connection_retires() {
        for is_queued in [true, false] {
            // Like tonic after the race, this completes the first request only when another one
            // arrives.
            let next_request = Arc::new(Notify::new());
            let stranding = service_fn(|request: Request<Body>| {
                let next_request = Arc::clone(&next_request);
                async move {
                    match *request.method() {
                        Method::GET => next_request.notified().await,
                        _ => next_request.notify_one(),
                    }
                    Ok(Response::default())
                }
            });
            let latest = watch::Sender::new(CancellationToken::new());
            let mut channel = Channel::new(stranding, latest.clone());
            let body = is_queued.then(|| Arc::new(()));
            let queued = body.as_ref().map(Arc::downgrade).unwrap_or_default();
            let mut call = pin!(channel.call(Request::default(), queued));
            assert!(poll!(&mut call).is_pending());

            let connection = CancellationToken::new();
            latest.send_replace(connection.clone()).cancel();
            for _ in 0..2 {
                assert!(poll!(&mut call).is_pending(), "an older connection closed");
            }
            connection.cancel();
            assert!(poll!(&mut call).is_pending());
            assert_eq!(poll!(&mut call).is_ready(), is_queued);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unsendable_request_does_not_reach_the_server() {
        let connector = service_fn(|_| async {
            let (client, server) = tokio::io::duplex(1 << 16);
            tokio::spawn(async {
                let mut connection = h2::server::handshake(server).await.expect("HTTP/2");
                while let Some(Ok((request, mut respond))) = connection.accept().await {
                    // The stream id shows whether the client opened an earlier stream.
                    let is_first = u32::from(request.body().stream_id()) == 1;
                    let response = Response::builder().status(if is_first { 200 } else { 500 });
                    let _ = respond.send_response(response.body(()).expect("valid"), true);
                }
            });
            std::io::Result::Ok(TokioIo::new(client))
        });
        let channel = Endpoint::from_static("http://node").connect_with_connector_lazy(connector);
        let unsent = channel.clone().oneshot(unsendable_request()).await;
        unsent.expect_err("hyper rejects it");
        let response = channel.oneshot(Request::default()).await;
        assert_eq!(response.expect("a response").status(), 200);
    }
}
