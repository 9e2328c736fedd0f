//! Injects and repairs the faults of a [`Plan`].

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;

use super::network::{Effect, MIN_LATENCY, Rule, routes, whole_millis};
use super::plan::Plan;
use super::schedule::{Target, Trigger, pick};
use super::world::World;
use crate::fault::Fault;
use crate::host::Host;
use crate::pacer::Pacer;
use crate::seeds::Failure;
use crate::sync::lock;
use crate::trace::Event;

/// How long a fault waits for its trigger before it is injected anyway, in time scales.
const MAX_TRIGGER_WAIT: f64 = 0.6;

enum Action {
    Arm,
    Inject,
    Repair(Repair),
}

enum Repair {
    Restart(Vec<u32>),
    Resume(u32),
    ResumeDisk(u32),
    RemoveRule,
}

/// A fault that was just injected.
struct Injected {
    text: String,
    /// The hosts that the diagram marks.
    hosts: Vec<Host>,
    repair: Option<Repair>,
}

pub(super) struct Injector<'a> {
    plan: &'a Plan,
    pacer: &'a Pacer,
    /// The time by which all faults are repaired.
    pub(super) end: Duration,
    /// The next action of each episode, keyed by its time and the episode's index.
    agenda: BTreeMap<(Duration, usize), Action>,
    /// The agenda keys of the episodes that are waiting for their triggers.
    armed: Vec<(Duration, usize)>,
}

impl<'a> Injector<'a> {
    pub(super) fn new(plan: &'a Plan, pacer: &'a Pacer, now: Duration) -> Self {
        let scale = pacer.time_scale.get();
        let agenda = plan.episodes.iter().enumerate().map(|(index, episode)| {
            let action = episode.trigger.map_or(Action::Inject, |_| Action::Arm);
            (
                (now + whole_millis(scale.mul_f64(episode.start)), index),
                action,
            )
        });
        Self {
            plan,
            pacer,
            end: whole_millis(plan.unrest(scale)),
            agenda: agenda.collect(),
            armed: Vec::new(),
        }
    }

    pub(super) fn next_time(&self) -> Duration {
        self.agenda
            .first_key_value()
            .map_or(self.end, |((time, _), _)| self.end.min(*time))
    }

    /// Performs the actions that are due.
    pub(super) fn run_agenda(&mut self, world: &mut World<'_>) -> Result<(), Failure> {
        while let Some(entry) = self
            .agenda
            .first_entry()
            .filter(|entry| entry.key().0 <= world.now)
        {
            let ((_, index), action) = entry.remove_entry();
            match action {
                Action::Repair(repair) => self.repair(index, repair, world)?,
                _ if world.now >= self.end => {}
                Action::Arm => {
                    let key = (world.now + self.scaled(MAX_TRIGGER_WAIT), index);
                    self.armed.push(key);
                    self.agenda.insert(key, Action::Inject);
                }
                Action::Inject => {
                    self.armed.retain(|(_, armed)| *armed != index);
                    let any = Rng::with_seed(!self.plan.episodes[index].seed).u32(world.replicas());
                    self.inject(index, self.target(index, world).unwrap_or(any), None, world);
                }
            }
        }
        Ok(())
    }

    /// Injects the first fault that is waiting for one of the `actions` of replica `id`.
    pub(super) fn react(&mut self, id: u32, actions: &[Trigger], world: &mut World<'_>) {
        let position = self.armed.iter().position(|&(_, index)| {
            self.plan.episodes[index]
                .trigger
                .is_some_and(|trigger| actions.contains(&trigger))
                && self.target(index, world).is_none_or(|target| target == id)
        });
        // Skipping some triggers spreads the faults over all phases of an operation.
        if let Some(position) = position
            && Rng::with_seed(self.plan.seed ^ (world.now.as_nanos() as u64 + u64::from(id))).bool()
        {
            let key @ (_, index) = self.armed.remove(position);
            self.agenda.remove(&key);
            self.inject(index, id, self.plan.episodes[index].trigger, world);
        }
    }

    fn target(&self, index: usize, world: &World<'_>) -> Option<u32> {
        match self.plan.episodes[index].target {
            Target::Replica(id) => Some(id),
            Target::Busiest => {
                let machines = world.replicas().zip(&world.machines);
                machines
                    .max_by(|(_, a), (_, b)| a.load.total_cmp(&b.load))
                    .map(|(id, _)| id)
            }
            Target::Any => None,
        }
    }

    fn scaled(&self, scales: f64) -> Duration {
        whole_millis(self.pacer.time_scale.get().mul_f64(scales)).max(MIN_LATENCY)
    }

