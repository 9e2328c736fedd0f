//! A handler that reads on after an error sees the earlier messages, one error, and nothing more.

use fastrand::Rng;
use futures::StreamExt;
use gorums_runtime::codegen::{Handlers, Serve};
use gorums_runtime::server::{ReplicaServer, Router, ServiceName};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Context, Method, MethodDescriptor, ReplySink, Transport};
use h2::client::SendRequest;
use prost::Message;
use prost::bytes::Bytes;
use tests::network::Network;
use tests::waiting::Events;
use tests::{SECOND, sample};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::sleep;
use tokio_util::either::Either;
use tonic::codec::CompressionEncoding;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status, Streaming};

const MAX_METHOD_BYTES: usize = 100_000;
const MAX_EARLIER_ROWS: usize = 4;

/// The reads of each handler, which go well beyond the end of its stream.
const READS: usize = MAX_EARLIER_ROWS + 6;

type Row = Bytes;

struct Upload<const IS_BIDIRECTIONAL: bool>;

impl<const IS_BIDIRECTIONAL: bool> Method for Upload<IS_BIDIRECTIONAL> {
    type Request = Row;
    type Reply = ();
    const PATH: &str = match IS_BIDIRECTIONAL {
        true => "/rows.Rows/Exchange",
        false => "/rows.Rows/Upload",
    };
    const DESCRIPTOR: MethodDescriptor = MethodDescriptor::new(Self::PATH)
        .with_request_stream()
        .with_max_request_bytes(MAX_METHOD_BYTES as u32);
}

struct Seen {
    reads: Vec<Option<Result<Row, Code>>>,
    trailers: Result<Option<MetadataMap>, Status>,
}

struct Rows {
    seen: UnboundedSender<Seen>,
    /// The number of reads after which the handler pauses for a second.
    pause_after: usize,
}

impl Rows {
    async fn upload(&self, _: &Context, mut rows: Streaming<Row>) -> Result<(), Status> {
        let mut reads = Vec::new();
        for read in 0..READS {
            if read == self.pause_after {
                sleep(SECOND).await;
            }
            reads.push(rows.next().await.map(|it| it.map_err(|it| it.code())));
        }
        let trailers = rows.trailers().await;
        (self.seen.send(Seen { reads, trailers })).expect("the test waits");
        Ok(())
    }

    async fn exchange(
        &self,
        context: &Context,
        rows: Streaming<Row>,
        _replies: &ReplySink<()>,
    ) -> Result<(), Status> {
        self.upload(context, rows).await
    }
}

impl ServiceName for Rows {
    const NAME: &str = "rows.Rows";
}

impl Serve<Self> for Rows {
    fn add_handlers(handlers: &mut Handlers<Self>) {
        handlers.client_streaming(Upload::<false>, Self::upload);
        handlers.bidirectional(Upload::<true>, Self::exchange);
    }
}

/// The input that follows the valid rows.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Ending {
    Complete,
    OverServerLimit,
    OverMethodLimit,
    OverLimitWhenDecompressed,
    Undecodable,
    BadCompression,
    Truncated,
    Cancelled,
}

const ENDINGS: [(Ending, Option<Code>); 8] = [
    (Ending::Complete, None),
    (Ending::OverServerLimit, Some(Code::OutOfRange)),
    (Ending::OverMethodLimit, Some(Code::OutOfRange)),
    (
        Ending::OverLimitWhenDecompressed,
        Some(Code::ResourceExhausted),
    ),
    (Ending::Undecodable, Some(Code::InvalidArgument)),
    (Ending::BadCompression, Some(Code::Internal)),
    (Ending::Truncated, Some(Code::Internal)),
    (Ending::Cancelled, Some(Code::Cancelled)),
];

impl Ending {
    fn bytes(self, rng: &mut Rng, max_bytes: usize) -> Vec<u8> {
        let row = random_row(rng).encode_to_vec();
        let valid = framed(0, &row);
        let faulty = match self {
            Self::Complete => return Vec::new(),
            Self::Cancelled if rng.bool() => return Vec::new(),
            Self::Truncated | Self::Cancelled => return valid[..rng.usize(1..valid.len())].into(),
            // A decoder that resumes among zeros finds empty rows.
            Self::OverServerLimit | Self::OverMethodLimit => {
                framed(0, &vec![0; max_bytes + random_len(rng)].encode_to_vec())
            }
            // The block is a run of 128 KiB.
            Self::OverLimitWhenDecompressed => framed(1, &zstd_frame(1, 1 << 17, &[0])),
            Self::Undecodable => framed(0, &[&row[..], &[0xff]].concat()),
            Self::BadCompression => framed(rng.u8(1..=2), &vec![0; 8 + random_len(rng)]),
        };
        [faulty, valid.repeat(rng.usize(..3))].concat()
    }
}

/// Returns a length below 64 KiB, of any order of magnitude.
fn random_len(rng: &mut Rng) -> usize {
    let bits = rng.choice([0, 3, 8, 12, 16]).expect("a choice");
    rng.usize(..1 << bits)
}

fn random_row(rng: &mut Rng) -> Row {
    let mut row = vec![0; random_len(rng)];
    rng.fill(&mut row);
    row.into()
}

fn framed(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag], &(message.len() as u32).to_be_bytes()[..], message].concat()
}

