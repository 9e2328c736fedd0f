//! Clients that write HTTP/2 by hand, and do what h2 never does.

use gorums_runtime::Server;
use gorums_runtime::testing::{Link, Socket};
use prost::Message;
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::Task;
use tests::{SECOND, soon};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep};
use tonic::codegen::http;

use crate::http2::{
    ACK, CONTINUATION, DATA, END_HEADERS, END_STREAM, HEADERS, PADDED, PREFACE, SETTINGS,
    WINDOW_UPDATE, frame, read_frame,
};

fn padded(payload: &[u8]) -> Vec<u8> {
    [&[20], payload, &[0; 20]].concat()
}

/// Returns the HPACK block of a call to `method`.
fn header_block(method: &str) -> Vec<u8> {
    let path = format!("/courier.Courier/{method}");
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", &path),
        ("gorums-h2-stream", "1"),
    ];
    let literal = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let fields = fields.map(|(name, value)| [vec![0], literal(name), literal(value)].concat());
    fields.concat()
}

async fn connect(host: &Host) -> Socket {
    let mut socket = host.connect();
    let opening = [
        PREFACE.to_vec(),
        frame(SETTINGS, 0, 0, &[]),
        frame(SETTINGS, ACK, 0, &[]),
    ];
    socket
        .write_all(&opening.concat())
        .await
        .expect("it is open");
    sleep(SECOND).await;
    socket
}

#[tokio::test(start_paused = true)]
async fn requests_arrive_however_their_frames_are_padded_and_split() {
    const CALLS: usize = 8;
    for seed in 0..50 {
        let (mut rng, courier) = (fastrand::Rng::with_seed(seed), Courier::default());
        let link = Link::new().with_random_splits(seed);
        let host = Host::behind(link, Server::new(courier.router()));
        let mut socket = connect(&host).await;
        for stream in (1..).step_by(2).take(CALLS) {
            let block = header_block("Call");
            let (first, second) = block.split_at(rng.usize(..block.len()));
            let headers = match rng.u8(..3) {
                0 => frame(HEADERS, END_HEADERS, stream, &block),
                1 => frame(HEADERS, END_HEADERS | PADDED, stream, &padded(&block)),
                _ => [
                    frame(HEADERS, 0, stream, first),
                    frame(CONTINUATION, END_HEADERS, stream, second),
                ]
                .concat(),
            };
            let message = parcel(Task::Answer, rng.usize(..4000)).encode_to_vec();
            let message = [&[0], &(message.len() as u32).to_be_bytes()[..], &message].concat();
            let (first, second) = message.split_at(rng.usize(..message.len()));
            let data = [
                frame(DATA, PADDED, stream, &padded(first)),
                frame(DATA, END_STREAM, stream, second),
            ];
            let bytes = [headers, data.concat()].concat();
            socket.write_all(&bytes).await.expect("it is open");
        }
        courier.until_ended(CALLS).await;
    }
}

#[tokio::test(start_paused = true)]
async fn padding_is_returned_to_the_window() {
    const FRAMES: usize = 10_000;
    let courier = Courier::default();
    courier.gate.open();
    let server = Server::new(courier.router()).window_size(64 * 1024);
    let host = Host::behind(Link::new().with_random_splits(1), server);
    let (mut input, mut output) = tokio::io::split(connect(&host).await);
    let headers = frame(HEADERS, END_HEADERS, 1, &header_block("Upload"));
    output.write_all(&headers).await.expect("it is open");
    let mut window = 64 * 1024;
    for index in 0..FRAMES {
        // h2 tolerates only a few frames that have nothing but padding.
        let payload = padded(if index % 200 == 0 { &[] } else { &[0; 5] });
        while window < payload.len() {
            let (header, body) = soon("an update", read_frame(&mut input))
                .await
                .expect("it is open");
            if (header[3], header[8]) == (WINDOW_UPDATE, 1) {
                window += u32::from_be_bytes(body.try_into().expect("one word")) as usize;
            }
            assert!(window <= 64 * 1024);
        }
        window -= payload.len();
        let data = frame(DATA, PADDED, 1, &payload);
        output.write_all(&data).await.expect("it is open");
    }
}

