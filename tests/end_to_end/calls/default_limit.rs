//! The limit on the wait of a call that has no timeout.

use std::thread;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::CallOptions;
use gorums_runtime::errors::QuorumCallErrorKind;
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS};
use tests::generated::disk::Job;
use tests::numbered::Wish;
use tests::numbered_replica::{self, wish};
use tests::{MS, SECOND, on_both};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

const LIMIT: Duration = Duration::from_secs(30);

/// A job that outlasts the limit.
const LONG: Job = Job {
    disk_ms: 0,
    wait_ms: 100_000,
};

#[tokio::test(start_paused = true)]
async fn every_call_with_one_reply_per_node_ends_at_the_limit() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (_manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = FOREVER;
        let hung = disk.node(IDS[2]).expect("a node");

        let start = Instant::now();
        let each = disk.each(async |node| node.read(EMPTY).await);
        let calls = async {
            tokio::join!(
                disk.read(EMPTY).all().into_future(),
                disk.read(EMPTY).quorum(|_| None::<()>).start(),
                each.all().into_future(),
                disk.read(EMPTY).responses().collect::<Vec<_>>(),
                hung.get(EMPTY).into_future(),
            )
        };
        let ends = timeout(2 * LIMIT, calls).await.expect("the calls end");
        assert_eq!(start.elapsed(), LIMIT);

        let (ending, function, each, mut responses, single) = ends;
        let mut errors = vec![single.expect_err("it hangs")];
        errors.extend(responses.pop().and_then(|(_, reply)| reply.err()));
        for error in [ending.err(), function.err(), each.err()] {
            let error = error.expect("a node hangs");
            assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
            assert!(error.to_string().contains("default_timeout"), "{error}");
            errors.extend_from_slice(error.errors());
        }

        assert_eq!(errors.len(), 5);
        for error in errors {
            assert_eq!(error.code(), Code::DeadlineExceeded);
            assert!(error.may_be_handled());
            assert!(error.to_string().contains("30 s"), "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn limit_reaches_neither_servers_nor_stragglers() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (_manager, disk) = cluster.connect().await;
        cluster.replica(2).delay = 2 * LIMIT;

        disk.read(EMPTY).majority().await.expect("two are fast");
        let each = disk.each(async |node| node.read(EMPTY).await);
        each.majority().await.expect("two are fast");
        let with_rest = disk.read(EMPTY).majority().with_rest().await;
        let (_, _rest) = with_rest.expect("two are fast");

        sleep(2 * LIMIT + SECOND).await;
        let slow = cluster.replica(2);
        let timeouts = slow.requests.iter().map(|(_, timeout)| *timeout);
        assert_eq!(Vec::from_iter(timeouts), [None; 3]);
        assert_eq!(slow.cancelled, 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rest_ends_at_the_limit_and_its_stragglers_continue() {
    on_both(async |transport| {
        for case in 0..3 {
            let cluster = Cluster::start(transport, [2; 3]);
            let (_manager, disk) = cluster.connect().await;
            cluster.replica(2).delay = 3 * LIMIT;

            let each = disk.each(async |node| node.read(EMPTY).await);
            let decided = match case {
                0 => disk.read(EMPTY).majority().with_rest().await,
                1 => each.majority().with_rest().await,
                _ => disk.read(EMPTY).cancel_rest().majority().with_rest().await,
            };
            let (_, rest) = decided.expect("two are fast");

            let start = Instant::now();
            let responses: Vec<_> = rest.collect().await;
            assert_eq!(start.elapsed(), LIMIT, "case {case}");
            let [(_, Err(error))] = &responses[..] else {
                panic!("{responses:?}");
            };
            assert_eq!(error.code(), Code::DeadlineExceeded);
            assert!(error.may_be_handled());

            sleep(3 * LIMIT).await;
            assert_eq!(cluster.replica(2).cancelled, usize::from(case == 2));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn any_timeout_replaces_the_limit() {
    on_both(async |transport| {
        for timeout in [4 * LIMIT, Duration::MAX] {
            let cluster = Cluster::start(transport, [2; 3]);
            let (_manager, disk) = cluster.connect().await;
            let call = disk.read(LONG).with_timeout(timeout);
            call.all().await.expect("the call's timeout");

            let disk = disk.with_options(CallOptions::inherit().with_timeout(timeout));
            let each = disk.each(async |node| node.read(LONG).await);
            each.all().await.expect("the handle's timeout");

            let cluster = cluster.configured(|it| it.default_timeout(timeout));
            let (_manager, disk) = cluster.connect().await;
            disk.read(LONG).all().await.expect("the manager's timeout");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reply_stream_has_no_limit() {
    on_both(async |transport| {
        let cluster = numbered_replica::Cluster::start_on(transport, 1);
        let numbered = cluster.numbered(1).await;

        let mut silent = numbered.watch(wish(1, Wish::Cancelled)).responses();
        assert!(timeout(10 * LIMIT, silent.next()).await.is_err());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn limit_needs_no_timers_on_the_callers_thread() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 1]);
        let (_manager, disk) = cluster.connect().await;
        cluster.replica(0).delay = FOREVER;

        for has_runtime in [false, true] {
            let mut call = disk.read(EMPTY).all().into_future();
            let (send, polled) = oneshot::channel();
            let caller = thread::spawn(move || {
                let timeless = tokio::runtime::Builder::new_current_thread().build();
                let timeless = timeless.expect("a runtime");
                let _entered = has_runtime.then(|| timeless.enter());

                assert!(futures::FutureExt::now_or_never(&mut call).is_none());
                drop(send.send(call));
            });
            caller.join().expect("no panic");

            let call = polled.await.expect("the call");
            let error = timeout(FOREVER - MS, call).await.expect("the call ends");
            let kind = error.expect_err("it hangs").kind();
            assert_eq!(kind, QuorumCallErrorKind::DeadlineExceeded);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn requests_of_detached_calls_outlive_the_limit() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 1]);
        let (manager, disk) = cluster.connect().await;
        let node = disk.node(IDS[0]).expect("a node");

        node.read(LONG).start().detach();
        disk.read(LONG).all().start().detach();
        let each = disk.each(async |node| node.read(LONG).await);
        each.all().start().detach();
        disk.read(LONG).cancel_rest().all().start().detach();

        let start = Instant::now();
        manager.shutdown(10 * LIMIT).await.expect("no loss");
        assert_eq!(start.elapsed().as_secs(), 100);
        assert_eq!(cluster.take_request_counts(), [4]);

        // Only the call with `cancel_rest` was cancelled.
        sleep(SECOND).await;
        assert_eq!(cluster.replica(0).cancelled, 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn limit_counts_from_the_start_of_each_call_of_a_task() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 1]);
        let (_manager, disk) = cluster.connect().await;

        // Each call takes over the timer of the one before.
        for pause in [0, 10, 29, 31, 100] {
            disk.read(EMPTY).all().await.expect("it is fast");
            sleep(pause * SECOND).await;

            let start = Instant::now();
            disk.read(LONG).all().await.expect_err("it is slow");
            assert_eq!(start.elapsed(), LIMIT, "after {pause} s");
        }
    })
    .await;
}
