//! Payload compression on node streams.
//!
//! gRPC's own compression must be declared before the server has answered, and a server that lacks
//! the encoding rejects the whole stream. Instead, each end announces the encodings that it
//! accepts, and a compressed payload travels in a separate protobuf field. The other fields stay
//! readable, so an oversized payload fails only its own call.

use std::io::{self, Read};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use prost::encoding::{self, DecodeContext, WireType};
use tonic::Status;
use tonic::codec::CompressionEncoding;

use super::batch::padded;
use super::fields::{field, key};
use super::headers::ACCEPT_ENCODING;
use crate::rpc::{PREFIX_BYTES, decode_prefix, encode_prefix};

/// Smaller payloads are not worth compressing.
const MIN_PAYLOAD_BYTES: usize = 1024;

/// Compressed batches are padded to this size, because h2 0.4 closes a connection with too many
/// smaller unread frames.
const MIN_BATCH_BYTES: usize = 256;

/// The first allocation for a decompressed payload. Each further one doubles the buffer.
const FIRST_OUTPUT_BYTES: usize = 16 * 1024;

/// The largest zstd window, as a power of two. The decoder allocates the window that a frame
/// announces, and the default compression level uses at most these 2 MiB.
#[cfg(feature = "zstd")]
const MAX_ZSTD_WINDOW_LOG: u32 = 21;

/// A compression algorithm that is compiled in.
#[derive(Debug)]
pub(crate) struct Algorithm {
    pub(crate) encoding: CompressionEncoding,
    name: &'static str,
    /// The key of the field that carries the compressed payload.
    key: u8,
    pub(crate) compress: fn(&[u8]) -> io::Result<Vec<u8>>,
    /// Creates a reader of the decompressed bytes.
    decoder: fn(&[u8]) -> io::Result<Box<dyn Read + '_>>,
}

/// The algorithms in order of preference.
static ALGORITHMS: &[Algorithm] = &[
    #[cfg(feature = "zstd")]
    Algorithm {
        encoding: CompressionEncoding::Zstd,
        name: "zstd",
        key: key::ZSTD_PAYLOAD,
        compress: |data| zstd::bulk::compress(data, zstd::DEFAULT_COMPRESSION_LEVEL),
        decoder: |data| {
            let mut decoder = zstd::stream::read::Decoder::with_buffer(data)?;
            decoder.window_log_max(MAX_ZSTD_WINDOW_LOG)?;
            Ok(Box::new(decoder))
        },
    },
    #[cfg(feature = "gzip")]
    Algorithm {
        encoding: CompressionEncoding::Gzip,
        name: "gzip",
        key: key::GZIP_PAYLOAD,
        compress: |data| {
            let mut encoder =
                flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            io::Write::write_all(&mut encoder, data)?;
            encoder.finish()
        },
        decoder: |data| Ok(Box::new(flate2::bufread::GzDecoder::new(data))),
    },
];

impl Algorithm {
    /// Returns the algorithms whose encodings satisfy `is_enabled`.
    pub(crate) fn matching(
        is_enabled: impl Fn(CompressionEncoding) -> bool,
    ) -> impl Iterator<Item = &'static Self> {
        ALGORITHMS
            .iter()
            .filter(move |algorithm| is_enabled(algorithm.encoding))
    }
}

/// The algorithms with which one end compresses its messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Compressor {
    /// Each algorithm, with the service to which it is restricted.
    rules: Vec<(Option<&'static str>, &'static Algorithm)>,
}

impl Compressor {
    /// Enables encodings for one `service`, or for all.
    pub(crate) fn enable(
        &mut self,
        service: Option<&'static str>,
        is_enabled: impl Fn(CompressionEncoding) -> bool,
    ) {
        self.rules
            .extend(Algorithm::matching(is_enabled).map(|algorithm| (service, algorithm)));
    }

