//! The client's half of the HTTP/2 preface.

use std::sync::Arc;

use gorums_runtime::Server;
use tests::numbered::Request;
use tests::numbered_replica::{Cluster, request};
use tests::on_both;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};

use crate::mock::{client, link, serve};
use crate::{SECOND, connect};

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
            // The reply needs the frame size that h2 announces later. The pause makes the client probe the connection.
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
