//! Reads the responses of nodes.
//!
//! tonic 0.14 reads every response as a message stream, through an 8 KiB buffer and boxed state.
//! Most responses are a single frame, which this module decodes in place.

use std::future::{Ready, poll_fn, ready};
use std::pin::pin;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use http::StatusCode;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request, Status, Streaming};

use super::headers::{ENCODING, RequestHead};
use crate::net::channel::{poll_response_frame, sanitize_response};
use crate::rpc::{AnyMessage, MessageSize, PREFIX_BYTES, decode_prefix, status};

/// The gRPC status. It is in the headers only in a trailers-only response.
const STATUS: &str = "grpc-status";

/// Reads the encoded reply from the `response` to a request with `head`.
pub(super) async fn reply<B>(
    response: http::Response<B>,
    head: &RequestHead,
) -> Result<Bytes, Status>
where
    B: http_body::Body<Data = Bytes, Error = Status> + Send + 'static,
{
    let headers = response.headers();
    if let Some(status) = status::failure(headers) {
        return Err(status);
    }

    let is_plain = response.status() == StatusCode::OK
        && !headers.contains_key(STATUS)
        && !headers.contains_key(ENCODING);
    if !is_plain {
        return read_by_tonic(response.map(Body::new), head).await;
    }

    let (parts, body) = response.into_parts();
    let mut body = pin!(body);
    let mut received = Received::default();
    while let Some(frame) = poll_fn(|cx| poll_response_frame(body.as_mut(), cx)).await {
        let trailers = match frame?.into_data() {
            Ok(data) => {
                received.push(data, head.max_message_size())?;
                continue;
            }
            Err(frame) => frame.into_trailers().unwrap_or_default(),
        };

        match status::from_headers(&trailers) {
            Some(status) if status.code() == Code::Ok => return received.message(),
            Some(mut status) => {
                let mut metadata = std::mem::take(status.metadata_mut()).into_headers();
                metadata.extend(parts.headers);
                *status.metadata_mut() = MetadataMap::from_headers(metadata);
                return Err(status);
            }
            None => break,
        }
    }

    Err(Status::unknown(
        "the response ended without a status; a proxy may have truncated it",
    ))
}

/// A partially received message, including its length prefix.
#[derive(Default)]
struct Received {
    first: Bytes,
    /// The concatenated frames, used only if there are several.
    joined: BytesMut,
}

impl Received {
    fn push(&mut self, data: Bytes, limit: MessageSize) -> Result<(), Status> {
        if self.bytes().is_empty() {
            self.first = data;
        } else {
            if self.joined.is_empty() {
                self.joined.reserve(PREFIX_BYTES + self.len().unwrap_or(0));
                self.joined.extend_from_slice(&self.first);
            }
            self.joined.extend_from_slice(&data);
        }

        match self.len() {
            Some(len) if len > limit.max_bytes() => Err(limit.exceeded("reply", len)),
            Some(len) if self.bytes().len() - PREFIX_BYTES > len => Err(Status::internal(
                "the response contains more than one reply",
            )),
            _ => Ok(()),
        }
    }

    fn bytes(&self) -> &[u8] {
        if self.joined.is_empty() {
            &self.first
        } else {
            &self.joined
        }
    }

    /// Returns the message length once the prefix has arrived.
    fn len(&self) -> Option<usize> {
        decode_prefix(self.bytes()).map(|(_, len)| len)
    }

    /// Returns the message, once the body has ended.
    fn message(self) -> Result<Bytes, Status> {
        let len = self.len();
        let mut bytes = if self.joined.is_empty() {
            self.first
        } else {
            self.joined.freeze()
        };

        // The prefix starts with the flag for compression.
        match (bytes.first(), len) {
            (Some(0), Some(len)) if bytes.len() == PREFIX_BYTES + len => {
                Ok(bytes.split_off(PREFIX_BYTES))
            }
            (Some(1..), _) => Err(Status::internal(
                "the reply is compressed, but the response does not name the encoding",
            )),
            _ => Err(Status::internal(
                "the response ended before its reply was complete",
            )),
        }
    }
}

