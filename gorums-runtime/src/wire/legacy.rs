//! An adapter for the node streams of Gorums v0.7 to v0.11.
//!
//! Their messages have the same fields as ours, but keep the payload apart from the other fields:
//!
//! ```text
//! legacy:   gRPC prefix | length | fields 1 to 4 |                length | payload
//! current:  gRPC prefix |          fields 1 to 4 | key of field 5, length | payload
//! ```
//!
//! The adapter converts HTTP headers and bodies, so the rest of the stream, including its limits,
//! is the same for both.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Request, Response, Uri};
use http_body::Frame;
use prost::DecodeError;
use prost::encoding::{DecodeContext, decode_key, encode_varint, encoded_len_varint, skip_field};
use tonic::body::Body;
use tonic::{Code, Status};

use super::fields::{CONTINUATION_BIT, field, key};
use super::headers::{ACCEPT_ENCODING, CREDIT, EXTENSIONS, FLUSH_NAME, KEEP_ALIVE, PROXIED};
use crate::rpc::{PREFIX_BYTES, decode_prefix, encode_prefix, refuse_calls, status};

/// The gRPC service of legacy streams.
pub(crate) const SERVICE: &str = "ordering.Gorums";

/// The gRPC path of legacy streams.
pub(crate) const PATH: &str = "/ordering.Gorums/NodeStream";

const MAX_VARINT_BYTES: usize = 10;

/// Converts a client's outgoing request. Each frame of its body must consist of whole messages.
pub(crate) fn encode_request(mut request: Request<Body>) -> Request<Body> {
    *request.uri_mut() = Uri::from_static(PATH);
    adapt_headers(request.headers_mut());
    request.map(|body| Body::new(EncodingBody(body)))
}

/// Converts a server's incoming request.
pub(crate) fn decode_request(mut request: Request<Body>) -> Request<Body> {
    adapt_headers(request.headers_mut());
    request.map(DecodingBody::wrap)
}

/// Converts a client's incoming response.
pub(crate) fn decode_response(mut response: Response<Body>) -> Response<Body> {
    adapt_headers(response.headers_mut());
    adapt_status(response.headers_mut());
    response.map(DecodingBody::wrap)
}

/// Sets the content type, and removes the headers that enable compression, control messages or
/// reverse calls.
pub(crate) fn adapt_headers(headers: &mut HeaderMap) {
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static("application/grpc+gorums"),
    );
    for name in [ACCEPT_ENCODING, CREDIT, EXTENSIONS, KEEP_ALIVE, PROXIED] {
        headers.remove(name);
    }
    refuse_calls(headers);
}

/// Replaces the error "EOF" with OK. A Go server sends it once it has dispatched all requests of a
/// half-closed stream.
fn adapt_status(trailers: &mut HeaderMap) {
    if status::failure(trailers)
        .is_some_and(|status| status.code() == Code::Unknown && status.message() == "EOF")
    {
        trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
    }
}

/// Converts whole messages to the legacy framing. Omits control messages and barriers, because a
/// legacy peer ends the stream when it does not know a message's method.
pub(crate) fn encode(mut messages: &[u8]) -> Result<Bytes, Status> {
    let mut output = Vec::with_capacity(messages.len() + MAX_VARINT_BYTES);
    let mut metadata = Vec::new();

    while let Some((_, len)) = decode_prefix(messages) {
        let message = messages
            .split_off(..PREFIX_BYTES + len)
            .ok_or_else(malformed)?;
        let (method, payload) =
            split_payload(&message[PREFIX_BYTES..], &mut metadata).map_err(|_| malformed())?;
        if method.is_empty() || method == FLUSH_NAME {
            continue;
        }

        let parts = [&metadata, payload];
        let lengths = parts.map(|part| encoded_len_varint(part.len() as u64) + part.len());
        output.extend_from_slice(&encode_prefix(false, lengths.iter().sum()));
        for part in parts {
            encode_varint(part.len() as u64, &mut output);
            output.extend_from_slice(part);
        }
    }
    Ok(output.into())
}

/// Returns the method and payload of `message`, and stores all fields except the payload in
/// `metadata`.
fn split_payload<'a>(
    mut message: &'a [u8],
    metadata: &mut Vec<u8>,
) -> Result<(&'a [u8], &'a [u8]), DecodeError> {
    let mut method: &[u8] = &[];
    let mut payload: &[u8] = &[];
    metadata.clear();

    while let start @ [first, ..] = message {
        let (tag, wire_type) = decode_key(&mut message)?;
        match *first {
            key::PAYLOAD => {
                payload = field(&mut message)?;
                continue;
            }
            key::METHOD => method = field(&mut message)?,
            _ => skip_field(wire_type, tag, &mut message, DecodeContext::default())?,
        }
        metadata.extend_from_slice(&start[..start.len() - message.len()]);
    }
    Ok((method, payload))
}

fn malformed() -> Status {
    Status::internal("a message does not have the framing of Gorums v0.7 to v0.11")
}

/// A streaming converter from the legacy framing. It buffers only a message's first few bytes.
#[derive(Default)]
struct Decoder {
    /// The incomplete gRPC prefix and metadata length of the next message.
    header: Vec<u8>,
    /// The bytes that remain of the current message's metadata.
    metadata_left: Option<usize>,
    /// The bytes that remain of the current message's payload and its length.
    payload_left: usize,
}

