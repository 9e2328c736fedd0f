//! Decides when the faults of a [`Plan`] are injected and repaired.

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;

use super::effects::{self, Injected, Repair};
use super::network::whole_millis;
use super::plan::Plan;
use super::schedule::{Action, Aim, Target, Trigger};
use super::world::World;
use crate::fault::Fault;
use crate::host::Host;
use crate::pacer::Pacer;
use crate::seeds::Failure;
use crate::trace::Event;

/// How long a fault waits for its trigger before it is injected anyway, in time scales.
const MAX_TRIGGER_WAIT: f64 = 0.6;

/// The max wait of a chained fault for its trigger, in time scales. It covers an election.
const MAX_CHAINED_WAIT: f64 = 3.0;

/// The position of a task in the agenda.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    time: Duration,
    /// The index of the task's episode.
    index: usize,
}

enum Task {
    Arm,
    Inject,
    Repair {
        repair: Repair,
        /// The index of the fault's event in the trace.
        event: usize,
    },
}

/// A chained fault that is in effect.
struct Held {
    repair: Key,
    /// The hosts that the fault has taken out.
    hosts: Vec<Host>,
}

pub(super) struct Injector<'a> {
    plan: &'a Plan,
    pacer: &'a Pacer,
    /// The time by which all faults are repaired.
    pub(super) end: Duration,
    /// The next task of each episode.
    agenda: BTreeMap<Key, Task>,
    /// The episodes that are waiting for their triggers.
    armed: Vec<Key>,
    held: Option<Held>,
}

impl<'a> Injector<'a> {
    /// Schedules the faults of a run whose clients have started at `start`.
    pub(super) fn new(plan: &'a Plan, pacer: &'a Pacer, start: Duration, now: Duration) -> Self {
        let mut injector = Self {
            plan,
            pacer,
            end: start + whole_millis(plan.unrest(pacer.time_scale.get())),
            agenda: BTreeMap::new(),
            armed: Vec::new(),
            held: None,
        };

        for (index, episode) in plan.episodes.iter().enumerate() {
            if episode.aim != Aim::Chained {
                injector.schedule(index, now);
            }
        }
        injector.continue_chain(0, now);
        injector
    }

    pub(super) fn next_time(&self) -> Duration {
        self.agenda
            .first_key_value()
            .map_or(self.end, |(key, _)| self.end.min(key.time))
    }

    /// Performs the tasks that are due.
    pub(super) fn run_agenda(&mut self, world: &mut World<'_>) -> Result<(), Failure> {
        while let Some(entry) = self.agenda.first_entry()
            && entry.key().time <= world.now
        {
            let (key, task) = entry.remove_entry();
            let index = key.index;
            let episode = &self.plan.episodes[index];

            match task {
                Task::Repair { repair, event } => {
                    self.held.take_if(|held| held.repair == key);
                    self.pacer.wake_clients();
                    world.trace.end_fault(event);
                    effects::repair(index, episode, repair, world)?;
                }
                Task::Arm | Task::Inject if world.now >= self.end => {}
                Task::Arm => {
                    let wait = match episode.aim {
                        Aim::Chained => MAX_CHAINED_WAIT,
                        _ => MAX_TRIGGER_WAIT,
                    };
                    let deadline = Key {
                        time: world.now + self.scaled(wait),
                        index,
                    };
                    self.armed.push(deadline);
                    self.agenda.insert(deadline, Task::Inject);
                }
                Task::Inject => {
                    self.armed.retain(|armed| armed.index != index);
                    let target = match episode.aim {
                        Aim::Chained => world.by_load().into_iter().rfind(|id| !self.is_held(*id)),
                        _ => self.target(index, world),
                    };
                    let fallback = Rng::with_seed(!episode.seed).u32(world.replicas());
                    self.inject(index, target.unwrap_or(fallback), None, world);
                }
            }
        }
        Ok(())
    }

    /// Injects the first fault that is waiting for one of the `actions` of replica `id`.
    pub(super) fn react(&mut self, id: u32, actions: &[Action], world: &mut World<'_>) {
        let found = self.armed.iter().find_map(|&key| {
            let action = actions
                .iter()
                .find(|action| self.waits_for(key.index, id, action, world))?;
            Some((key, action))
        });
        if let Some((key, action)) = found {
            self.armed.retain(|armed| *armed != key);
            self.agenda.remove(&key);
            self.inject(key.index, id, Some(action), world);
        }
    }

    /// Returns whether an `action` of replica `id` triggers the episode at `index`.
    fn waits_for(&self, index: usize, id: u32, action: &Action, world: &World<'_>) -> bool {
        let episode = &self.plan.episodes[index];
        match episode.aim {
            Aim::AtOnce => false,
            Aim::After(trigger) => {
                action.trigger == trigger
                    && !self.skips_triggers(id, world.now)
                    && self.target(index, world).is_none_or(|target| target == id)
            }
            Aim::Chained => !self.is_held(id) && episode.samples(action),
        }
    }

