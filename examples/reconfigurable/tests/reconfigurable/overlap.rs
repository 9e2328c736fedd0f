//! A schedule of four overlapping SmartMerge changes, which is too rare for random seeds.

use std::sync::atomic::{AtomicUsize, Ordering};

use gorums_faults::{Failure, seeds};
use gorums_runtime::NodeId;
use gorums_runtime::quorum::Quorums;
use reconfigurable::proto::{Algorithm, Blueprint};
use reconfigurable::{Access, Reconfigurable, Request, Session, SmartMerge};

use crate::invariants::Invariants;
use crate::world::{Lost, Running, World};

/// The first calls in their order: the client, and the replicas that it can reach.
const SCHEDULE: [(u64, &[u32]); 9] = [
    // Client 1 learns a second configuration, but tells only replica 1.
    (1, &[1, 2]),
    (1, &[1]),
    // The first configuration accepts the proposal of client 2.
    (2, &[1, 2]),
    (2, &[1, 2]),
    // That proposal grows in the second configuration, by the change of client 3.
    (3, &[1]),
    (2, &[1, 4, 5]),
    (2, &[1, 2, 4, 5]),
    // Client 4 does not find the second configuration.
    (4, &[2, 3]),
    (4, &[2, 3]),
];

/// A client's access to the world. It follows `SCHEDULE`, and is unrestricted afterwards.
struct Scheduled<'a> {
    client: u64,
    world: &'a World,
    position: &'a AtomicUsize,
}

impl Access for Scheduled<'_> {
    type Error = Lost;

    async fn call<R: Request>(
        &self,
        mut replicas: Vec<NodeId>,
        request: R,
        quorums: &Quorums<NodeId>,
    ) -> Result<Vec<R::Reply>, Lost> {
        while let Some((client, reachable)) = SCHEDULE.get(self.position.load(Ordering::Relaxed)) {
            if *client == self.client {
                replicas.retain(|id| reachable.contains(&id.get()));
                break;
            }
            self.pause().await;
        }

        let replies = self.world.call(replicas, request, quorums).await;
        self.position.fetch_add(1, Ordering::Relaxed);
        replies
    }

    async fn pause(&self) {
        self.world.pause().await;
    }
}

fn run(seed: u64) -> Result<(), Failure> {
    let world = World::new(seed, None, Invariants::new(Algorithm::SmartMerge));
    world.end_faults();
    let position = AtomicUsize::new(0);

    let mut running: Vec<Running<'_>> = Vec::new();
    for (client, change, succeeds) in [
        (1, Blueprint::change([4, 5], [2]), false),
        (2, Blueprint::of([6]), true),
        (3, Blueprint::of([7]), false),
        (4, Blueprint::of([8]), true),
    ] {
        let access = Scheduled {
            client,
            world: &world,
            position: &position,
        };
        let register = SmartMerge(Session::new(client, access, Blueprint::of(1..=3)));
        running.push(Box::pin(async move {
            let installed = register.reconfigure(change.clone()).await;
            let is_included = installed.is_ok_and(|installed| change.is_within(&installed));
            assert_eq!(is_included, succeeds, "{change}");
            Ok(())
        }));
    }
    world.run(&mut running)
}

#[test]
fn proposal_that_grows_in_a_later_configuration_stays_in_the_chain() {
    seeds::all_hold(0..20, run);
}
