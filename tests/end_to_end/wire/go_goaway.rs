//! The client's response to the GOAWAY of a newer Go server, which is a mock here.

use std::slice;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use gorums_runtime::{Manager, System};
use tests::golden::proto::WriteRequest;
use tests::golden::proto::storage_gorums::{StorageConfiguration, StorageReplicaServer};
use tests::{sample, soon};
use tokio::time::{sleep, timeout};

use crate::wire::go_server::GoServer;
use crate::wire::key;
use crate::wire::message::request;
use crate::wire::replica::Replica;

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

async fn connect(servers: &[GoServer]) -> (Manager, StorageConfiguration) {
    let manager = GoServer::manager(servers).connect().await.unwrap();
    let storage = StorageConfiguration::new(manager.configuration());
    (manager, storage)
}

fn write(key: impl ToString, bytes: usize) -> WriteRequest {
    WriteRequest {
        key: key.to_string(),
        value: "x".repeat(bytes),
        time: None,
    }
}

/// Returns a server that has sent GOAWAY, and needs 3 s more for its backlog of one-way messages.
async fn draining_server() -> (GoServer, Manager, StorageConfiguration) {
    let server = GoServer::new(MILLISECOND, SECOND);
    let (manager, storage) = connect(slice::from_ref(&server)).await;
    for number in 0..4 {
        storage.write_multicast(write(number, 0)).await.unwrap();
    }

    sleep(SECOND / 2).await;
    server.send_goaway();
    sleep(SECOND / 2).await;
    (server, manager, storage)
}