/// Returns a zstd frame of one block, which has `len` bytes when decompressed. Type 0 is raw.
fn zstd_frame(block_type: usize, len: usize, block: &[u8]) -> Vec<u8> {
    let block_header = (len << 3 | block_type << 1 | 1).to_le_bytes();
    [b"\x28\xb5\x2f\xfd\0\x38", &block_header[..3], block].concat()
}

/// Serves `router` in a `Server` or in a plain tonic server, and connects to it.
async fn connect(router: Router, is_tonic: bool) -> (Either<Network, Servers>, SendRequest<Bytes>) {
    let (server, socket) = if is_tonic {
        let network = Network::new(Transport::Grpc);
        network.serve_with_tonic(1, router);
        let address = Network::address(1).parse().expect("an address");
        let socket = network.clone().connect(address).await;
        (Either::Left(network), socket.map(Either::Left))
    } else {
        let servers = Servers::start([(router, Link::new())]);
        let socket = servers.connect(Network::id(1), &Link::new());
        (Either::Right(servers), socket.map(Either::Right))
    };
    let handshake = h2::client::handshake(socket.expect("it is up"));
    let (client, connection) = handshake.await.expect("HTTP/2");
    tokio::spawn(connection);
    (server, client.ready().await.expect("a connection"))
}

async fn check(seed: u64, is_tonic: bool, path: &str, (ending, error): (Ending, Option<Code>)) {
    let case = format!("seed {seed}, {ending:?}, {path}, plain tonic: {is_tonic}");
    let rng = &mut Rng::with_seed(seed);
    let ((seen, mut results), pause_after) = (Events::channel(), rng.usize(..=MAX_EARLIER_ROWS));
    let service = ReplicaServer::<Rows>::new(Rows { seen, pause_after });
    let mut router = Router::from(service.accept_compressed(CompressionEncoding::Zstd));
    let mut max_bytes = MAX_METHOD_BYTES;
    if ending == Ending::OverServerLimit {
        max_bytes = 70_000;
        router = router.max_message_size(max_bytes);
    }
    let (_server, mut client) = connect(router, is_tonic).await;

    let has_zstd = rng.bool() || ending == Ending::OverLimitWhenDecompressed;
    let rows = Vec::from_iter((0..rng.usize(..=MAX_EARLIER_ROWS)).map(|_| random_row(rng)));
    let mut input = Vec::new();
    for row in rows.iter().map(Row::encode_to_vec) {
        input.extend(match has_zstd && rng.bool() {
            true => framed(1, &zstd_frame(0, row.len(), &row)),
            false => framed(0, &row),
        });
    }
    input.extend(ending.bytes(rng, max_bytes));

    let mut head = Request::post(format!("http://a{path}"));
    if has_zstd {
        head = head.header("grpc-encoding", "zstd");
    }
    let sent = client.send_request(head.body(()).expect("valid"), false);
    let (_response, mut body) = sent.expect("a stream");
    let mut input = Bytes::from(input);
    while !input.is_empty() {
        let piece = input.split_to(input.len().min(1 + random_len(rng)));
        body.send_data(piece, false).expect("it is open");
    }
    let mut trailers = HeaderMap::new();
    if ending == Ending::Cancelled {
        // A reset discards the unread rows.
        sleep(2 * SECOND).await;
        body.send_reset(h2::Reason::CANCEL);
    } else if rng.bool() {
        trailers.insert("checksum", HeaderValue::from(seed));
        // tonic panics on this value in the trailers of a response.
        trailers.insert("grpc-status-details-bin", HeaderValue::from_static("%"));
        body.send_trailers(trailers.clone()).expect("it is open");
    } else {
        body.send_data(Bytes::new(), true).expect("it is open");
    }

    let seen = results.awaited(&case).await;
    let mut expected = Vec::from_iter(rows.into_iter().map(Ok).chain(error.map(Err)).map(Some));
    expected.resize(READS, None);
    let lens = Vec::from_iter(
        seen.reads
            .iter()
            .flatten()
            .map(|it| it.as_ref().map(Row::len)),
    );
    assert!(seen.reads == expected, "{case}: {lens:?}");
    let received = seen.trailers.expect(&case).map(MetadataMap::into_headers);
    assert_eq!(received, error.is_none().then_some(trailers), "{case}");
}

#[tokio::test(start_paused = true)]
async fn upload_ends_at_its_first_error_or_with_its_trailers() {
    let cases = (0..160).zip(ENDINGS.into_iter().cycle());
    for (seed, ending) in sample(cases, 5) {
        for is_tonic in [false, true] {
            for path in [Upload::<false>::PATH, Upload::<true>::PATH] {
                check(seed, is_tonic, path, ending).await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn handler_in_a_tonic_server_finishes_its_frame_after_a_cancellation() {
    let ((seen, mut results), pause_after) = (Events::channel(), 1);
    let service = ReplicaServer::<Rows>::new(Rows { seen, pause_after });
    let (_server, mut client) = connect(service.into(), true).await;
    let head = Request::post(format!("http://a{}", Upload::<false>::PATH));
    let sent = client.send_request(head.body(()).expect("valid"), false);
    let (_response, mut body) = sent.expect("a stream");
    let rows = framed(0, &[]).repeat(2);
    body.send_data(rows.into(), false).expect("it is open");
    sleep(SECOND / 2).await;
    body.send_reset(h2::Reason::CANCEL);
    let expected = [Ok(Row::new()), Ok(Row::new()), Err(Code::Cancelled)];
    assert_eq!(results.next().await.reads[..3], expected.map(Some));
}