    /// Keeps the algorithms that the peer's `headers` accept. Returns `None` if there are none.
    pub(crate) fn negotiate(mut self, headers: &HeaderMap) -> Option<Self> {
        let accepted = headers.get(ACCEPT_ENCODING)?.to_str().ok()?;
        self.rules.retain(|(_, algorithm)| {
            accepted
                .split(',')
                .any(|name| name.trim() == algorithm.name)
        });
        (!self.rules.is_empty()).then_some(self)
    }

    /// Compresses the payloads in a batch of length-prefixed messages.
    pub(super) fn compress_batch(&self, batch: Bytes) -> Bytes {
        let mut output = Vec::new();
        // The position in `batch` up to which `output` is complete. Unchanged messages are copied
        // late, so that a batch without a compressed message is not copied at all.
        let mut copied = 0;
        let mut start = 0;
        while let Some((_, len)) = decode_prefix(&batch[start..]) {
            let end = start + PREFIX_BYTES + len;
            if len >= MIN_PAYLOAD_BYTES
                && let Some(message) = self.compress(&batch[end - len..end])
            {
                output.extend_from_slice(&batch[copied..start]);
                output.extend_from_slice(&encode_prefix(false, message.len()));
                output.extend_from_slice(&message);
                copied = end;
            }
            start = end;
        }

        if output.is_empty() {
            return batch;
        }

        output.extend_from_slice(&batch[copied..]);
        if output.len() < MIN_BATCH_BYTES {
            padded(&output, MIN_BATCH_BYTES)
        } else {
            output.into()
        }
    }

    /// Returns the compressed form of `message`, if a rule applies and that form is smaller.
    fn compress(&self, message: &[u8]) -> Option<Vec<u8>> {
        let (_, method, _) = split_at_field(message, key::METHOD)?;
        let (service, _) = str::from_utf8(method).ok()?.rsplit_once('.')?;
        let (_, algorithm) = self
            .rules
            .iter()
            .find(|(scope, _)| scope.is_none_or(|scope| scope == service))?;

        let (before, payload, after) = split_at_field(message, key::PAYLOAD)?;
        if payload.len() < MIN_PAYLOAD_BYTES {
            return None;
        }
        let compressed = (algorithm.compress)(payload).ok()?;

        let mut output = vec![key::UNCOMPRESSED_SIZE];
        encoding::encode_varint(payload.len() as u64, &mut output);
        output.extend_from_slice(before);
        output.extend_from_slice(after);
        output.push(algorithm.key);
        encoding::encode_varint(compressed.len() as u64, &mut output);
        output.extend_from_slice(&compressed);

        (output.len() < message.len()).then_some(output)
    }
}

/// The algorithms that one end accepts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Decompressor(Vec<&'static Algorithm>);

impl Decompressor {
    pub(crate) fn enable(&mut self, is_enabled: impl Fn(CompressionEncoding) -> bool) {
        self.0.extend(Algorithm::matching(is_enabled));
        self.0.sort_by_key(|algorithm| algorithm.name);
        self.0.dedup_by_key(|algorithm| algorithm.name);
    }

    #[inline]
    pub(crate) fn is_enabled(&self) -> bool {
        !self.0.is_empty()
    }

    /// Announces the accepted encodings, replacing any announcement that came with forwarded
    /// metadata.
    pub(crate) fn announce(&self, headers: &mut HeaderMap) {
        let names: Vec<_> = self.0.iter().map(|algorithm| algorithm.name).collect();
        match HeaderValue::try_from(names.join(",")) {
            Ok(names) if self.is_enabled() => headers.insert(ACCEPT_ENCODING, names),
            _ => headers.remove(ACCEPT_ENCODING),
        };
    }

    /// Restores a message from the result of [`split_compressed`]. The caller must check `size`
    /// against its limit.
    pub(super) fn decompress(&self, message: &[u8], size: usize) -> Result<Bytes, Status> {
        let (algorithm, (before, compressed, after)) = self
            .0
            .iter()
            .find_map(|algorithm| Some((algorithm, split_at_field(message, algorithm.key)?)))
            .ok_or_else(|| decompression_error("its encoding was not negotiated"))?;

        let mut output = [before, after, &[key::PAYLOAD]].concat();
        encoding::encode_varint(size as u64, &mut output);

        let read = (algorithm.decoder)(compressed)
            .and_then(|decoder| read_growing(decoder, size, &mut output));
        match read {
            Ok(()) => Ok(output.into()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(decompression_error("its payload is shorter than announced"))
            }
            Err(error) => Err(decompression_error(&error.to_string())),
        }
    }
}

