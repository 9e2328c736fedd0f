//! Keeps some replicas down after all other faults have healed.
//!
//! Random faults end before a system must make progress, so they cannot show that it depends on one
//! particular replica. TigerBeetle's simulator calls this phase its liveness mode.

use std::time::Duration;

use fastrand::Rng;

use super::effects::{self, Injected, Repair};
use super::plan::Plan;
use super::schedule::{Aim, Episode, Target};
use super::world::World;
use crate::fault::Fault;
use crate::host::Host;
use crate::seeds::Failure;
use crate::trace::Event;

/// The replicas that are down.
pub(super) struct Minority(Vec<Down>);

struct Down {
    id: u32,
    /// Follows the indices of the plan's episodes.
    index: usize,
    episode: Episode,
    repair: Repair,
    /// The index of the fault's event in the trace.
    event: usize,
}

impl Minority {
    /// Takes as many replicas down as the protocol tolerates.
    pub(super) fn take_down(plan: &Plan, world: &mut World<'_>) -> Self {
        let rng = &mut Rng::with_seed(!plan.seed).fork();

        // Peers notice a crash at once, and an isolated replica only by a timeout.
        let mut faults = vec![Fault::Crash, Fault::Partition];
        faults.retain(|fault| plan.settings.faults.contains(fault));

        // Half of the seeds take the busiest replicas down, and the others take random ones.
        let mut ids = world.by_load();
        if rng.bool() {
            ids.sort_unstable();
            rng.shuffle(&mut ids);
        }
        let count = plan.settings.tolerated.unwrap_or(0) as usize;
        let victims = (plan.episodes.len()..).zip(ids.into_iter().rev().take(count));

        let down = victims.filter_map(|(index, id)| {
            let episode = Episode {
                fault: rng.choice(&faults).copied().unwrap_or(Fault::Partition),
                start: 0.0,
                duration: f64::INFINITY,
                aim: Aim::AtOnce,
                target: Target::Replica(id),
                seed: rng.u64(..),
            };
            let Injected {
                text,
                hosts,
                repair,
            } = match episode.fault {
                Fault::Partition => effects::isolate(index, id, world),
                _ => effects::apply(index, &episode, id, Duration::ZERO, world)?,
            };

            let event = world.trace.record(Event::Fault {
                fault: episode.fault,
                hosts,
                until: None,
                text,
                remark: ", a failure that the protocol should tolerate".to_owned(),
            });
            Some(Down {
                id,
                index,
                episode,
                repair: repair?,
                event,
            })
        });
        Self(down.collect())
    }

    pub(super) fn hosts(&self) -> Vec<Host> {
        self.0.iter().map(|down| Host::Replica(down.id)).collect()
    }

    pub(super) fn bring_back(self, world: &mut World<'_>) -> Result<(), Failure> {
        for down in self.0 {
            world.trace.end_fault(down.event);
            effects::repair(down.index, &down.episode, down.repair, world)?;
        }
        Ok(())
    }
}
