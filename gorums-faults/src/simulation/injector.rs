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

/// A time and the index of an episode.
type Key = (Duration, usize);

enum Task {
    Arm,
    Inject,
    /// Has the index of the fault's event in the trace.
    Repair(Repair, usize),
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
    /// The repair of the chained fault that is in effect, and the hosts that the fault has taken
    /// out.
    held: Option<(Key, Vec<Host>)>,
}

impl<'a> Injector<'a> {
    pub(super) fn new(plan: &'a Plan, pacer: &'a Pacer, now: Duration) -> Self {
        let mut injector = Self {
            plan,
            pacer,
            end: whole_millis(plan.unrest(pacer.time_scale.get())),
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
            .map_or(self.end, |((time, _), _)| self.end.min(*time))
    }

    /// Performs the tasks that are due.
    pub(super) fn run_agenda(&mut self, world: &mut World<'_>) -> Result<(), Failure> {
        while let Some(entry) = self
            .agenda
            .first_entry()
            .filter(|entry| entry.key().0 <= world.now)
        {
            let (key @ (_, index), task) = entry.remove_entry();
            let episode = &self.plan.episodes[index];
            match task {
                Task::Repair(repair, event) => {
                    self.held.take_if(|(held, _)| *held == key);
                    self.pacer.wake_clients();
                    world.trace.end_fault(event);
                    effects::repair(index, episode, repair, world)?;
                }
                _ if world.now >= self.end => {}
                Task::Arm => {
                    let wait = match episode.aim {
                        Aim::Chained => MAX_CHAINED_WAIT,
                        _ => MAX_TRIGGER_WAIT,
                    };
                    let key = (world.now + self.scaled(wait), index);
                    self.armed.push(key);
                    self.agenda.insert(key, Task::Inject);
                }
                Task::Inject => {
                    self.armed.retain(|(_, armed)| *armed != index);
                    let target = match episode.aim {
                        Aim::Chained => world.by_load().into_iter().rfind(|id| !self.is_held(*id)),
                        _ => self.target(index, world),
                    };
                    let any = Rng::with_seed(!episode.seed).u32(world.replicas());
                    self.inject(index, target.unwrap_or(any), None, world);
                }
            }
        }
        Ok(())
    }

    /// Injects the first fault that is waiting for one of the `actions` of replica `id`.
    pub(super) fn react(&mut self, id: u32, actions: &[Action], world: &mut World<'_>) {
        // Skipping some triggers spreads the faults over all phases of an operation.
        let skips =
            !Rng::with_seed(self.plan.noise ^ (world.now.as_nanos() as u64 + u64::from(id))).bool();
        let waits_for = |index: usize, action: &Action| {
            let episode = &self.plan.episodes[index];
            match episode.aim {
                Aim::AtOnce => false,
                Aim::After(trigger) => {
                    !skips
                        && action.trigger == trigger
                        && self.target(index, world).is_none_or(|target| target == id)
                }
                Aim::Chained => !self.is_held(id) && episode.samples(action),
            }
        };
        let found = self.armed.iter().find_map(|&key| {
            let action = actions.iter().find(|action| waits_for(key.1, action))?;
            Some((key, action))
        });
        if let Some((key, action)) = found {
            self.armed.retain(|armed| *armed != key);
            self.agenda.remove(&key);
            self.inject(key.1, id, Some(action), world);
        }
    }

    fn schedule(&mut self, index: usize, now: Duration) {
        let episode = &self.plan.episodes[index];
        let time = now + whole_millis(self.pacer.time_scale.get().mul_f64(episode.start));
        let task = match episode.aim {
            Aim::AtOnce => Task::Inject,
            Aim::After(_) | Aim::Chained => Task::Arm,
        };
        self.agenda.insert((time, index), task);
    }

    /// Schedules the first chained episode from the index `first` on.
    fn continue_chain(&mut self, first: usize, now: Duration) {
        let episodes = &self.plan.episodes;
        if let Some(next) = (first..episodes.len()).find(|it| episodes[*it].aim == Aim::Chained) {
            self.schedule(next, now);
        }
    }

    fn is_held(&self, id: u32) -> bool {
        self.held
            .as_ref()
            .is_some_and(|(_, hosts)| hosts.contains(&Host::Replica(id)))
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
        remark += &self.skew_clocks(index, id, world).unwrap_or_default();
        let event = world.trace.record(Event::Fault {
            fault: episode.fault,
            hosts: hosts.clone(),
            until: (!holds).then_some(until),
            text,
            remark,
        });
        if let Some(repair) = repair {
            self.agenda
                .insert((until, index), Task::Repair(repair, event));
        }
        if holds
            && let Some((previous, _)) = self.held.replace(((until, index), hosts))
            && let Some(repair) = self.agenda.remove(&previous)
        {
            self.agenda.insert((world.now, previous.1), repair);
        }
    }

    /// Makes the clock of a replica that is cut off drift away from the others, which is where
    /// drift matters most.
    fn skew_clocks(&self, index: usize, id: u32, world: &mut World<'_>) -> Option<String> {
        let (episode, max) = (&self.plan.episodes[index], self.plan.settings.max_drift);
        if max == 0.0 || !matches!(episode.fault, Fault::Partition | Fault::Pause) {
            return None;
        }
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