fn decompression_error(reason: &str) -> Status {
    Status::internal(format!("cannot decompress a message: {reason}"))
}

/// Appends all bytes of `decoder` to `output`, and fails unless there are `size` of them. The size
/// is only the peer's claim, so the buffer grows with the bytes that are decoded.
fn read_growing(mut decoder: impl Read, size: usize, output: &mut Vec<u8>) -> io::Result<()> {
    let mut decoded = 0;
    while decoded < size {
        let step = decoded.max(FIRST_OUTPUT_BYTES).min(size - decoded);
        let start = output.len();
        output.reserve_exact(step);
        output.resize(start + step, 0);
        decoder.read_exact(&mut output[start..])?;
        decoded += step;
    }

    // Reading the end also verifies the checksum.
    match decoder.read(&mut [0])? {
        0 => Ok(()),
        _ => Err(io::Error::other("its payload is longer than announced")),
    }
}

/// Splits a compressed message into its announced payload size and its other fields. Returns `None`
/// for a message that is not compressed.
pub(super) fn split_compressed(message: &[u8]) -> Option<(usize, &[u8])> {
    let mut fields = message.strip_prefix(&[key::UNCOMPRESSED_SIZE])?;
    let size = encoding::decode_varint(&mut fields).ok()?;
    Some((usize::try_from(size).unwrap_or(usize::MAX), fields))
}

/// Finds the length-delimited field with `key`. Returns the fields before it, its value, and the
/// fields after it.
fn split_at_field(message: &[u8], key: u8) -> Option<(&[u8], &[u8], &[u8])> {
    let mut rest = message;
    loop {
        let before = &message[..message.len() - rest.len()];
        let (tag, wire_type) = encoding::decode_key(&mut rest).ok()?;
        if tag == key::tag_of(key) && wire_type == WireType::LengthDelimited {
            let value = field(&mut rest).ok()?;
            return Some((before, value, rest));
        }
        encoding::skip_field(wire_type, tag, &mut rest, DecodeContext::default()).ok()?;
    }
}

#[cfg(all(test, feature = "gzip", feature = "zstd"))]
mod tests {
    use std::sync::Arc;
    use std::task::{Context, Waker};

    use prost::Message;
    use tonic::body::Body;

    use super::*;
    use crate::wire::{
        Capacity, GrpcFrame, MessageHeader, MessageReader, MethodName, Queue, QueueBody, Received,
    };

    fn message(method: &str, payload: &impl Message) -> Vec<u8> {
        let header = MessageHeader {
            call_id: 7,
            method: Some(MethodName::Received(method.as_bytes())),
            entry: Some(("key", b"value")),
            ..MessageHeader::default()
        };
        header.encode(payload).expect("small").as_slice()[PREFIX_BYTES..].to_vec()
    }

    fn pair(algorithm: &'static Algorithm) -> (Compressor, Decompressor) {
        let rules = vec![(Some("p.S"), algorithm)];
        (Compressor { rules }, Decompressor(vec![algorithm]))
    }

    #[test]
    fn only_large_compressible_payloads_of_enabled_services_are_compressed() {
        let mut noise = vec![0; 5000];
        fastrand::Rng::with_seed(1).fill(&mut noise);
        for (compressor, _) in ALGORITHMS.iter().map(pair) {
            let compresses = |method, payload: &Vec<u8>| {
                compressor.compress(&message(method, payload)).is_some()
            };
            assert!(compresses("p.S.M", &vec![1; 5000]));
            assert!(!compresses("p.S2.M", &vec![1; 5000]));
            assert!(!compresses("p.S.M", &vec![1; 1000]));
            assert!(!compresses("p.S.M", &noise));
        }
    }

