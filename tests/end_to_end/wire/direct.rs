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

/// The documented preface, the shortest head of a client, its half-close, and the server's OK.
struct Documented {
    preface: Bytes,
    head: Bytes,
    half_close: Bytes,
    ok: Bytes,
}

fn documented() -> Documented {
    let blocks = documented_bytes("Direct streams").try_into();
    let [preface, head, half_close, ok] = blocks.expect("four blocks");
    Documented {
        preface,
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

/// Sends the preface, and expects the same from the other end, after any HTTP/2 frames.
async fn greet(mut socket: Socket) -> Socket {
    let preface = documented().preface;
    send(&mut socket, &preface).await;

    let mut answer = vec![0; preface.len()];
    loop {
        answer[0] = socket.read_u8().await.expect("a frame or the preface");
        if answer[0] != 0 {
            break;
        }
        // The rest of an HTTP/2 frame: its type, flags, stream id and payload.
        let len = socket.read_u16().await.expect("a length");
        let mut rest = vec![0; 6 + usize::from(len)];
        socket.read_exact(&mut rest).await.expect("a frame");
    }

    socket
        .read_exact(&mut answer[1..])
        .await
        .expect("a preface");
    assert_eq!(answer, preface);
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
        .direct_streams()
        .connector(move |_| {
            let socket = near.lock().expect("no panic").take();
            std::future::ready(Ok(socket.expect("one connection")))
        });
    let manager = builder.connect_lazy().await.expect("valid");
    let node = CourierNode::new(manager.nodes().next().expect("a node"));
    node.post(Parcel::default()).detach();

    let mut socket = greet(far).await;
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
async fn incomplete_preface_or_head_ends_at_the_handshake_timeout() {
    let Documented { preface, head, .. } = documented();
    let opening = [preface, head].concat();
    let (_, host) = start();

    for len in [0, 1, 23, 24, 26, opening.len() - 1] {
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
