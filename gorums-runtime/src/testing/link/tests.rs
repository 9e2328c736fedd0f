use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::Link;
use super::socket::Socket;

const MS: Duration = Duration::from_millis(1);

/// Sends `data` and closes the socket. Returns the time until the receiver has read all of it.
async fn transfer((mut sender, mut receiver): (Socket, Socket), data: &[u8]) -> Duration {
    let start = Instant::now();
    let mut received = Vec::new();
    let send = async move { sender.write_all(data).await };
    tokio::try_join!(send, receiver.read_to_end(&mut received)).unwrap();
    assert!(received == data);
    start.elapsed()
}

fn assert_reset<T: std::fmt::Debug>(result: io::Result<T>) {
    assert_eq!(result.unwrap_err().kind(), ErrorKind::ConnectionReset);
}

#[tokio::test(start_paused = true)]
async fn bytes_arrive_intact_on_any_link() {
    for seed in 0..50 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut data = vec![0; rng.usize(..50_000)];
        rng.fill(&mut data);

        let link = Link::new()
            .with_rate(1 << rng.u32(16..64))
            .with_delay(rng.u32(..20) * MS)
            .with_buffer(1 << rng.u32(6..20))
            .with_random_splits(seed);
        transfer(link.connect(), &data).await;
    }
}

#[tokio::test(start_paused = true)]
async fn connections_share_the_rate_of_their_direction() {
    for rate in [1_000_000, 100_000_000] {
        let link = Link::new().with_rate(rate).with_delay(50 * MS);
        let half_second = vec![0; rate as usize / 16];
        let (first, second, opposite) = tokio::join!(
            transfer(link.connect(), &half_second),
            transfer(link.connect(), &half_second),
            transfer(link.reversed().connect(), &half_second),
        );

        for (time, expected) in [(first, 1050), (second, 1050), (opposite, 550)] {
            assert!(time.abs_diff(expected * MS) < 15 * MS, "{time:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn full_buffers_block_the_writer() {
    let (mut client, mut server) = Link::new().with_buffer(100).connect();
    client.write_all(&[0; 200]).await.unwrap();
    assert!(timeout(MS, client.write_u8(0)).await.is_err());

    server.read_u8().await.unwrap();
    client.write_u8(0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn unread_data_turns_a_close_into_a_reset() {
    // The client's byte arrives either after or before the close.
    for close_after in [MS, 20 * MS] {
        let link = Link::new().with_rate(1_000_000).with_delay(5 * MS);
        let (mut client, mut server) = link.connect();
        client.write_u8(0).await.unwrap();
        server.write_all(&[0; 50_000]).await.unwrap();
        sleep(close_after).await;
        drop(server);

        let mut received = Vec::new();
        assert_reset(client.read_to_end(&mut received).await);
        assert!((1..50_000).contains(&received.len()));
        assert_reset(client.write_u8(0).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_socket_still_reads_after_shutdown() {
    let (mut client, mut server) = Link::new().connect();
    client.shutdown().await.unwrap();
    assert_eq!(server.read(&mut [0]).await.unwrap(), 0);
    transfer((server, client), b"reply").await;
}

#[tokio::test(start_paused = true)]
async fn a_pause_holds_one_direction() {
    let link = Link::new();
    let (mut client, mut server) = link.connect();

    link.set_paused(true);
    client.write_u8(1).await.unwrap();
    server.write_u8(2).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), 2);
    assert!(timeout(1000 * MS, server.read_u8()).await.is_err());

    link.set_paused(false);
    assert_eq!(server.read_u8().await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_reset_fails_both_ends_and_loses_bytes_in_flight() {
    let link = Link::new().with_delay(5 * MS);
    let (mut client, mut server) = link.connect();
    client.write_u8(1).await.unwrap();
    sleep(MS).await;

    link.reset();
    sleep(10 * MS).await;
    assert_reset(server.read_u8().await);
    assert_reset(client.read_u8().await);
}