    fn inject(&mut self, index: usize, id: u32, trigger: Option<Trigger>, world: &mut World<'_>) {
        let Some(Injected {
            mut text,
            hosts,
            repair,
        }) = self.apply(index, id, world)
        else {
            return;
        };
        let episode = &self.plan.episodes[index];
        if episode.duration > 0.0 {
            self.pacer.wake_clients();
        }
        let mut until = world.now;
        if let Some(repair) = repair {
            until = self.end.min(world.now + self.scaled(episode.duration));
            text += &format!(" for {} ms", (until - world.now).as_millis());
            self.agenda.insert((until, index), Action::Repair(repair));
        }
        text += match trigger {
            None => "",
            Some(Trigger::Request) => ", just after a request",
            Some(Trigger::Reply) => ", just after a reply",
            Some(Trigger::CommitStart) => ", during a commit",
            Some(Trigger::SendDuringCommit) => ", just after a message sent during a commit",
            Some(Trigger::CommitEnd) => ", just after a commit",
        };
        let max_drift = self.plan.settings.max_drift;
        if max_drift > 0.0 && matches!(episode.fault, Fault::Partition | Fault::Pause) {
            // Drift matters most between replicas that cannot reach each other.
            let drift = if episode.seed & 3 == 0 {
                max_drift
            } else {
                -max_drift
            };
            for other in world.replicas() {
                world.set_drift(other, if other == id { drift } else { -drift });
            }
            text += &format!(
                "; clock drift {:+.1}% at replica {id}, the opposite elsewhere",
                drift * 1e2
            );
        }
        world.trace.record(Event::Fault {
            fault: episode.fault,
            hosts,
            until,
            text,
        });
    }

    /// Applies a fault to replica `id`. Returns `None` if an earlier fault leaves it without effect.
    fn apply(&self, index: usize, id: u32, world: &mut World<'_>) -> Option<Injected> {
        let episode = &self.plan.episodes[index];
        let rng = &mut Rng::with_seed(episode.seed);
        let host = Host::Replica(id);
        let machine = world.machine(id);
        let (text, repair) = match episode.fault {
            Fault::Crash => return crash(vec![id], world, rng),
            Fault::PowerFailure => {
                let survivor =
                    Some(rng.u32(world.replicas())).filter(|other| *other != id && rng.bool());
                let ids = world.replicas().filter(|id| Some(*id) != survivor);
                return crash(ids.collect(), world, rng);
            }
            Fault::Partition => return partition(index, host, world, rng),
            Fault::Delay if rng.bool() => return Some(self.delay_replies(index, world, rng)),
            Fault::Delay => return Some(self.delay(index, host, world, rng)),
            Fault::Reset if episode.duration > 0.0 => {
                return Some(drop_messages(index, world, rng));
            }
            _ if !machine.is_up() => return None,
            Fault::Pause if machine.is_paused => return None,
            Fault::Pause => {
                machine.is_paused = true;
                (format!("pause {host}"), Some(Repair::Resume(id)))
            }
            Fault::DiskStall if machine.disk.is_stalled() => return None,
            Fault::DiskStall => {
                machine.disk.set_stalled(true);
                (
                    format!("stall the disk of {host}"),
                    Some(Repair::ResumeDisk(id)),
                )
            }
            Fault::DiskError => {
                world.fail_disk(id);
                (
                    format!("fail the commits of {host}"),
                    Some(Repair::Restart(vec![id])),
                )
            }
            Fault::Reset => {
                let peers = world
                    .hosts
                    .iter()
                    .copied()
                    .filter(|peer| *peer != host && rng.bool());
                let peers: Vec<_> = peers.collect();
                if peers.is_empty() {
                    return None;
                }
                let notices_first = rng.bool();
                let is_affected = |(from, to)| {
                    let (near, far) = if notices_first {
                        (from, to)
                    } else {
                        (to, from)
                    };
                    near == host && peers.contains(&far)
                };
                lock(&world.network).reset(is_affected, rng);
                (format!("reset {host} <-> {}", Host::list(&peers)), None)
            }
        };
        Some(Injected {
            text,
            hosts: vec![host],
            repair,
        })
    }

    fn delay(&self, index: usize, host: Host, world: &World<'_>, rng: &mut Rng) -> Injected {
        // Long delays are rare, so that operations still complete.
        let (percent, max) = pick(
            rng,
            &[(50, 0.05), (30, 0.15), (30, 0.15), (15, 0.4), (3, 2.0)],
        );
        let max = self.scaled(max);
        let (percent, routes, scope) = match rng.u8(..8) {
            0 => (
                2 * percent,
                routes(&[host], &world.hosts).collect(),
                format!("the messages from {host}"),
            ),
            1 => (
                2 * percent,
                routes(&world.hosts, &[host]).collect(),
                format!("the messages to {host}"),
            ),
            _ => (
                percent,
                routes(&world.hosts, &world.hosts).collect(),
                "all messages".to_owned(),
            ),
        };
        let effect = Effect::Delay { percent, max };
        lock(&world.network).add_rule(index, Rule { routes, effect }, rng);
        Injected {
            text: format!(
                "delay {percent}% of {scope} by up to {} ms",
                max.as_millis()
            ),
            hosts: Vec::new(),
            repair: Some(Repair::RemoveRule),
        }
    }