/// Falls back to tonic for compressed, trailers-only and non-gRPC responses.
async fn read_by_tonic(
    response: http::Response<Body>,
    head: &RequestHead,
) -> Result<Bytes, Status> {
    let request = Request::new(AnyMessage::new(()));
    let path = head.path().clone();

    reader(response, head)
        .unary(request, path, head.codec())
        .await
        .map(tonic::Response::into_inner)
        .map_err(|status| head.max_message_size().explain(status, "reply"))
}

/// Returns the stream of encoded replies in `response`.
pub(super) async fn replies(
    response: http::Response<Body>,
    head: &RequestHead,
) -> Result<Streaming<Bytes>, Status> {
    let request = Request::new(AnyMessage::new(()));
    let path = head.path().clone();

    let mut reader = reader(response, head);
    let replies = reader.server_streaming(request, path, head.codec()).await?;
    Ok(replies.into_inner())
}

/// Returns a tonic client whose next call yields `response`, to reuse tonic's decoder.
fn reader(response: http::Response<Body>, head: &RequestHead) -> Grpc<StoredResponse> {
    let deadline = head.deadline();
    let response = sanitize_response(response, move |error| status::normalise(error, deadline));
    head.client(StoredResponse(Some(response)))
}

/// A service that returns a stored response.
struct StoredResponse(Option<http::Response<Body>>);

impl tower::Service<http::Request<Body>> for StoredResponse {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = Ready<Result<http::Response<Body>, !>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: http::Request<Body>) -> Self::Future {
        ready(Ok(self.0.take().unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::sync::Arc;

    use http::HeaderValue;
    use http_body::Frame;
    use tokio::task::unconstrained;
    use tokio::time::Instant;

    use super::*;
    use crate::client::options::ManagerOptions;
    use crate::rpc::{Deadline, Envelope, Method, Side};

    /// Returns the message in `frames`, of at most four bytes.
    fn received(frames: &[&'static [u8]]) -> Result<Bytes, Code> {
        let mut received = Received::default();
        for frame in frames {
            let pushed =
                received.push(Bytes::from_static(frame), MessageSize::new(4, Side::Client));
            pushed.map_err(|status| status.code())?;
        }
        received.message().map_err(|status| status.code())
    }

    #[test]
    fn message_is_reassembled_across_frames() {
        let message = Ok(Bytes::from_static(b"abc"));
        assert_eq!(received(&[b"\0\0\0\0\x03abc"]), message);
        assert_eq!(received(&[b"\0\0\0", b"\0\x03a", b"", b"bc"]), message);
        assert_eq!(received(&[b"", b"\0\0\0\0\0"]), Ok(Bytes::new()));
    }

    /// An endless body of empty frames.
    struct Endless;

    impl http_body::Body for Endless {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
            Poll::Ready(Some(Ok(Frame::data(Bytes::new()))))
        }
    }

    struct Call;

    impl Method for Call {
        type Request = ();
        type Reply = ();
        const PATH: &str = "/a.B/C";
    }

    #[tokio::test]
    async fn endless_empty_frames_do_not_starve_other_tasks() {
        let options = Arc::new(ManagerOptions::new(1024));
        let envelope = Envelope::new(&Call::DESCRIPTOR, None, Deadline::none(), Instant::now());
        let head = RequestHead::new(&envelope, options);

        for encoding in [None, Some("identity")] {
            let mut response = http::Response::new(Endless);
            if let Some(encoding) = encoding {
                let encoding = HeaderValue::from_static(encoding);
                response.headers_mut().insert(ENCODING, encoding);
            }

            let short = std::time::Duration::from_millis(20);
            let reply = tokio::time::timeout(short, unconstrained(reply(response, &head)));
            assert!(reply.await.is_err());
        }
    }

    #[test]
    fn malformed_messages_are_errors() {
        assert_eq!(received(&[]), Err(Code::Internal));
        assert_eq!(received(&[b"\0\0\0\0"]), Err(Code::Internal));
        assert_eq!(received(&[b"\0\0\0\0\x03", b"ab"]), Err(Code::Internal));
        assert_eq!(received(&[b"\0\0\0\0\x01", b"ab"]), Err(Code::Internal));
        assert_eq!(received(&[b"\x01\0\0\0\x01a"]), Err(Code::Internal));
        assert_eq!(received(&[b"\0\0\0\0\x05"]), Err(Code::OutOfRange));
    }
}
