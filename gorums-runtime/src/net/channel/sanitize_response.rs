//! Makes responses safe for tonic to read.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::{HeaderMap, HeaderName};
use http_body::{Frame, SizeHint};
use tokio::task::coop::poll_proceed;
use tokio::task::yield_now;
use tonic::Status;
use tonic::body::Body;

use crate::rpc::{MessageTracker, status};

/// The limit on a response's headers, and on its trailers. tonic 0.14 merges the two, and
/// `HeaderMap` panics on overflow.
const MAX_HEADERS: usize = 1024;

/// The headers and trailers that gRPC itself needs.
const GRPC_HEADERS: [HeaderName; 4] = [
    HeaderName::from_static("content-type"),
    HeaderName::from_static("grpc-encoding"),
    HeaderName::from_static("grpc-message"),
    HeaderName::from_static("grpc-status"),
];

/// Sanitizes a response's headers and trailers, and passes the errors of its body through
/// `explain`.
pub(crate) fn sanitize_response(
    response: http::Response<Body>,
    explain: impl Fn(Status) -> Status + Send + Unpin + 'static,
) -> http::Response<Body> {
    let mut response = response.map(|body| {
        Body::new(SanitizedBody {
            body,
            messages: MessageTracker::default(),
            explain,
        })
    });
    sanitize_headers(response.headers_mut());
    response
}

/// Polls for the next frame of a response, and charges it to the task's cooperative budget.
///
/// A call reads outside that budget, up to its size limit. A node can send empty frames for ever,
/// so this yields after each of those.
pub(crate) fn poll_response_frame(
    body: Pin<&mut impl http_body::Body<Data = Bytes, Error = Status>>,
    cx: &mut Context<'_>,
) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
    let budget = ready!(poll_proceed(cx));
    let next = ready!(body.poll_frame(cx));
    budget.made_progress();

    if let Some(Ok(frame)) = &next
        && frame.data_ref().is_some_and(Bytes::is_empty)
    {
        ready!(pin!(yield_now()).poll(cx));
    }
    Poll::Ready(next)
}

/// Removes or repairs headers that tonic 0.14 would panic on or misread.
fn sanitize_headers(headers: &mut HeaderMap) {
    status::sanitize(headers);

    if headers.len() > MAX_HEADERS {
        let needed = GRPC_HEADERS.into_iter().filter_map(|name| {
            let value = headers.get(&name)?.clone();
            Some((name, value))
        });
        *headers = needed.collect();
    }
}

/// A body whose trailers are sanitized.
struct SanitizedBody<F> {
    body: Body,
    messages: MessageTracker,
    explain: F,
}

impl<F: Fn(Status) -> Status + Unpin> http_body::Body for SanitizedBody<F> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(poll_response_frame(Pin::new(&mut self.body), cx));

        Poll::Ready(frame.map(|frame| {
            let mut frame = frame.map_err(&self.explain)?;
            if let Some(data) = frame.data_ref() {
                self.messages.advance(data);
            } else if let Some(trailers) = frame.trailers_mut() {
                sanitize_headers(trailers);
                // tonic 0.14 would report the truncated message, and discard the reason for it.
                if self.messages.is_inside_message()
                    && let Some(status) = status::failure(trailers)
                {
                    return Err(status);
                }
            }
            Ok(frame)
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use http::{HeaderValue, StatusCode};
    use tonic::{Code, Streaming};

    use super::*;
    use crate::rpc::{AnyCodec, MessageSize};

    struct Frames(VecDeque<Frame<Bytes>>);

    impl http_body::Body for Frames {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
            Poll::Ready(self.0.pop_front().map(Ok))
        }
    }

    /// Returns the number of messages that tonic reads from a response, and the code that ends it.
    async fn read(data: &[u8], frame_bytes: usize, code: Code) -> (usize, Code) {
        let frames = data.chunks(frame_bytes).map(Bytes::copy_from_slice);
        let mut trailers = HeaderMap::new();
        trailers.insert(Status::GRPC_STATUS, HeaderValue::from(code as i32));
        let frames = frames.map(Frame::data).chain([Frame::trailers(trailers)]);
        let response = http::Response::new(Body::new(Frames(frames.collect())));

        let body = sanitize_response(response, |status| status).into_body();
        let codec = AnyCodec::for_replies(MessageSize::default());
        let mut replies = Streaming::new_response(codec, body, StatusCode::OK, None, None);

        let mut count = 0;
        loop {
            match replies.message().await {
                Ok(Some(_)) => count += 1,
                Ok(None) => return (count, Code::Ok),
                Err(status) => return (count, status.code()),
            }
        }
    }

    #[tokio::test]
    async fn failure_is_reported_wherever_it_cuts_the_replies() {
        let data = b"\0\0\0\0\x03abc\0\0\0\0\0\0\0\0\0\x02de";
        let ends = [8, 13, 20];
        for len in 0..=data.len() {
            let complete = ends.iter().filter(|end| **end <= len).count();
            for frame_bytes in 1..=data.len() {
                let result = read(&data[..len], frame_bytes, Code::ResourceExhausted).await;
                assert_eq!(result, (complete, Code::ResourceExhausted), "{len} bytes");
            }
        }

        assert_eq!(read(data, 3, Code::Ok).await, (3, Code::Ok));
        assert_eq!(read(&data[..19], 3, Code::Ok).await, (2, Code::Internal));
    }

    #[test]
    fn only_invalid_details_are_removed() {
        const DETAILS: &str = "grpc-status-details-bin";
        for (details, stays) in [("%%%", false), ("aGVsbG8", true), ("aGVsbG8=", true)] {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-status", HeaderValue::from_static("5"));
            headers.insert(DETAILS, HeaderValue::from_static(details));
            sanitize_headers(&mut headers);
            assert_eq!(headers.contains_key(DETAILS), stays, "{details}");
            assert!(Status::from_header_map(&headers).is_some());
        }
    }

    #[test]
    fn excess_headers_are_dropped_except_grpc_ones() {
        let mut headers = HeaderMap::new();
        for number in 0..20_000 {
            let name = format!("x-{number}").parse::<HeaderName>().expect("a name");
            headers.insert(name, HeaderValue::from_static(""));
        }
        headers.insert("grpc-status", HeaderValue::from_static("5"));
        headers.insert("grpc-message", HeaderValue::from_static("gone"));

        sanitize_headers(&mut headers);
        assert_eq!(headers.len(), 2);
        let status = Status::from_header_map(&headers).expect("a status");
        assert_eq!(status.message(), "gone");
    }
}