    fn delay_replies(&self, index: usize, world: &World<'_>, rng: &mut Rng) -> Injected {
        let (percent, max) = (35, self.scaled(pick(rng, &[0.2, 0.5])));
        let routes = routes(&world.hosts, &world.hosts).collect();
        let effect = Effect::DelayReplies { percent, max };
        lock(&world.network).add_rule(index, Rule { routes, effect }, rng);
        let millis = max.as_millis();
        Injected {
            text: format!("delay the replies to {percent}% of all calls by up to {millis} ms"),
            hosts: Vec::new(),
            repair: Some(Repair::RemoveRule),
        }
    }

    fn repair(&self, index: usize, repair: Repair, world: &mut World<'_>) -> Result<(), Failure> {
        self.pacer.wake_clients();
        let trace = world.trace;
        let note = |text: String| trace.detail(|| Event::Note(text));
        match repair {
            Repair::Restart(ids) => {
                for id in ids {
                    // After a disk error, the old process is still running.
                    world.crash(id, &mut Rng::with_seed(self.plan.episodes[index].seed));
                    note(format!("restart replica {id}"));
                    world.start(id)?;
                }
            }
            Repair::Resume(id) => {
                note(format!("resume replica {id}"));
                world.machine(id).is_paused = false;
            }
            Repair::ResumeDisk(id) => {
                note(format!("resume the disk of replica {id}"));
                world.machine(id).disk.set_stalled(false);
            }
            Repair::RemoveRule => {
                note(format!("end a {}", self.plan.episodes[index].fault));
                lock(&world.network).remove_rule(index);
            }
        }
        Ok(())
    }
}

fn crash(mut ids: Vec<u32>, world: &mut World<'_>, rng: &mut Rng) -> Option<Injected> {
    ids.retain(|id| world.machine(*id).is_up());
    for &id in &ids {
        world.crash(id, rng);
    }
    let hosts: Vec<_> = ids.iter().copied().map(Host::Replica).collect();
    (!ids.is_empty()).then(|| Injected {
        text: format!("crash {}", Host::list(&hosts)),
        hosts,
        repair: Some(Repair::Restart(ids)),
    })
}

fn drop_messages(index: usize, world: &World<'_>, rng: &mut Rng) -> Injected {
    let (percent, only_requests) = pick(rng, &[(10, false), (20, true), (30, true)]);
    let scope = if only_requests {
        "requests"
    } else {
        "messages"
    };
    let routes = routes(&world.hosts, &world.hosts).collect();
    lock(&world.network).add_rule(
        index,
        Rule {
            routes,
            effect: Effect::Drop {
                percent,
                only_requests,
            },
        },
        rng,
    );
    Injected {
        text: format!("lose {percent}% of all {scope} in connection resets"),
        hosts: Vec::new(),
        repair: Some(Repair::RemoveRule),
    }
}

/// Cuts the links between a group that includes `target` and another group. Hosts in neither group reach both.
fn partition(index: usize, target: Host, world: &World<'_>, rng: &mut Rng) -> Option<Injected> {
    let others = world.hosts.iter().copied().filter(|host| *host != target);
    let (mut far, clients): (Vec<_>, Vec<_>) = others.partition(Host::is_replica);
    let mut near = vec![target];
    rng.shuffle(&mut far);
    match rng.u8(..4) {
        // The largest minority, or half of the replicas.
        0 | 1 => near.extend(far.drain(..far.len().saturating_sub(1) / 2)),
        // One replica bridges the two groups.
        2 if far.len() > 1 => far.truncate(far.len() - 1),
        _ => {}
    }
    match rng.u8(..5) {
        0 => far.extend(clients),
        1 | 2 => {
            for client in clients {
                if rng.bool() { &mut near } else { &mut far }.push(client);
            }
        }
        _ => {}
    }
    if far.is_empty() {
        return None;
    }
    near.sort_unstable();
    far.sort_unstable();
    // The cut either catches the messages in flight or just misses them.
    let hold = Effect::Hold(pick(rng, &[Duration::ZERO, world.now + MIN_LATENCY]));
    let (outbound, inbound) = (routes(&near, &far), routes(&far, &near));
    let (verb, arrow, effect, routes) = match rng.u8(..8) {
        0 => ("cut", "->", hold, outbound.collect()),
        1 => ("cut", "<-", hold, inbound.collect()),
        2..5 => ("cut", "<->", hold, outbound.chain(inbound).collect()),
        _ => (
            "disconnect",
            "<->",
            Effect::Reject,
            outbound.chain(inbound).collect(),
        ),
    };
    lock(&world.network).add_rule(index, Rule { routes, effect }, rng);
    let text = format!("{verb} {} {arrow} {}", Host::list(&near), Host::list(&far));
    Some(Injected {
        text,
        hosts: near.clone(),
        repair: Some(Repair::RemoveRule),
    })
}
