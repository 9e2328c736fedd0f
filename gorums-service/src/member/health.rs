//! The readiness of a member, and the server for its probes.

use std::collections::BTreeMap;
use std::time::Duration;

use gorums_runtime::server::{Health, Router, RunningServer};
use gorums_runtime::status::{ClusterStatus, NodeState, Snapshot};
use gorums_runtime::{NodeId, Server, System};
use tokio::time::{Instant, sleep};

use crate::Error;

/// Keeps the callers of this open port from using up the member's file descriptors.
const MAX_CONNECTIONS: usize = 32;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time that each member gets to report its status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for which a member with a fault stays ready. It covers a slow write or a reconnection.
const MAX_FAULT_TIME: Duration = Duration::from_secs(15);

/// Returns a state that is not ready yet, and the server that reports it on `address`, if any. The
/// server has its own port, because Kubernetes' probes cannot use TLS.
pub(super) async fn serve(address: Option<&str>) -> Result<(Health, Option<RunningServer>), Error> {
    let health = Health::new();
    health.set_ready(false).await;
    let Some(address) = address else {
        return Ok((health, None));
    };

    let server = Server::new(Router::new())
        .health(&health)
        .max_connections(MAX_CONNECTIONS);
    let bound = server.bind(address).await.map_err(Error::Health)?;
    Ok((health, Some(bound.start())))
}

/// Reports a serving member as ready whenever it has no fault, and as not ready once a fault lasts.
pub(super) async fn monitor<F: Future<Output = ()>>(
    system: &System,
    set_ready: impl Fn(bool) -> F,
) -> ! {
    let id = system.id();
    let mut last_success = Instant::now();
    let mut has_lasting_fault = false;

    loop {
        match check(system).await {
            Ok(()) => {
                set_ready(true).await;
                if has_lasting_fault {
                    tracing::info!("peer {id} is ready");
                }
                last_success = Instant::now();
                has_lasting_fault = false;
            }
            Err(fault) if !has_lasting_fault && last_success.elapsed() > MAX_FAULT_TIME => {
                set_ready(false).await;
                // This is no warning, because DNS can hide a healthy pod's new address for longer.
                tracing::info!("peer {id} is not ready: {fault}");
                has_lasting_fault = true;
            }
            Err(_) => {}
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Fails if the member cannot serve, or if its clients are unlikely to reach it. The fault of one
/// other member does not count.
async fn check(system: &System) -> Result<(), String> {
    let id = system.id();
    let mut others = query_connected(system).await;

    let own = others.remove(&id).ok_or("it does not answer itself")?;
    if !own.problems.is_empty() {
        return Err(own.problems.join("; "));
    }

    if others.is_empty() && own.nodes.len() > 1 {
        return Err("no other member answers it; check the others, and its network".into());
    }

    let connections: Vec<NodeState> = others
        .values()
        .flat_map(|snapshot| &snapshot.nodes)
        .filter(|node| node.node_id == id)
        .map(|node| node.state)
        .collect();
    if !connections.is_empty() && !connections.contains(&NodeState::Up) {
        return Err("the other members cannot reach it; `status` gives the cause".into());
    }
    Ok(())
}

/// Returns the snapshot of each member that answers. It asks only the connected ones, because the
/// other calls would count as failures in the metrics.
async fn query_connected(system: &System) -> BTreeMap<NodeId, Snapshot> {
    let connectivity = system.connectivity();
    let members = system.configuration();
    let down = members
        .node_ids()
        .filter(|id| !connectivity.is_connected(*id));
    let Ok(connected) = members.without(down) else {
        return BTreeMap::new();
    };

    let status = ClusterStatus::query(&connected, STATUS_TIMEOUT).await;
    let answers = status.answers().iter();
    answers
        .filter_map(|(id, answer)| Some((*id, answer.clone().ok()?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use gorums_runtime::testing::{Systems, systems};

    use super::*;

    const ONE: NodeId = NodeId::new(1);
    const TWO: NodeId = NodeId::new(2);
    const THREE: NodeId = NodeId::new(3);

    async fn cluster(size: u32) -> Systems {
        let cluster = systems(size, System::status_service).await.unwrap();
        cluster.connected().await;
        cluster
    }

    /// Returns which of the `members` fail their check, once the keepalives have timed out.
    async fn faulty(cluster: &Systems, members: &[NodeId]) -> Vec<NodeId> {
        sleep(Duration::from_secs(30)).await;

        let mut faulty = Vec::new();
        for &id in members {
            if check(&cluster.system(id)).await.is_err() {
                faulty.push(id);
            }
        }
        faulty
    }

    #[tokio::test(start_paused = true)]
    async fn any_fault_delays_the_readiness_and_a_lasting_one_ends_it() {
        let cluster = cluster(3).await;
        let system = cluster.system(ONE);
        let is_ready = Cell::new(false);
        let first_problem = system.report_problem("a stalled disk");

        let faults = async {
            sleep(2 * CHECK_INTERVAL).await;
            assert!(!is_ready.get());
            drop(first_problem);
            sleep(2 * CHECK_INTERVAL).await;

            for (seconds, stays_ready) in [(14, true), (14, true), (17, false), (14, true)] {
                let problem = system.report_problem("a stalled disk");
                sleep(Duration::from_secs(seconds)).await;
                assert_eq!(is_ready.get(), stays_ready, "after {seconds} s");

                drop(problem);
                sleep(2 * CHECK_INTERVAL).await;
                assert!(is_ready.get());
            }
        };
        let set_ready = |ready| {
            is_ready.set(ready);
            async {}
        };
        tokio::select! {
            () = faults => {}
            never = monitor(&system, set_ready) => never,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn problem_counts_only_against_its_member() {
        let cluster = cluster(3).await;
        let problem = cluster.system(TWO).report_problem("a stalled disk");
        assert_eq!(faulty(&cluster, &[ONE, TWO, THREE]).await, [TWO]);

        drop(problem);
        assert_eq!(faulty(&cluster, &[ONE, TWO, THREE]).await, []);
    }

    #[tokio::test(start_paused = true)]
    async fn member_needs_an_answer_from_one_other() {
        let cluster = cluster(3).await;
        cluster.cut_off(THREE);
        assert_eq!(faulty(&cluster, &[ONE, TWO, THREE]).await, [THREE]);

        cluster.kill(TWO);
        assert_eq!(faulty(&cluster, &[ONE]).await, [ONE]);
    }

    #[tokio::test(start_paused = true)]
    async fn member_must_be_reached_by_one_other() {
        let cluster = cluster(3).await;
        cluster.cut(ONE, THREE);
        assert_eq!(faulty(&cluster, &[ONE, TWO, THREE]).await, []);

        cluster.cut(TWO, THREE);
        assert_eq!(faulty(&cluster, &[ONE, TWO, THREE]).await, [THREE]);
    }

    #[tokio::test(start_paused = true)]
    async fn member_that_does_not_list_another_yet_need_not_reach_it() {
        let cluster = cluster(2).await;
        cluster.system(ONE).remove_member(TWO).unwrap();
        assert_eq!(faulty(&cluster, &[TWO]).await, []);
    }

    #[tokio::test(start_paused = true)]
    async fn lone_member_needs_no_other() {
        let cluster = cluster(1).await;
        assert_eq!(faulty(&cluster, &[ONE]).await, []);

        let _problem = cluster.system(ONE).report_problem("a stalled disk");
        assert_eq!(faulty(&cluster, &[ONE]).await, [ONE]);
    }
}
