//! The codec and server for bare streams. A message consists of a call id and the payload.

use std::future::{Ready, ready};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use futures::StreamExt;
use futures::stream::BoxStream;
use tonic::body::Body;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::{Grpc, NamedService, StreamingService};
use tonic::{Request, Response, Status, Streaming};

/// The path of the server's only method.
pub(crate) const PATH: &str = "/bench.Bare/Stream";

/// A codec that passes bytes through unchanged.
#[derive(Clone, Copy, Default)]
pub(crate) struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.put(message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}

/// Echoes messages after a delay.
#[derive(Clone, Copy)]
pub(crate) struct BareServer {
    pub(crate) delay: Duration,
    /// The maximum number of replies that are delayed concurrently.
    pub(crate) max_delayed: usize,
}

impl NamedService for BareServer {
    const NAME: &'static str = "bench.Bare";
}

impl Service<http::Request<Body>> for BareServer {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = BoxFuture<Self::Response, !>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let echo = *self;
        let mut grpc = Grpc::new(Raw).max_decoding_message_size(usize::MAX);
        Box::pin(async move { Ok(grpc.streaming(echo, request).await) })
    }
}

impl StreamingService<Bytes> for BareServer {
    type Response = Bytes;
    type ResponseStream = BoxStream<'static, Result<Bytes, Status>>;
    type Future = Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, messages: Request<Streaming<Bytes>>) -> Self::Future {
        let (messages, delay) = (messages.into_inner(), self.delay);
        let replies = if delay.is_zero() {
            messages.boxed()
        } else {
            messages
                .map(move |message| async move {
                    tokio::time::sleep(delay).await;
                    message
                })
                .buffered(self.max_delayed)
                .boxed()
        };
        ready(Ok(Response::new(replies)))
    }
}