    /// Returns `true` for half of a replica's steps. Skipping some triggers spreads the faults over
    /// all phases of an operation.
    fn skips_triggers(&self, id: u32, now: Duration) -> bool {
        let seed = self.plan.noise ^ (now.as_nanos() as u64 + u64::from(id));
        !Rng::with_seed(seed).bool()
    }

    fn schedule(&mut self, index: usize, now: Duration) {
        let episode = &self.plan.episodes[index];
        let time = now + whole_millis(self.pacer.time_scale.get().mul_f64(episode.start));
        let task = match episode.aim {
            Aim::AtOnce => Task::Inject,
            Aim::After(_) | Aim::Chained => Task::Arm,
        };
        self.agenda.insert(Key { time, index }, task);
    }

    /// Schedules the first chained episode from the index `first` on.
    fn continue_chain(&mut self, first: usize, now: Duration) {
        let episodes = &self.plan.episodes;
        if let Some(next) =
            (first..episodes.len()).find(|index| episodes[*index].aim == Aim::Chained)
        {
            self.schedule(next, now);
        }
    }

    fn is_held(&self, id: u32) -> bool {
        self.held
            .as_ref()
            .is_some_and(|held| held.hosts.contains(&Host::Replica(id)))
    }

    fn target(&self, index: usize, world: &World<'_>) -> Option<u32> {
        match self.plan.episodes[index].target {
            Target::Replica(id) => Some(id),
            Target::Busiest => world.by_load().pop(),
            Target::Any | Target::Calls => None,
        }
    }

    fn scaled(&self, scales: f64) -> Duration {
        effects::scaled(self.pacer.time_scale.get(), scales)
    }

    fn inject(&mut self, index: usize, id: u32, cause: Option<&Action>, world: &mut World<'_>) {
        let episode = &self.plan.episodes[index];
        let is_chained = episode.aim == Aim::Chained;
        if is_chained {
            self.continue_chain(index + 1, world.now);
        }

        let injected = effects::apply(index, episode, id, self.pacer.time_scale.get(), world);
        let Some(Injected {
            text,
            hosts,
            repair,
        }) = injected
        else {
            return;
        };
        if episode.duration > 0.0 {
            self.pacer.wake_clients();
        }

        let holds = is_chained && episode.duration > 0.0;
        let until = match repair {
            Some(_) => self.end.min(world.now + self.scaled(episode.duration)),
            None => world.now,
        };

        let mut remark = cause.map(describe).unwrap_or_default();
        if episode.fault == Fault::DiskError {
            remark += ", then restart it";
        }
        if let Some(skew) = self.skew_clocks(index, id, world) {
            remark += &skew;
        }
        let event = world.trace.record(Event::Fault {
            fault: episode.fault,
            hosts: hosts.clone(),
            until: (!holds).then_some(until),
            text,
            remark,
        });

        let key = Key { time: until, index };
        if let Some(repair) = repair {
            self.agenda.insert(key, Task::Repair { repair, event });
        }
        if holds {
            self.release_held(world.now);
            self.held = Some(Held { repair: key, hosts });
        }
    }

    /// Ends the chained fault that is in effect, by moving its repair to `now`.
    fn release_held(&mut self, now: Duration) {
        let Some(Held { repair, .. }) = self.held.take() else {
            return;
        };
        if let Some(task) = self.agenda.remove(&repair) {
            let key = Key {
                time: now,
                index: repair.index,
            };
            self.agenda.insert(key, task);
        }
    }

    /// Makes the clock of a replica that is cut off drift away from the others, which is where
    /// drift matters most.
    fn skew_clocks(&self, index: usize, id: u32, world: &mut World<'_>) -> Option<String> {
        let episode = &self.plan.episodes[index];
        let max = self.plan.settings.max_drift;
        if max == 0.0 || !matches!(episode.fault, Fault::Partition | Fault::Pause) {
            return None;
        }

        // The replica's clock is fast in one of four episodes, and slow in the others.
        let drift = if episode.seed & 3 == 0 { max } else { -max };
        for other in world.replicas() {
            world.set_drift(other, if other == id { drift } else { -drift });
        }

        let percent = drift * 1e2;
        Some(format!(
            "; clock drift {percent:+.1}% at replica {id}, the opposite elsewhere"
        ))
    }
}

fn describe(action: &Action) -> String {
    let subject = action.label.as_ref().unwrap_or(&action.subject);
    match action.trigger {
        Trigger::Request if subject.is_empty() => ", just after a request".to_owned(),
        Trigger::Request => format!(", just after it sends {subject}"),
        Trigger::Reply if subject.is_empty() => ", just after a reply".to_owned(),
        Trigger::Reply => format!(", just after it replies to {subject}"),
        Trigger::CommitStart => ", during a commit".to_owned(),
        Trigger::SendDuringCommit => ", just after a message sent during a commit".to_owned(),
        Trigger::CommitEnd => ", just after a commit".to_owned(),
        Trigger::Fact => format!(", just after it states a new {subject:?}"),
        Trigger::Note => format!(", just after its note {subject:?}"),
    }
}