#[tokio::test(start_paused = true)]
async fn requests_are_handled_once_and_in_order_across_goaways() {
    for seed in sample(0..30, 5) {
        let mut rng = fastrand::Rng::with_seed(seed);
        let server = GoServer::new(MILLISECOND * rng.u32(0..40), MILLISECOND * rng.u32(0..60));
        let (manager, storage) = connect(slice::from_ref(&server)).await;

        let mut calls = Vec::new();
        let keys: Vec<String> = (0..80).map(|number| number.to_string()).collect();
        for name in &keys {
            let bytes = if rng.u32(..40) == 0 { 1 << 20 } else { 16 };
            if rng.bool() {
                calls.push(storage.write_qc(write(name, bytes)).all().start());
            } else {
                storage.write_multicast(write(name, bytes)).detach();
            }

            sleep(MILLISECOND * rng.u32(0..50)).await;
            if rng.u32(..15) == 0 {
                server.send_goaway();
            }
        }

        for result in join_all(calls).await {
            assert!(result.is_ok(), "seed {seed}: {result:?}");
        }
        sleep(10 * SECOND).await;
        let stopped = timeout(SECOND, server.stop_gracefully()).await;
        assert!(stopped.is_ok(), "seed {seed}");
        assert_eq!(server.state().handled, keys, "seed {seed}");
        assert_eq!(server.state().unexpected, [], "seed {seed}");
        manager.shutdown(SECOND).await.expect("no lost messages");
    }
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_under_load_fails_no_majority_call() {
    let servers = [1, 5, 20].map(|delay| GoServer::new(delay * MILLISECOND, MILLISECOND));
    let (_manager, storage) = connect(&servers).await;

    let load = join_all((0..4).map(|caller| {
        let storage = &storage;
        async move {
            loop {
                storage
                    .write_qc(write(caller, 16))
                    .majority()
                    .await
                    .unwrap();
            }
        }
    }));
    let restarts = async {
        for server in &servers {
            sleep(2 * SECOND).await;
            timeout(SECOND, server.stop_gracefully()).await.unwrap();
            sleep(SECOND / 2).await;
            server.restart();
        }
    };

    tokio::select! {
        _ = load => unreachable!("the load does not end"),
        () = restarts => {}
    }
}

#[tokio::test(start_paused = true)]
async fn stop_finishes_sent_calls_and_later_ones_fail_unsent() {
    let server = GoServer::new(MILLISECOND, SECOND);
    let (_manager, storage) = connect(slice::from_ref(&server)).await;
    let sent = storage.read_qc(key("sent")).all().start();
    sleep(SECOND / 4).await;

    let later = async {
        sleep(SECOND / 4).await;
        storage.read_qc(key("later")).all().await
    };
    let ((), later) = tokio::join!(soon("the stop", server.stop_gracefully()), later);

    sent.await.unwrap();
    assert!(!later.unwrap_err().may_be_handled());
    assert_eq!(server.state().handled, ["sent"]);
}

#[tokio::test(start_paused = true)]
async fn decided_reply_streams_do_not_delay_the_stop() {
    let server = GoServer::new(MILLISECOND, SECOND);
    let (_manager, storage) = connect(slice::from_ref(&server)).await;
    // Unlike an ending, a correctable leaves its reply streams open.
    let watch = |name| {
        let call = storage.read_correctable(key(name));
        call.correctable(|_| Some(gorums_runtime::Correction::last((), 1)))
    };
    watch("before").done().await.unwrap();
    let during = watch("during");
    sleep(SECOND / 2).await;

    timeout(SECOND, server.stop_gracefully()).await.unwrap();

    during.done().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn watch_keeps_its_stream_until_it_is_dropped() {
    let server = GoServer::new(MILLISECOND, MILLISECOND);
    let (_manager, storage) = connect(slice::from_ref(&server)).await;
    let mut watch = storage.read_correctable(key("watch")).responses();
    watch.next().await.unwrap().1.unwrap();

    server.send_goaway();
    sleep(SECOND).await;
    let read = storage.read_qc(key("read")).all().into_future();
    soon("a call beside the watch", read).await.unwrap();
    server.send(&request(1, "ReadCorrectable"));
    watch.next().await.unwrap().1.unwrap();
    assert_eq!(server.open_connections(), 2);

    drop(watch);
    sleep(SECOND).await;
    assert_eq!(server.open_connections(), 1);
    assert_eq!(server.state().unexpected, []);
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_the_one_way_messages_of_both_streams() {
    let (server, manager, storage) = draining_server().await;
    storage.write_multicast(write(4, 0)).detach();

    manager.shutdown(10 * SECOND).await.unwrap();

    assert_eq!(server.state().handled, ["0", "1", "2", "3", "4"]);
}

#[tokio::test(start_paused = true)]
async fn waiting_call_is_sent_when_the_draining_stream_breaks() {
    let (server, manager, storage) = draining_server().await;
    let read = storage.read_qc(key("read")).all().start();

    server.break_connections();

    soon("the reply", read).await.unwrap();
    assert_eq!(manager.shutdown(SECOND).await.unwrap_err().one_way(), 4);
}

#[tokio::test(start_paused = true)]
async fn waiting_call_fails_when_the_manager_closes() {
    let (_server, manager, storage) = draining_server().await;
    let read = storage.read_qc(key("read")).all().start();

    manager.close();

    timeout(SECOND, read).await.unwrap().unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn shutdown_does_not_count_the_barrier_as_a_call() {
    let (_server, manager, _storage) = draining_server().await;

    let error = manager.shutdown(SECOND).await.unwrap_err();

    assert_eq!(error.calls(), 0);
    assert_eq!(error.one_way(), 4);
}

/// Go drops its replies to a member under overload, so a barrier could wait forever.
#[tokio::test(start_paused = true)]
async fn member_keeps_its_only_stream() {
    let server = GoServer::new(MILLISECOND, MILLISECOND);
    let (replica, _events) = Replica::new();
    let members = [(1, "127.0.0.1:1"), (2, "127.0.0.1:2")];
    let system = System::builder(2, members)
        .listen("127.0.0.1:0")
        .manager(|_| GoServer::connector(slice::from_ref(&server)));
    let system = system.bind().await.unwrap();
    let _running = system.serve(StorageReplicaServer::new(replica)).unwrap();

    assert_keeps_its_stream(&server).await;
}

/// Go would count a second stream as a second client, and call both.
#[tokio::test(start_paused = true)]
async fn serving_client_without_an_id_keeps_its_only_stream() {
    let server = GoServer::new(MILLISECOND, MILLISECOND);
    let (replica, _events) = Replica::new();
    let builder = GoServer::manager(slice::from_ref(&server));
    let builder = builder.serve(StorageReplicaServer::new(replica));
    let _manager = builder.connect().await.unwrap();

    assert_keeps_its_stream(&server).await;
}

/// Checks that the client still answers reverse calls on its first stream after a GOAWAY.
async fn assert_keeps_its_stream(server: &GoServer) {
    sleep(SECOND).await;

    server.send_goaway();
    for number in 1..=10 {
        server.send(&request(1 << 63 | number, "ReadQC"));
        sleep(SECOND / 2).await;
        assert_eq!(server.open_connections(), 1);
    }

    assert_eq!(server.state().reverse_replies.len(), 10);
}
