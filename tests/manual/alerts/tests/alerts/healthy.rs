//! Ordinary operation, in which no alert may fire.

use futures::FutureExt;
use futures::future::{join, join_all};
use gorums_runtime::{CallOptions, Transport};
use tests::numbered::Request;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::Code;

use crate::site::{Behavior, CLIENT, ONE, Setup, Site, THREE, TWO};
use crate::tls_server::{DAY, TlsServer, Validity};
use crate::{MINUTE, ONSET, assert_alerts};

/// Restarts each member after an outage of 20 s, which some scrapes see at either interval.
async fn restart_all(site: &Site) {
    sleep(ONSET - 10 * SECOND).await;
    for id in site.systems.ids() {
        site.systems.stop(id).await.expect("a clean stop");
        site.kill(id);
        if site.has_pods {
            site.move_target(id);
        }
        sleep(20 * SECOND).await;

        site.systems.start(id).await.expect("a start");
        sleep(40 * SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn rolling_restart() {
    let site = Site::new().await;
    site.call_majority();
    assert_alerts(&site, restart_all(&site), &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rollout_of_pods_whose_other_port_is_a_target_too() {
    let site = Site::with(Setup::pods()).await;
    site.systems.ids().for_each(|id| site.add_dead_port(id));
    site.call_majority();
    assert_alerts(&site, restart_all(&site), &[]).await;
}

#[tokio::test(start_paused = true)]
async fn dead_client_in_a_job_whose_servers_have_no_pods() {
    let site = Site::new().await;
    let script = async {
        sleep(ONSET).await;
        // A join on the missing label would take the client for one of these.
        for id in site.systems.ids() {
            site.drop_target(id);
        }
        site.kill(CLIENT);
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_over_plain_grpc() {
    let setup = Setup {
        client: |client| client.transport(Transport::Grpc),
        ..Setup::default()
    };
    let site = Site::with(setup).await;
    site.call_majority();
    assert_alerts(&site, restart_all(&site), &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_beside_an_idle_client() {
    let site = Site::new().await;
    let call = site.replicas.aggregate(Request::default());
    call.all().await.expect("all are up");
    assert_alerts(&site, restart_all(&site), &[]).await;
}

#[tokio::test(start_paused = true)]
async fn removed_cluster() {
    let site = Site::new().await;
    let script = async {
        sleep(ONSET).await;
        site.systems.ids().for_each(|id| site.kill(id));

        // Discovery notices the removal late.
        sleep(MINUTE).await;
        site.systems.ids().for_each(|id| site.drop_target(id));
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn client_that_runs_now_and_then() {
    let site = Site::new().await;
    let script = async {
        for _ in 0..4 {
            site.add_target(CLIENT);
            sleep(35 * SECOND).await;
            site.kill(CLIENT);
            sleep(25 * SECOND).await;
        }
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn tcp_probes_and_a_renewal() {
    // Without the renewal, the last tenth of the lifetime would start after five minutes.
    let ageing = Validity {
        lifetime: DAY,
        remaining: DAY / 10 + 5 * MINUTE,
    };
    let site = Site::new().await;
    let server = TlsServer::start(&site, ageing);

    let renew = async {
        sleep(ONSET).await;
        server.renew(Validity::days(1, 1));
    };
    assert_alerts(&site, join(server.probe(), renew).map(drop), &[]).await;
}

#[tokio::test(start_paused = true)]
async fn last_tenth_of_a_certificate_for_ten_years() {
    let site = Site::new().await;
    let _server = TlsServer::start(&site, Validity::days(3650, 31));
    assert_alerts(&site, async {}, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn election() {
    let site = Site::new().await;
    site.call_majority();
    site.call_leader(ONE);

    let script = async {
        sleep(ONSET - 5 * SECOND).await;
        for behavior in [Behavior::Fail(Code::Unavailable), Behavior::Answer] {
            for id in [ONE, TWO, THREE] {
                site.set(id, behavior);
            }
            sleep(10 * SECOND).await;
        }
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn pipeline() {
    let site = Site::new().await;
    site.set(ONE, Behavior::AnswerAfter(500 * MS));

    // The number of waiting requests jumps, once it has been steady for longer than a rule's range.
    let leader = site
        .node(ONE)
        .with_options(CallOptions::inherit().with_timeout(std::time::Duration::MAX));
    let callers = (0..128).map(async |caller| {
        if caller >= 8 {
            sleep(5 * MINUTE).await;
        }
        loop {
            leader.call(Request::default()).await.expect("a reply");
        }
    });
    let script = join_all(callers).map(drop);
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn far_replica() {
    let site = Site::new().await;
    site.link(THREE).set_delay(300 * MS);
    site.call_majority();
    assert_alerts(&site, async {}, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rare_errors() {
    let site = Site::new().await;
    site.call_majority();

    // At any time, each replica fails with a probability of 2 %.
    let script = async {
        let mut rng = fastrand::Rng::with_seed(1);
        loop {
            for id in [ONE, TWO, THREE] {
                let behavior = match rng.u8(..50) {
                    0 => Behavior::Fail(Code::Internal),
                    _ => Behavior::Answer,
                };
                site.set(id, behavior);
            }
            sleep(2 * SECOND).await;
        }
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn short_connection_age() {
    let setup = Setup {
        server: |server| server.max_connection_age(MINUTE / 2),
        ..Setup::default()
    };
    let site = Site::with(setup).await;
    site.call_majority();
    assert_alerts(&site, async {}, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn reads_of_missing_keys_at_one_node() {
    let site = Site::new().await;
    site.set(ONE, Behavior::Fail(Code::NotFound));
    site.call_leader(ONE);
    assert_alerts(&site, async {}, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rare_failures_of_whole_calls() {
    let site = Site::new().await;
    site.call_leader(ONE);

    // One of 60 calls times out.
    let script = async {
        loop {
            sleep(2 * MINUTE - 3 * SECOND).await;
            site.set(ONE, Behavior::MissTimeout);
            sleep(2 * SECOND).await;
            site.set(ONE, Behavior::Answer);
            sleep(SECOND).await;
        }
    };
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_beside_a_batch_client() {
    let site = Site::new().await;

    // The batch meets the first member's outage, and the client then stays disconnected.
    let batch = async {
        sleep(ONSET - 9 * SECOND).await;
        for _ in 0..18 {
            let call = site.replicas.aggregate(Request::default());
            call.majority().await.expect("two are up");
            sleep(SECOND).await;
        }
    };
    let script = join(restart_all(&site), batch).map(drop);
    assert_alerts(&site, script, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_beside_a_client_that_follows_the_leader() {
    let site = Site::new().await;

    // The client retries at each stopped leader, and then never calls that member again.
    let follow = async {
        for leader in [ONE, TWO] {
            let leader = site.node(leader);
            while leader.call(Request::default()).await.is_ok() {
                sleep(SECOND).await;
            }
            for _ in 0..50 {
                _ = leader.call(Request::default()).await;
                sleep(100 * MS).await;
            }
        }
    };
    let script = join(restart_all(&site), follow).map(drop);
    assert_alerts(&site, script, &[]).await;
}
