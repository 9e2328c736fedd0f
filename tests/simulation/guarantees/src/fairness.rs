//! Checks that a reply stream advances while its client keeps reading other replies.

use std::sync::Arc;

use futures::future::join_all;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::caller::{self, Target};
use crate::history::CallEnd;
use crate::network::Host;
use crate::plan::{Kind, Plan};
use crate::scenario::{Feature, Mode};
use crate::world::World;

/// The reads in flight, and the number of times that each is repeated.
const READERS: usize = 16;
const ROUNDS: usize = 8;

/// Together, the reads exceed what HTTP/2 and the socket buffer.
const READ_BYTES: usize = 160 * 1024;

/// Starts a short reply stream after the first read. It must end two rounds before the last.
pub(crate) async fn watch_beside_reads(world: &Arc<World>) {
    let scenario = &world.scenario;
    // A legacy reply stream has no end, and real threads may pause for any time.
    let applies = scenario.has(Feature::SteadyReads)
        && scenario.has_tight_limits()
        && !scenario.has(Feature::LegacyProtocol)
        && scenario.mode == Mode::Simulated;
    let Some(process) = world.process(Host::Client(1)).filter(|_| applies) else {
        return;
    };
    let mut target = Target::all(world, &process).remove(0);
    let others = Vec::from_iter(target.nodes.node_ids().skip(1));
    target.nodes = target.nodes.without(others).unwrap();
    let call = async |kind, replies, reply_len| {
        let plan = Plan {
            kind,
            replies,
            reply_len,
            ..Plan::probe(scenario, 1, None)
        };
        caller::call(world, &process, target.clone(), plan, None).await
    };

    let (start, (ended, mut count)) = (Instant::now(), watch::channel(0));
    let reads = join_all((0..READERS).map(async |_| {
        for _ in 0..ROUNDS {
            let end = call(Kind::Concurrent, 1, READ_BYTES).await;
            ended.send_modify(|it| *it += usize::from(end == CallEnd::Completed));
        }
    }));
    let watch = async {
        count.changed().await.unwrap();
        call(Kind::ReplyStream, 3, 8).await;
        *count.borrow()
    };
    let (_, passed_by) = tokio::join!(reads, watch);
    let is_stalled = world.delays.stalls().iter().any(|stall| stall.end >= start);
    if passed_by > READERS * (ROUNDS - 2) && !is_stalled {
        world.violation(format!(
            "starved: a reply stream waited for {passed_by} reads"
        ));
    }
}