    #[test]
    fn wrong_size_or_corrupt_data_cannot_exceed_announced_size() {
        let mut random = fastrand::Rng::with_seed(1);
        let original = message("p.S.M", &vec![1; 5000]);
        for (compressor, decompressor) in ALGORITHMS.iter().map(pair) {
            let compressed = compressor.compress(&original).expect("it shrinks");
            let (size, fields) = split_compressed(&compressed).expect("compressed");
            assert_eq!(
                decompressor.decompress(fields, size).expect("intact"),
                original
            );

            for wrong in [0, size - 1, size + 1] {
                decompressor
                    .decompress(fields, wrong)
                    .expect_err("wrong size");
            }
            Decompressor::default()
                .decompress(fields, size)
                .expect_err("not negotiated");

            for _ in 0..500 {
                let mut corrupt = fields.to_vec();
                corrupt[random.usize(..fields.len())] = random.u8(..);
                let output = decompressor.decompress(&corrupt, size).unwrap_or_default();
                assert!(output.len() <= size + fields.len());
            }
        }
    }

    #[test]
    fn announced_size_is_not_allocated() {
        let original = message("p.S.M", &vec![1; 5000]);
        for (compressor, decompressor) in ALGORITHMS.iter().map(pair) {
            let compressed = compressor.compress(&original).expect("it shrinks");
            let (_, fields) = split_compressed(&compressed).expect("compressed");
            // No allocator could provide this much.
            let error = decompressor.decompress(fields, usize::MAX);
            let error = error.expect_err("wrong size");
            assert!(error.message().contains("shorter than"), "{error}");
        }
    }

    #[test]
    fn payload_larger_than_the_window_is_restored_without_spare_capacity() {
        let original = message("p.S.M", &vec![1_u8; 3_000_000]);
        for (compressor, decompressor) in ALGORITHMS.iter().map(pair) {
            let compressed = compressor.compress(&original).expect("it shrinks");
            let (size, fields) = split_compressed(&compressed).expect("compressed");
            let restored = Vec::from(decompressor.decompress(fields, size).expect("intact"));
            assert!(restored == original);
            assert_eq!(restored.capacity(), original.len());
        }
    }

    #[test]
    fn zstd_window_is_limited() {
        let zstd = &ALGORITHMS[0];
        let (_, decompressor) = pair(zstd);
        for (window_log, is_accepted) in [(21, true), (22, false), (27, false)] {
            // A frame without a content size, whose only block is the byte 7.
            let frame = [
                0x28,
                0xb5,
                0x2f,
                0xfd,
                0,
                (window_log - 10) << 3,
                9,
                0,
                0,
                7,
            ];
            let fields = [&[zstd.key, frame.len() as u8][..], &frame].concat();
            let restored = decompressor.decompress(&fields, 1);
            assert_eq!(restored.is_ok(), is_accepted, "{window_log}: {restored:?}");
        }
    }

    #[test]
    fn reader_yields_between_highly_compressed_messages() {
        let (compressor, decompressor) = pair(&ALGORITHMS[0]);
        let compressed = compressor
            .compress(&message("p.S.M", &vec![1; 300_000]))
            .expect("it shrinks");

        let queue = Arc::new(Queue::new(Capacity {
            messages: 3,
            bytes: 1000,
        }));
        while queue.push(&GrpcFrame::received(&compressed)) {}
        let body = Body::new(QueueBody::new(Arc::clone(&queue), queue.stream()));
        let mut reader = MessageReader::new(body, 1 << 20).with_decompressor(decompressor);

        let mut cx = Context::from_waker(Waker::noop());
        for _ in 0..3 {
            assert!(reader.poll_more(&mut cx).is_ready());
            let next = reader.next().expect("it decompresses");
            assert!(matches!(
                next.map(|message| message.decode()),
                Some(Received::Message(_))
            ));
            assert!(matches!(reader.next(), Ok(None)));
            assert!(reader.poll_more(&mut cx).is_pending());
        }
    }
}