#[tokio::test(start_paused = true)]
async fn reader_keeps_a_window_in_a_throttle_after_a_frame_of_padding() {
    let courier = Courier::default();
    courier.gate.open();
    let host = Host::start(Server::new(courier.router()).memory_budget(MIB));
    let mut socket = connect(&host).await;
    // These are 2000 empty messages.
    for bytes in [
        frame(HEADERS, END_HEADERS, 1, &header_block("Upload")),
        frame(DATA, 0, 1, &[0; 10_000]),
        frame(DATA, PADDED, 1, &padded(&[])),
        // The memory for this call's message throttles the connection.
        frame(HEADERS, END_HEADERS, 3, &header_block("Call")),
        frame(DATA, 0, 3, &[0, 0, 16, 0, 0]),
        frame(SETTINGS, ACK, 0, &[]),
    ] {
        socket.write_all(&bytes).await.expect("it is open");
        sleep(SECOND).await;
    }
    while soon("an update", read_frame(&mut socket))
        .await
        .expect("it is open")
        .0[3..]
        != [WINDOW_UPDATE, 0, 0, 0, 0, 1]
    {}
}

#[tokio::test(start_paused = true)]
async fn client_that_ignores_flow_control_loses_its_connection() {
    for acknowledges in [false, true] {
        let host = Host::start(Server::new(Courier::default().router()).memory_budget(16 * MIB));
        let (mut input, mut output) = tokio::io::split(connect(&host).await);
        let headers = frame(HEADERS, END_HEADERS, 1, &header_block("Upload"));
        output.write_all(&headers).await.expect("it is open");
        let (acks, mut owed) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Ok((header, payload)) = read_frame(&mut input).await {
                // The server's first SETTINGS frame has several parameters.
                if acknowledges && header[3] == SETTINGS && payload.len() == 6 {
                    acks.send(frame(SETTINGS, ACK, 0, &[])).ok()?;
                }
            }
            Some(())
        });
        let (data, mut sent) = (frame(DATA, 0, 1, &[0; 16 * 1024]), 0);
        while output
            .write_all(owed.try_recv().as_ref().unwrap_or(&data))
            .await
            .is_ok()
        {
            sent += data.len();
            assert!(sent < 24 * MIB, "the server takes it all");
            sleep(SECOND / 1000).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn http1_passes_unchanged() {
    let server = Server::new(Courier::default().router()).configure(|it| it.accept_http1(true));
    let host = Host::start(server);
    let (mut socket, mut response) = (host.connect(), String::new());
    let request = b"GET / HTTP/1.1\r\nhost: server\r\nconnection: close\r\n\r\n";
    socket.write_all(request).await.expect("it is open");
    soon("the response", socket.read_to_string(&mut response))
        .await
        .expect("it is text");
    assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
}

#[tokio::test(start_paused = true)]
async fn waiting_requests_fail_if_the_admitted_ones_stop_arriving() {
    let host = Host::start(Server::new(Courier::default().router()).memory_budget(16 * MIB));
    let mut socket = connect(&host).await;
    for stream in (1..60).step_by(2) {
        let headers = frame(HEADERS, END_HEADERS, stream, &header_block("Call"));
        let prefix = frame(DATA, 0, stream, &[0, 0, 16, 0, 0]);
        socket
            .write_all(&[headers, prefix].concat())
            .await
            .expect("it is open");
    }
    let (start, mut header) = (Instant::now(), [0; 9]);
    while header[3] != HEADERS {
        (header, _) = soon("a response", read_frame(&mut socket))
            .await
            .expect("it is open");
    }
    assert_eq!(start.elapsed().as_secs(), 5);
    assert!(header[8] > 20, "the first requests were admitted");
}

#[tokio::test(start_paused = true)]
async fn configured_header_limit_is_exact() {
    const MAX_BYTES: usize = 8192;
    let server = Server::new(Courier::default().router());
    let host = Host::start(server.configure(|it| it.http2_max_header_list_size(MAX_BYTES as u32)));
    let (mut client, connection) = h2::client::handshake(host.connect()).await.expect("HTTP/2");
    tokio::spawn(connection);
    // Each of the five headers counts 32 bytes more.
    let others = 5 * 32 + ":methodPOST:schemehttp:authoritya:path/a/ba".len();
    for (bytes, status) in [(MAX_BYTES - 1, 200), (MAX_BYTES + 1, 431)] {
        let head = http::Request::post("http://a/a/b").header("a", "x".repeat(bytes - others));
        let sent = client.send_request(head.body(()).expect("valid"), true);
        let response = sent.expect("a stream").0.await.expect("a response");
        assert_eq!(response.status(), status, "{bytes} bytes");
    }
}
