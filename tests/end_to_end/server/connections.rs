//! The server's handshake timeout, keepalive and connection limit.

use std::io;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::{Manager, Server};
use tests::authority::Authority;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::soon;
use tests::spec::Count;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::UnboundedReceiverStream;

/// The HTTP/2 client preface, followed by an empty SETTINGS frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// An in-memory server with handles to connect to it and shut it down.
struct InMemory {
    connect: mpsc::UnboundedSender<DuplexStream>,
    stop: tokio::sync::oneshot::Sender<()>,
    serving: tokio::task::JoinHandle<()>,
}

impl InMemory {
    fn serve(server: Server) -> Self {
        let (connect, connections) = mpsc::unbounded_channel();
        let incoming = UnboundedReceiverStream::new(connections).map(Ok::<_, io::Error>);
        let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
        let serving = tokio::spawn(async move {
            let served = server.serve_connections(incoming, async { drop(stopped.await) });
            served.await.expect("it serves");
        });
        Self {
            connect,
            stop,
            serving,
        }
    }

    fn connect(&self) -> DuplexStream {
        let (client, server) = tokio::io::duplex(64 * 1024);
        self.connect.send(server).expect("it accepts");
        client
    }
}

/// Reads until the connection closes and returns the elapsed time.
async fn closed(connection: &mut (impl AsyncReadExt + Unpin)) -> Duration {
    let before = Instant::now();
    // Either EOF or a reset is fine.
    let _ = connection.read_to_end(&mut Vec::new()).await;
    before.elapsed()
}

fn about(seconds: f64, took: Duration) {
    let took = took.as_secs_f64();
    assert!((seconds..seconds + 0.5).contains(&took), "{took} s");
}

#[tokio::test(start_paused = true)]
async fn http2_handshake_times_out() {
    let cluster = Cluster::start(0);
    let server = InMemory::serve(Server::new(cluster.router(1)));
    let mut silent = server.connect();
    about(10.0, closed(&mut silent).await);
    let mut half = server.connect();
    half.write_all(&PREFACE[..20]).await.expect("it is taken");
    about(10.0, closed(&mut half).await);

    let timeout = Duration::from_secs(3);
    let server = InMemory::serve(Server::new(cluster.router(1)).handshake_timeout(timeout));
    about(3.0, closed(&mut server.connect()).await);
}

#[tokio::test(start_paused = true)]
async fn tls_handshake_times_out() {
    let credentials = Authority::new().presenting(&["replica"]).build();
    let cluster = Cluster::start(0);
    let server = Server::new(cluster.router(1))
        .tls(credentials.expect("valid"))
        .expect("valid");
    let server = InMemory::serve(server);
    let mut silent = server.connect();
    about(10.0, closed(&mut silent).await);
    // The start of a 512-byte ClientHello.
    let mut half = server.connect();
    let client_hello = [&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3][..], &[7; 100]].concat();
    half.write_all(&client_hello).await.expect("it is taken");
    about(10.0, closed(&mut half).await);
}

#[tokio::test(start_paused = true)]
async fn silent_client_does_not_delay_shutdown() {
    let cluster = Cluster::start(0);
    let server = Server::new(cluster.router(1))
        .handshake_timeout(Duration::from_secs(600))
        .grace(Duration::from_secs(600));
    let server = InMemory::serve(server);
    let _silent = server.connect();
    tests::settle().await;
    let before = Instant::now();
    server.stop.send(()).expect("it serves");
    server.serving.await.expect("no panic");
    about(0.0, before.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_answer_pings_is_disconnected() {
    let second = Duration::from_secs(1);
    let cluster = Cluster::start(0);
    let new = || Server::new(cluster.router(1));
    for (server, seconds) in [
        (new(), 10.0 + 5.0),
        (new().keep_alive(2 * second, second), 2.0 + 1.0),
    ] {
        let server = InMemory::serve(server);
        let mut connection = server.connect();
        connection.write_all(PREFACE).await.expect("it is taken");
        about(seconds, closed(&mut connection).await);
    }
    let server = InMemory::serve(new().without_keep_alive());
    let mut connection = server.connect();
    connection.write_all(PREFACE).await.expect("it is taken");
    let waited = tokio::time::timeout(600 * second, closed(&mut connection)).await;
    waited.expect_err("nobody notices");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_nothing_is_disconnected() {
    let cluster = Cluster::start(0);
    let server = InMemory::serve(Server::new(cluster.router(1)));
    let mut connection = server.connect();
    connection.write_all(PREFACE).await.expect("it is taken");
    // The ping acknowledgements fill the connection, so the server can send neither a ping nor
    // GOAWAY.
    let ping = b"\0\0\x08\x06\0\0\0\0\0\0\0\0\0\0\0\0\0";
    let until_closed = async { while connection.write_all(ping).await.is_ok() {} };
    let waited = tokio::time::timeout(Duration::from_secs(60), until_closed).await;
    waited.expect("the server has closed the connection");
}

#[tokio::test(start_paused = true)]
async fn end_of_incoming_connections_shuts_down_within_the_grace_period() {
    let cluster = Cluster::start(0);
    let server = Server::new(cluster.router(1)).without_keep_alive();
    let server = InMemory::serve(server.grace(Duration::from_secs(3)));
    let mut connection = server.connect();
    connection.write_all(PREFACE).await.expect("it is taken");
    tests::settle().await;
    drop(server.connect);
    let before = Instant::now();
    let waited = tokio::time::timeout(Duration::from_secs(600), server.serving).await;
    waited.expect("it ends").expect("no panic");
    about(3.0, before.elapsed());
}

#[tokio::test]
async fn connections_beyond_the_limit_are_closed_until_others_have_ended() {
    let cluster = Cluster::start(0);
    let server = Server::new(cluster.router(1))
        .max_connections(2)
        .bind("127.0.0.1:0")
        .await
        .expect("a free port")
        .start();
    let connect = async || {
        let connection = TcpStream::connect(server.address()).await;
        connection.expect("it listens")
    };
    let (mut first, mut second) = (connect().await, connect().await);
    for connection in [&mut first, &mut second] {
        connection.write_all(PREFACE).await.expect("it is taken");
        connection.read_u8().await.expect("it is served");
    }
    closed(&mut connect().await).await;
    drop(first);
    // The server accepts connections again once it notices the closed one.
    let manager = Manager::builder().address(server.address().to_string());
    let numbered = tests::numbered_replica::connect(manager, Count(1)).await;
    let answered = async {
        let numbered: &NumberedConfiguration<Count> = &numbered;
        let node = numbered.nodes().next().expect("a node");
        while node.call(request(1)).await.is_err() {}
    };
    soon("capacity for another connection", answered).await;
}
