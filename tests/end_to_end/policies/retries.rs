//! Per-node retries within one call.

use futures::StreamExt;
use gorums_runtime::codegen::Caller;
use gorums_runtime::{AggregateCall, Backoff, CallOptions, Retry};
use tests::disk_replica::{Cluster, EMPTY, IDS, TIMEOUT};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::generated::disk::disk_gorums::methods::Read;
use tests::network::Network;
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

fn retry(attempts: u32) -> Retry {
    Retry::attempts(attempts).with_backoff(Backoff::new(40 * MS, SECOND))
}

#[tokio::test(start_paused = true)]
async fn each_node_is_retried_with_its_own_request_and_the_remaining_timeout() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let caller = Caller::new(cluster.client().await.configuration(), ());
        for index in 0..3 {
            cluster.replica(index).failures = vec![Code::Unavailable; index];
        }
        let call = AggregateCall::<Read>::per_node(&caller, EMPTY, |_, node| {
            Some(Job {
                wait_ms: node.get(),
                ..EMPTY
            })
        });
        let deadline = Instant::now() + TIMEOUT;
        let call = call.with_timeout(TIMEOUT).with_retry(retry(3));
        let replies = call.all().await.expect("three attempts suffice");
        assert!(replies.iter().all(|(node, job)| job.wait_ms == node.get()));
        let requests = cluster.replica(2).requests.clone();
        assert_eq!(cluster.take_request_counts(), [1, 2, 3]);
        assert!(requests[1].0 - requests[0].0 >= 20 * MS);
        assert!(requests[2].0 - requests[1].0 >= 40 * MS);
        for (at, remaining) in requests {
            assert!(at + remaining.expect("a deadline") <= deadline + 2 * MS);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn retries_respect_attempts_codes_and_the_deadline() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let node = disk.node(IDS[0]).expect("a node");
        let job = Job {
            wait_ms: 1,
            ..EMPTY
        };
        let slow = Backoff::new(2 * SECOND, 2 * SECOND);
        for (policy, code, attempts) in [
            (retry(9), Code::Unavailable, 3),
            (retry(2), Code::Unavailable, 2),
            (retry(0), Code::Unavailable, 1),
            (retry(9), Code::Aborted, 1),
            (retry(9).on([Code::Aborted]), Code::Aborted, 3),
            (retry(9).with_backoff(slow), Code::Unavailable, 1),
        ] {
            let expected = if attempts == 3 { Ok(job) } else { Err(code) };
            cluster.replica(0).failures = vec![code; 2];
            let result = node.get(job).with_retry(policy).await;
            assert_eq!(result.map_err(|error| error.code()), expected);
            assert_eq!(cluster.take_request_counts()[0], attempts);

            cluster.replica(0).failures = vec![code; 2];
            let result = disk.read(job).with_retry(policy).all().await;
            let result = result.map(|mut replies| replies.take(IDS[0]).expect("a reply"));
            assert_eq!(result.map_err(|error| error.errors()[0].code()), expected);
            assert_eq!(cluster.take_request_counts()[0], attempts);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn non_idempotent_methods_are_not_retried() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let options = CallOptions::replace().with_retry(retry(3));
        let disk = cluster.client().await.with_options(options);
        cluster.replica(0).failures = vec![Code::Unavailable; 2];
        disk.write(EMPTY).all().await.expect_err("not retried");
        disk.read(EMPTY).all().await.expect("retried");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn retries_end_with_the_call_unless_the_rest_is_read() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 4]);
        let disk = cluster.client().await;
        let read = || {
            cluster.replica(0).failures = vec![Code::Unavailable];
            disk.read(EMPTY).with_retry(retry(3))
        };
        read().majority().await.expect("a majority");
        sleep(TIMEOUT).await;
        assert_eq!(cluster.take_request_counts(), [1; 3]);

        let (_, mut rest) = read().majority().with_rest().await.expect("a majority");
        assert!(matches!(rest.next().await, Some((_, Ok(_)))));
        assert_eq!(cluster.take_request_counts(), [2, 1, 1]);

        cluster.replica(0).delay = 200 * MS;
        timeout(100 * MS, read().all()).await.expect_err("dropped");
        sleep(TIMEOUT).await;
        assert_eq!(cluster.replica(0).cancelled, 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn may_be_handled_covers_all_attempts() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let node = disk.node(IDS[0]).expect("a node");
        cluster.replica(0).failures = vec![Code::Unavailable; 2];
        // Only the first attempts of the first round reach the replica.
        for may_be_handled in [true, false] {
            let single = node.get(EMPTY).with_retry(retry(3)).start();
            let all = disk.read(EMPTY).with_retry(retry(3)).all().start();
            sleep(10 * MS).await;
            cluster.kill(0);
            let error = single.await.expect_err("dead");
            assert_eq!(error.may_be_handled(), may_be_handled, "{error}");
            let error = all.await.expect_err("dead");
            assert_eq!(error.errors()[0].may_be_handled(), may_be_handled);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn closing_the_manager_ends_the_back_off() {
    on_both(async |transport| {
        // The only node is down.
        let builder = Network::new(transport).manager(1);
        let manager = builder.connect_lazy().await.expect("a manager");
        let slow = retry(2).with_backoff(Backoff::new(60 * SECOND, 60 * SECOND));
        let disk = DiskConfiguration::new(manager.configuration())
            .with_options(CallOptions::replace().with_retry(slow));
        let node = disk.node(Network::id(1)).expect("a node");
        let single = tokio::spawn(node.get(EMPTY).into_future());
        let quorum = tokio::spawn(disk.read(EMPTY).all().into_future());
        sleep(SECOND).await;
        assert!(!single.is_finished() && !quorum.is_finished());
        manager.close();
        sleep(SECOND).await;
        assert!(single.is_finished() && quorum.is_finished());
        single.await.expect("no panic").expect_err("closed");
        quorum.await.expect("no panic").expect_err("closed");
    })
    .await;
}