impl Decoder {
    /// Appends the conversion of `input`, which may start and end anywhere in a message, to
    /// `output`.
    fn decode(&mut self, mut input: &[u8], output: &mut Vec<u8>) -> Result<(), Status> {
        while let [byte, rest @ ..] = input {
            if let Some(left) = &mut self.metadata_left {
                *left -= copy_up_to(*left, &mut input, output);
                if *left == 0 {
                    self.metadata_left = None;
                    output.push(key::PAYLOAD);
                }
            } else if self.payload_left > 0 {
                self.payload_left -= copy_up_to(self.payload_left, &mut input, output);
            } else {
                self.header.push(*byte);
                input = rest;
                self.start_message(output)?;
            }
        }
        Ok(())
    }

    /// Writes the converted prefix, if the header is complete.
    fn start_message(&mut self, output: &mut Vec<u8>) -> Result<(), Status> {
        let Some((flag, len)) = decode_prefix(&self.header) else {
            return Ok(());
        };
        if flag != 0 {
            return Err(Status::unimplemented(
                "compression is not supported with Gorums v0.7 to v0.11; turn it off in the Go program",
            ));
        }

        // The prefix is followed by the length of the metadata, which arrives byte by byte.
        let mut varint = &self.header[PREFIX_BYTES..];
        if varint.len() >= len || varint.len() > MAX_VARINT_BYTES {
            return Err(malformed());
        }
        let is_complete = varint
            .last()
            .is_some_and(|byte| byte & CONTINUATION_BIT == 0);
        if !is_complete {
            return Ok(());
        }

        // The metadata must leave at least one byte for the length of the payload.
        let rest_len = len - varint.len();
        let metadata_len = match prost::encoding::decode_varint(&mut varint) {
            Ok(announced) if announced < rest_len as u64 => announced as usize,
            _ => return Err(malformed()),
        };

        self.metadata_left = Some(metadata_len);
        self.payload_left = rest_len - metadata_len;
        self.header.clear();

        // The payload's key adds one byte.
        output.extend_from_slice(&encode_prefix(false, rest_len + 1));

        Ok(())
    }
}

/// Moves at most `max` bytes from `input` to `output`, and returns their number.
fn copy_up_to(max: usize, input: &mut &[u8], output: &mut Vec<u8>) -> usize {
    let (part, rest) = input.split_at(max.min(input.len()));
    output.extend_from_slice(part);
    *input = rest;
    part.len()
}

type PolledFrame = Poll<Option<Result<Frame<Bytes>, Status>>>;

/// An outgoing body, converted to the legacy framing.
struct EncodingBody(Body);

impl http_body::Body for EncodingBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let mut frame = ready!(Pin::new(&mut self.0).poll_frame(cx)?);
        if let Some(data) = frame.as_mut().and_then(Frame::data_mut) {
            *data = encode(data)?;
        }
        Poll::Ready(frame.map(Ok))
    }
}

/// An incoming body, converted from the legacy framing.
struct DecodingBody {
    body: Body,
    decoder: Decoder,
    /// A framing error, which is returned after the valid messages before it.
    error: Option<Status>,
}

impl DecodingBody {
    fn wrap(body: Body) -> Body {
        Body::new(Self {
            body,
            decoder: Decoder::default(),
            error: None,
        })
    }
}

impl http_body::Body for DecodingBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        if let Some(error) = self.error.take() {
            return Poll::Ready(Some(Err(error)));
        }

        let Some(mut frame) = ready!(Pin::new(&mut self.body).poll_frame(cx)?) else {
            let is_truncated = !self.decoder.header.is_empty();
            return Poll::Ready(is_truncated.then(|| Err(malformed())));
        };

        if let Some(data) = frame.data_mut() {
            let mut output = Vec::with_capacity(data.len() + PREFIX_BYTES);
            self.error = self.decoder.decode(data, &mut output).err();
            *data = output.into();
        } else if let Some(trailers) = frame.trailers_mut() {
            adapt_status(trailers);
        }
        Poll::Ready(Some(Ok(frame)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::encode::{MessageHeader, MethodName};

    #[test]
    fn calls_survive_a_round_trip_in_any_chunks_and_control_messages_are_omitted() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut sent = Vec::new();
            let mut expected = Vec::new();
            for _ in 0..8 {
                let method = [&b"a.B.C"[..], b"", FLUSH_NAME][rng.usize(..3)];
                let value = "v".repeat(rng.usize(..200));
                let header = MessageHeader {
                    call_id: rng.u64(..),
                    method: Some(MethodName::Received(method)),
                    entry: rng.bool().then_some(("key", value.as_bytes())),
                    ..MessageHeader::default()
                };
                let frame = header
                    .encode(&vec![rng.u8(..); rng.usize(1..300)])
                    .expect("it is small");
                sent.extend_from_slice(frame.as_slice());
                if method == b"a.B.C" {
                    expected.extend_from_slice(frame.as_slice());
                }
            }

            let mut decoder = Decoder::default();
            let mut received = Vec::new();
            for chunk in encode(&sent).expect("valid").chunks(1 << rng.u8(..10)) {
                decoder.decode(chunk, &mut received).expect("valid");
            }
            assert_eq!(received, expected, "seed {seed}");
        }
    }

    #[test]
    fn arbitrary_input_is_neither_buffered_nor_amplified() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..5000 {
            let mut input = encode_prefix(false, rng.usize(..40)).to_vec();
            input.extend((0..40).filter_map(|_| rng.choice([0, 2, 0x80, 0x80, 0xff])));

            let mut decoder = Decoder::default();
            let mut output = Vec::new();
            let _ = decoder.decode(&input, &mut output);
            assert!(decoder.header.len() <= PREFIX_BYTES + MAX_VARINT_BYTES + 1);
            assert!(output.len() <= input.len());
        }
    }
}
