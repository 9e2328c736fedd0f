//! The bytes of a direct stream, and clients that break its rules.

use std::time::Duration;

use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, NodeId, Server, System};
use prost::Message as _;
use prost::bytes::Bytes;
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::courier_gorums::CourierNode;
use tests::generated::courier::{Parcel, Task};
use tests::{MS, SECOND};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use crate::wire::documentation::documented_bytes;
use crate::wire::message::Message;

const PATH: &str = "/stream.Gorums/NodeStream";
const FIELDS_FLAG: u8 = 0x80;
const PREFACE_BYTES: usize = 24;
const OFFER: [u8; 6] = [0xf0, 0x2b, 0, 0, 0, 1];

/// A head or an end, as `docs/wire.md` declares it.
#[derive(Clone, PartialEq, prost::Message)]
struct Fields {
    #[prost(string, tag = "1")]
    authority: String,
    #[prost(string, tag = "2")]
    path: String,
    #[prost(message, repeated, tag = "3")]
    headers: Vec<Header>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Header {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

impl Fields {
    fn with(mut self, name: &str, value: &str) -> Self {
        self.headers.push(Header {
            name: name.to_owned(),
            value: value.to_owned(),
        });
        self
    }

    fn get(&self, name: &str) -> Option<&str> {
        let header = self.headers.iter().find(|header| header.name == name)?;
        Some(&header.value)
    }

    fn bytes(&self) -> Vec<u8> {
        prefixed(FIELDS_FLAG, &self.encode_to_vec())
    }

    async fn read(socket: &mut (impl AsyncRead + Unpin)) -> Self {
        let (flag, message) = read_message(socket).await;
        assert_eq!(flag, FIELDS_FLAG);
        Self::decode(message).expect("a head or an end")
    }
}

/// The documented opening, the shortest head of a client, its half-close, and the server's OK.
struct Documented {
    opening: Bytes,
    head: Bytes,
    half_close: Bytes,
    ok: Bytes,
}

fn documented() -> Documented {
    let blocks = documented_bytes("Direct streams").try_into();
    let [opening, head, half_close, ok] = blocks.expect("four blocks");
    Documented {
        opening,
        head,
        half_close,
        ok,
    }
}

fn head() -> Fields {
    Fields::decode(&documented().head[5..]).expect("a head")
}

fn prefixed(flag: u8, message: &[u8]) -> Vec<u8> {
    let len = (message.len() as u32).to_be_bytes();
    [&[flag], &len[..], message].concat()
}

fn call(request: &Parcel) -> Vec<u8> {
    let message = Message {
        message_seq_no: 1,
        method: "courier.Courier.Call".to_owned(),
        ..Message::default()
    };
    prefixed(0, &message.with(request).encode_to_vec())
}

async fn read_message(socket: &mut (impl AsyncRead + Unpin)) -> (u8, Bytes) {
    let flag = socket.read_u8().await.expect("a flag");
    let mut message = vec![0; socket.read_u32().await.expect("a length") as usize];
    socket.read_exact(&mut message).await.expect("a message");
    (flag, message.into())
}

async fn send(socket: &mut Socket, bytes: &[u8]) {
    socket.write_all(bytes).await.expect("it is open");
}

/// Reads an HTTP/2 frame, and returns its type and its payload.
async fn read_frame(socket: &mut Socket) -> (u8, Vec<u8>) {
    let mut header = [0; 9];
    socket.read_exact(&mut header).await.expect("a header");
    assert_eq!(header[0], 0, "the frame is small");

    let mut payload = vec![0; usize::from(u16::from_be_bytes([header[1], header[2]]))];
    socket.read_exact(&mut payload).await.expect("a payload");
    (header[3], payload)
}

/// Sends the opening, and expects the server's offer.
async fn greet(mut socket: Socket) -> Socket {
    send(&mut socket, &documented().opening).await;
    let (_, settings) = read_frame(&mut socket).await;
    assert!(settings.as_chunks().0.contains(&OFFER), "{settings:?}");
    socket
}

/// Opens a stream that the server accepts.
async fn open(host: &Host) -> Socket {
    let mut socket = greet(host.connect()).await;
    send(&mut socket, &documented().head).await;

    let answer = Fields::read(&mut socket).await;
    assert_eq!(answer.get("grpc-status"), None);
    assert_eq!(answer.get("gorums-proxied"), Some("5000m"));
    socket
}

/// Returns the time until the server closes the connection.
async fn time_to_close(socket: &mut Socket) -> Duration {
    let start = Instant::now();
    let mut rest = Vec::new();
    let closed = timeout(600 * SECOND, socket.read_to_end(&mut rest)).await;
    // A reset is a close too.
    let _ = closed.expect("the server closes it");
    start.elapsed()
}

fn start() -> (Courier, Host) {
    let courier = Courier::default();
    let host = Host::start(Server::new(courier.router()));
    (courier, host)
}

#[tokio::test(start_paused = true)]
async fn server_answers_the_documented_bytes() {
    let (_, host) = start();
    let mut socket = open(&host).await;
    send(&mut socket, &call(&Parcel::default())).await;
    send(&mut socket, &documented().half_close).await;

    let (flag, reply) = read_message(&mut socket).await;
    assert_eq!((flag, Message::of(&reply).message_seq_no), (0, 1));

    let mut rest = Vec::new();
    socket.read_to_end(&mut rest).await.expect("a clean close");
    assert_eq!(rest, documented().ok);
}

#[tokio::test(start_paused = true)]
async fn client_waits_for_the_head_and_repeats_its_half_close() {
    let (near, far) = Link::new().connect();
    let near = std::sync::Mutex::new(Some(near));
    let builder = Manager::builder()
        .node(NodeId::new(2), "10.0.0.2:4000")
        .connector(move |_| {
            let socket = near.lock().expect("no panic").take();
            std::future::ready(Ok(socket.expect("one connection")))
        });
    let manager = builder.connect_lazy().await.expect("valid");
    let node = CourierNode::new(manager.nodes().next().expect("a node"));
    node.post(Parcel::default()).detach();

    // The client speaks first, and its SETTINGS start as documented.
    let opening = documented().opening;
    let (preface, settings) = opening.split_at(PREFACE_BYTES);
    let mut socket = far;
    let mut received = [0; PREFACE_BYTES];
    socket.read_exact(&mut received).await.expect("a preface");
    assert_eq!(received, preface);
    assert!(read_frame(&mut socket).await.1.starts_with(&settings[9..]));

    send(&mut socket, settings).await;
    let head = Fields::read(&mut socket).await;
    assert_eq!((&*head.authority, &*head.path), ("10.0.0.2:4000", PATH));
    assert_eq!(head.get("gorums-recipient"), Some("2@10.0.0.2:4000"));
    let early = timeout(SECOND, socket.read_u8()).await;
    early.expect_err("no request precedes the server's head");

    let answer = Fields::default()
        .with("content-type", "application/grpc")
        .with("gorums-ext", "1")
        .with("gorums-proxied", "500m");
    send(&mut socket, &answer.bytes()).await;
    let (flag, request) = read_message(&mut socket).await;
    assert_eq!(
        (flag, &*Message::of(&request).method),
        (0, "courier.Courier.Post")
    );

    drop((manager, node));
    let start = Instant::now();
    for _ in 0..3 {
        assert_eq!(
            Fields::read(&mut socket).await.bytes(),
            documented().half_close
        );
    }
    assert!((SECOND..SECOND + 100 * MS).contains(&start.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn bad_heads_are_refused_as_unhandled() {
    let with_path = |path: &str| Fields {
        path: path.to_owned(),
        ..head()
    };
    let without_authority = Fields {
        authority: String::new(),
        ..head()
    };
    let without_keepalives = Fields {
        headers: head().headers[..1].to_vec(),
        ..head()
    };
    let many_headers = (0..1000).fold(head(), |head, _| head.with("a", ""));

    let cases = [
        // Only the prefix, which announces 4 GiB.
        (vec![FIELDS_FLAG, 0xff, 0xff, 0xff, 0xff], "8"),
        (many_headers.bytes(), "8"),
        (prefixed(FIELDS_FLAG, b"\xff"), "13"),
        (head().with("Upper Case", "1").bytes(), "13"),
        (head().with("name", "two\nlines").bytes(), "13"),
        (call(&Parcel::default()), "13"),
        (with_path("/courier.Courier/Call").bytes(), "12"),
        (without_keepalives.bytes(), "12"),
        (without_authority.bytes(), "3"),
    ];
    let (courier, host) = start();
    for (bytes, code) in cases {
        let mut socket = greet(host.connect()).await;
        send(&mut socket, &bytes).await;

        let answer = Fields::read(&mut socket).await;
        assert_eq!(answer.get("grpc-status"), Some(code), "{answer:?}");
        let content_type = answer.get("content-type");
        assert_eq!(content_type, Some("application/grpc;gorums-refused=1"));
        assert!(time_to_close(&mut socket).await < SECOND);
    }
    assert_eq!(courier.started(), 0);
}

#[tokio::test(start_paused = true)]
async fn member_refuses_a_head_that_names_another_recipient() {
    let system = System::builder(1, [(1, "127.0.0.1:1")]);
    let (accept, incoming) = futures::channel::mpsc::unbounded();
    let system = system.accept(incoming).await.expect("a member");
    let _running = system.serve(Courier::default().router());

    for (recipient, code) in [("1@db:1", None), ("2@db:1", Some("9"))] {
        let (near, far) = Link::new().connect();
        accept
            .unbounded_send(std::io::Result::Ok(far))
            .expect("it listens");

        let mut socket = greet(near).await;
        send(
            &mut socket,
            &head().with("gorums-recipient", recipient).bytes(),
        )
        .await;
        assert_eq!(Fields::read(&mut socket).await.get("grpc-status"), code);
    }
}

#[tokio::test(start_paused = true)]
async fn incomplete_opening_or_head_ends_at_the_handshake_timeout() {
    let Documented { opening, head, .. } = documented();
    let opening = [opening, head].concat();
    let (_, host) = start();

    for len in [0, 1, 24, 26, 44, 45, 47, opening.len() - 1] {
        let mut socket = host.connect();
        send(&mut socket, &opening[..len]).await;
        let time = time_to_close(&mut socket).await;
        assert_eq!(time.as_secs(), Server::DEFAULT_HANDSHAKE_TIMEOUT.as_secs());
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_the_connection_aborts_the_session_before_and_after_the_half_close() {
    for half_close in [Bytes::new(), documented().half_close] {
        let (courier, host) = start();
        let mut socket = open(&host).await;
        send(&mut socket, &call(&parcel(Task::Poll, 0))).await;
        send(&mut socket, &half_close).await;

        let ended = timeout(SECOND, courier.until_ended(1)).await;
        ended.expect_err("the handler runs");
        socket.shutdown().await.expect("it is open");
        let ended = timeout(10 * MS, courier.until_ended(1)).await;
        ended.expect("the handler is cancelled");
    }
}

#[tokio::test(start_paused = true)]
async fn silence_after_the_half_close_aborts_the_session() {
    let (courier, host) = start();
    let mut socket = open(&host).await;
    send(&mut socket, &call(&parcel(Task::Poll, 0))).await;
    for _ in 0..10 {
        sleep(5 * SECOND).await;
        send(&mut socket, &documented().half_close).await;
    }

    assert_eq!(time_to_close(&mut socket).await.as_secs(), 15);
    courier.until_ended(1).await;
}

#[tokio::test(start_paused = true)]
async fn client_that_sends_keepalives_but_never_reads_loses_its_connection() {
    const STALL_TIMEOUT: Duration = Duration::from_secs(30);
    let limits = StreamLimits::new().stall_timeout(STALL_TIMEOUT);
    let server = Server::new(Courier::default().router()).stream_limits(limits);
    let host = Host::behind(Link::new(), server);

    let mut socket = open(&host).await;
    let request = Parcel {
        reply_bytes: MIB as u32,
        ..Parcel::default()
    };
    send(&mut socket, &call(&request)).await;

    let start = Instant::now();
    let keepalive = documented().half_close;
    while socket.write_all(&keepalive).await.is_ok() {
        assert!(start.elapsed() < STALL_TIMEOUT + 3 * SECOND);
        sleep(SECOND).await;
    }
    assert!(start.elapsed() >= STALL_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn start_of_a_message_arrives_before_its_end() {
    let (_, host) = start();
    let mut socket = open(&host).await;

    // The server refuses a message of 1 GiB from its first kilobyte.
    let mut start = call(&parcel(Task::Answer, 2000));
    start[1..5].copy_from_slice(&(1u32 << 30).to_be_bytes());
    send(&mut socket, &start).await;

    let (_, reply) = read_message(&mut socket).await;
    let status = Message::of(&reply).status.expect("a failure");
    assert_eq!(status.code, tonic::Code::OutOfRange as i32);
}

#[tokio::test(start_paused = true)]
async fn only_the_documented_opening_leaves_http2() {
    const SETTINGS: u8 = 4;
    let opening = documented().opening;
    let with_byte = |index: usize, byte| {
        let mut changed = opening.to_vec();
        changed[index] = byte;
        changed
    };
    let empty_settings = [
        &opening[..PREFACE_BYTES],
        &[0, 0, 0, SETTINGS, 0, 0, 0, 0, 0],
    ]
    .concat();

    let (_, host) = start();
    for opening in [empty_settings, with_byte(34, 0x29), with_byte(44, 2)] {
        let mut socket = host.connect();
        for byte in opening {
            send(&mut socket, &[byte]).await;
            sleep(MS).await;
        }

        read_frame(&mut socket).await;
        let acknowledgement = (SETTINGS, Vec::new());
        while read_frame(&mut socket).await != acknowledgement {}

        // The pings have started, although the client has sent nothing more.
        assert!(time_to_close(&mut socket).await <= 15 * SECOND);
    }
}

/// A sidecar passes such bytes through, so their client could choose its own identity header.
#[tokio::test(start_paused = true)]
async fn connection_that_does_not_start_as_http2_reaches_no_handler() {
    let Documented { opening, head, .. } = documented();
    let (courier, host) = start();

    for start in [&b"\xf0gorums direct stream1\r\n"[..], &opening[1..], &[]] {
        let mut socket = host.connect();
        let bytes = [start, &head, &call(&Parcel::default())].concat();
        send(&mut socket, &bytes).await;
        assert!(time_to_close(&mut socket).await < SECOND);
    }
    assert_eq!(courier.started(), 0);
}

#[tokio::test(start_paused = true)]
async fn server_without_an_offer_does_not_switch() {
    let courier = Courier::default();
    let host = Host::start(Server::new(courier.router()).configure(|server| server));
    let Documented { opening, head, .. } = documented();

    let mut socket = host.connect();
    let bytes = [opening, head, call(&Parcel::default()).into()].concat();
    send(&mut socket, &bytes).await;

    let (_, settings) = read_frame(&mut socket).await;
    assert!(!settings.as_chunks().0.contains(&OFFER));
    time_to_close(&mut socket).await;
    assert_eq!(courier.started(), 0);
}

#[tokio::test(start_paused = true)]
async fn refused_client_loses_its_connection_at_the_handshake_timeout() {
    let refused_by_the_connection = Fields::default();
    let refused_by_the_service = head().with("gorums-client", "malformed");
    let (_, host) = start();

    for head in [refused_by_the_connection, refused_by_the_service] {
        let start = Instant::now();
        let mut socket = greet(host.connect()).await;
        send(&mut socket, &head.bytes()).await;
        assert!(Fields::read(&mut socket).await.get("grpc-status").is_some());

        let keepalive = documented().half_close;
        while socket.write_all(&keepalive).await.is_ok() {
            sleep(100 * MS).await;
        }
        assert!(start.elapsed() < Server::DEFAULT_HANDSHAKE_TIMEOUT + SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn session_that_does_not_read_ends_after_the_keepalive_timeout() {
    let courier = Courier::default();
    let limits = StreamLimits::new().backlog(1, MIB);
    let host = Host::start(Server::new(courier.router()).stream_limits(limits));

    // This client uses no credit, so the full backlog stops the server's reads.
    let mut socket = open(&host).await;
    for _ in 0..4 {
        send(&mut socket, &call(&parcel(Task::Poll, 0))).await;
    }
    sleep(SECOND).await;
    assert_eq!(courier.started(), 1);

    drop(socket);
    let ended = timeout(15 * SECOND, courier.until_ended(1)).await;
    ended.expect("the handler is cancelled");
}
