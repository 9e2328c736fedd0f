//! The client's half of the HTTP/2 preface.

use std::io;
use std::iter::from_fn;
use std::sync::Arc;

use gorums_runtime::Server;
use gorums_runtime::testing::Socket;
use tests::numbered::Request;
use tests::numbered_replica::{Cluster, request};
use tests::{SECOND, on_both};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional, split};
use tokio::sync::mpsc;

use crate::proxies::connect;
use crate::proxies::mock::{client, link, serve};

#[tokio::test(start_paused = true)]
async fn client_sends_its_settings_before_it_has_heard_from_the_server() {
    on_both(async |transport| {
        for seed in 0..10 {
            let accept = Arc::new(serve(Server::new(Cluster::start(0).router(1))));
            // This relay dials the server only once it has the magic bytes and a frame header.
            let builder = client(link().with_random_splits(seed), move |mut socket| {
                let accept = Arc::clone(&accept);
                tokio::spawn(async move {
                    let mut preface = [0; 24 + 9];
                    socket.read_exact(&mut preface).await?;
                    let (mut near, far) = link().connect();
                    accept(far);
                    near.write_all(&preface).await?;
                    copy_bidirectional(&mut socket, &mut near).await
                });
            });
            let (_manager, node) = connect(builder.transport(transport)).await;
            // The reply needs the frame size that h2 announces. The pause makes the client probe
            // the connection.
            for _ in 0..2 {
                let size = 200_000;
                let reply = node.call(Request { size, ..request(1) }).await;
                assert_eq!(reply.expect("a reply").padding.len(), size as usize);
                tokio::time::sleep(60 * SECOND).await;
            }
        }
    })
    .await;
}

/// Relays a connection, and drops every SETTINGS acknowledgement after the server's first. Go's
/// net/http may answer several SETTINGS frames with one.
async fn acknowledge_once(client: Socket, server: Socket) -> io::Result<()> {
    const SETTINGS_ACK: [u8; 9] = [0, 0, 0, 4, 1, 0, 0, 0, 0];
    let (mut from_client, mut to_client) = split(client);
    let (mut from_server, mut to_server) = split(server);
    tokio::spawn(async move { copy(&mut from_client, &mut to_server).await });
    let mut has_acknowledged = false;
    loop {
        let mut header = [0; 9];
        from_server.read_exact(&mut header).await?;
        let mut payload =
            vec![0; u32::from_be_bytes([0, header[0], header[1], header[2]]) as usize];
        from_server.read_exact(&mut payload).await?;
        if header != SETTINGS_ACK || !std::mem::replace(&mut has_acknowledged, true) {
            to_client
                .write_all(&[&header[..], &payload].concat())
                .await?;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_acknowledgement_applies_the_clients_settings() {
    on_both(async |transport| {
        for window in [None, Some(100_000), Some(30 << 20)] {
            // With its relay, this server stands for Go's.
            let accept = serve(Server::new(Cluster::start(0).router(1)).without_direct_streams());
            let mut builder = client(link(), move |socket| {
                let (near, far) = link().connect();
                accept(far);
                tokio::spawn(acknowledge_once(socket, near));
            });
            if window.is_some() {
                builder = builder.endpoint(move |_, it| it.initial_stream_window_size(window));
            }
            let (_manager, node) = connect(builder.transport(transport)).await;
            let large = Request {
                size: 3 << 20,
                ..request(1)
            };
            node.call(large).await.expect("a reply");
            node.client().call(large).await.expect("a reply");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn server_recognises_an_unproxied_client_however_reads_are_split() {
    for seed in 0..10 {
        let server = Server::new(Cluster::start(0).router(1))
            .configure(|server| server.max_connection_age(SECOND));
        let (accept, (record, mut recorded)) = (serve(server), mpsc::unbounded_channel());
        let builder = client(link(), move |socket| {
            let (near, far) = link().with_random_splits(seed).connect();
            accept(far);
            let (mut from_client, mut to_client) = split(socket);
            let ((mut from_server, mut to_server), record) = (split(near), record.clone());
            tokio::spawn(async move { copy(&mut from_client, &mut to_server).await });
            tokio::spawn(async move {
                while let Ok(byte) = from_server.read_u8().await {
                    record.send(byte).ok()?;
                    to_client.write_u8(byte).await.ok()?;
                }
                Some(())
            });
        });
        let (_manager, node) = connect(builder).await;
        node.call(request(1)).await.expect("a reply");
        tokio::time::sleep(SECOND * 3 / 2).await;
        let received: Vec<u8> = from_fn(|| recorded.try_recv().ok()).collect();
        assert!(!String::from_utf8_lossy(&received).contains("gorums-goaway"));
    }
}
