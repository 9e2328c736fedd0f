//! Applies faults to the machines and the network, and repairs them.

use std::time::Duration;

use fastrand::Rng;
use gorums_runtime::NodeId;

use super::network::{Effect, MIN_LATENCY, Rule, routes, whole_millis};
use super::schedule::{Aim, Episode, Target, pick};
use super::world::World;
use crate::fault::Fault;
use crate::host::Host;
use crate::seeds::Failure;
use crate::sync::lock;
use crate::trace::Event;

/// The share of calls whose replies [`Effect::DelayReplies`] delays.
const DELAYED_CALLS_PERCENT: u8 = 35;

/// The longest delay of replies for [`Target::Calls`], in time scales.
const MAX_CALL_DELAY_SCALES: f64 = 0.1;

/// The messages that a lasting [`Fault::Reset`] loses.
#[derive(Clone, Copy)]
struct Loss {
    percent: u8,
    only_requests: bool,
}

impl Loss {
    const LIGHT: Self = Self {
        percent: 10,
        only_requests: false,
    };
    const MEDIUM: Self = Self {
        percent: 20,
        only_requests: true,
    };
    const HEAVY: Self = Self {
        percent: 30,
        only_requests: true,
    };
}

pub(super) enum Repair {
    Restart(Vec<u32>),
    Resume(u32),
    ResumeDisk(u32),
    RemoveRule,
}

/// A fault that was just applied.
pub(super) struct Injected {
    pub(super) text: String,
    /// The hosts that the diagram marks.
    pub(super) hosts: Vec<Host>,
    pub(super) repair: Option<Repair>,
}

/// Converts a multiple of the time scale to a time.
pub(super) fn scaled(scale: Duration, scales: f64) -> Duration {
    whole_millis(scale.mul_f64(scales)).max(MIN_LATENCY)
}

/// Applies the fault of the episode at `index` to replica `id`. Returns `None` if an earlier fault
/// leaves it without effect.
pub(super) fn apply(
    index: usize,
    episode: &Episode,
    id: u32,
    scale: Duration,
    world: &mut World<'_>,
) -> Option<Injected> {
    let rng = &mut Rng::with_seed(episode.seed);
    let host = Host::Replica(id);
    let hits_calls = matches!(episode.target, Target::Calls);

    match episode.fault {
        Fault::Crash => crash(vec![id], world, rng),
        Fault::PowerFailure => cut_power(id, world, rng),
        Fault::Partition => partition(index, host, episode.aim == Aim::Chained, world, rng),
        Fault::Delay if hits_calls => {
            let max = scaled(scale, MAX_CALL_DELAY_SCALES);
            Some(delay_replies(index, max, world, rng))
        }
        Fault::Delay => {
            if rng.bool() {
                let max = scaled(scale, pick(rng, &[0.2, 0.5]));
                Some(delay_replies(index, max, world, rng))
            } else {
                Some(delay(index, host, scale, world, rng))
            }
        }
        Fault::Reset if episode.duration > 0.0 => {
            let loss = if hits_calls {
                Loss::HEAVY
            } else {
                pick(rng, &[Loss::LIGHT, Loss::MEDIUM, Loss::HEAVY])
            };
            Some(drop_messages(index, loss, world, rng))
        }
        // The remaining faults need a running replica.
        _ if !world.machine(id).is_up() => None,
        Fault::Pause => pause(id, world),
        Fault::DiskStall => stall_disk(id, world),
        Fault::DiskError => Some(fail_disk(id, world)),
        Fault::DiskLoss => lose_disk(id, world, rng),
        Fault::Reset => reset(host, world, rng),
    }
}

/// Crashes all replicas, but sometimes spares one other than `id`.
fn cut_power(id: u32, world: &mut World<'_>, rng: &mut Rng) -> Option<Injected> {
    let candidate = rng.u32(world.replicas());
    let survivor = if candidate == id {
        None
    } else {
        rng.bool().then_some(candidate)
    };

    let victims = world.replicas().filter(|&other| Some(other) != survivor);
    crash(victims.collect(), world, rng)
}

fn pause(id: u32, world: &mut World<'_>) -> Option<Injected> {
    let machine = world.machine(id);
    if machine.is_paused {
        return None;
    }
    machine.is_paused = true;

    let host = Host::Replica(id);
    Some(Injected {
        text: format!("pause {host}"),
        hosts: vec![host],
        repair: Some(Repair::Resume(id)),
    })
}

fn stall_disk(id: u32, world: &mut World<'_>) -> Option<Injected> {
    let disk = &world.machine(id).disk;
    if disk.is_stalled() {
        return None;
    }
    disk.set_stalled(true);

    let host = Host::Replica(id);
    Some(Injected {
        text: format!("stall the disk of {host}"),
        hosts: vec![host],
        repair: Some(Repair::ResumeDisk(id)),
    })
}

fn fail_disk(id: u32, world: &mut World<'_>) -> Injected {
    world.fail_disk(id);

    let host = Host::Replica(id);
    Injected {
        text: format!("fail the commits of {host}"),
        hosts: vec![host],
        repair: Some(Repair::Restart(vec![id])),
    }
}

fn lose_disk(id: u32, world: &mut World<'_>, rng: &mut Rng) -> Option<Injected> {
    // The test may count each permission as a loss, so no other condition may follow this one.
    let may_lose = (world.setup.may_lose_disk)(NodeId::new(id));
    if !may_lose {
        return None;
    }

    world.crash(id, rng);
    world.machine(id).disk.lose();

    let host = Host::Replica(id);
    Some(Injected {
        text: format!("lose the disk of {host} and crash it"),
        hosts: vec![host],
        repair: Some(Repair::Restart(vec![id])),
    })
}

/// Resets the connections between `host` and about half of the other hosts.
fn reset(host: Host, world: &World<'_>, rng: &mut Rng) -> Option<Injected> {
    let others = world.hosts.iter().copied().filter(|&other| other != host);
    let peers: Vec<_> = others.filter(|_| rng.bool()).collect();
    if peers.is_empty() {
        return None;
    }

    let host_notices_first = rng.bool();
    if host_notices_first {
        lock(&world.network).reset(|(from, to)| from == host && peers.contains(&to), rng);
    } else {
        lock(&world.network).reset(|(from, to)| to == host && peers.contains(&from), rng);
    }

    Some(Injected {
        text: format!("reset {host} <-> {}", Host::list(&peers)),
        hosts: vec![host],
        repair: None,
    })
}

fn delay(index: usize, host: Host, scale: Duration, world: &World<'_>, rng: &mut Rng) -> Injected {
    // Long delays are rare, so that operations still complete.
    let (percent, max_scales) = pick(
        rng,
        &[(50, 0.05), (30, 0.15), (30, 0.15), (15, 0.4), (3, 2.0)],
    );
    let max = scaled(scale, max_scales);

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

fn delay_replies(index: usize, max: Duration, world: &World<'_>, rng: &mut Rng) -> Injected {
    let percent = DELAYED_CALLS_PERCENT;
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

/// Undoes the fault of the episode at `index`.
pub(super) fn repair(
    index: usize,
    episode: &Episode,
    repair: Repair,
    world: &mut World<'_>,
) -> Result<(), Failure> {
    let trace = world.trace;
    match repair {
        Repair::Restart(ids) => {
            for id in ids {
                // After a disk error, the old process is still running.
                world.crash(id, &mut Rng::with_seed(episode.seed));
                trace.detail(|| Event::Restart {
                    host: Host::Replica(id),
                });
                world.start(id)?;
            }
        }
        Repair::Resume(id) => {
            trace.detail(|| Event::Repair(format!("resume replica {id}")));
            world.machine(id).is_paused = false;
        }
        Repair::ResumeDisk(id) => {
            trace.detail(|| Event::Repair(format!("resume the disk of replica {id}")));
            world.machine(id).disk.set_stalled(false);
        }
        Repair::RemoveRule => {
            trace.detail(|| Event::Repair(format!("end a {}", episode.fault)));
            lock(&world.network).remove_rule(index);
        }
    }
    Ok(())
}

/// Cuts all links of replica `id`, so that it is silent.
pub(super) fn isolate(index: usize, id: u32, world: &World<'_>) -> Injected {
    let hosts = vec![Host::Replica(id)];
    let both_ways = routes(&hosts, &world.hosts).chain(routes(&world.hosts, &hosts));
    let rule = Rule {
        routes: both_ways.collect(),
        effect: Effect::Hold(Duration::ZERO),
    };
    lock(&world.network).add_rule(index, rule, &mut Rng::with_seed(0));

    Injected {
        text: format!("isolate replica {id}"),
        hosts,
        repair: Some(Repair::RemoveRule),
    }
}

fn crash(mut ids: Vec<u32>, world: &mut World<'_>, rng: &mut Rng) -> Option<Injected> {
    ids.retain(|id| world.machine(*id).is_up());
    if ids.is_empty() {
        return None;
    }

    for &id in &ids {
        world.crash(id, rng);
    }

    let hosts: Vec<_> = ids.iter().copied().map(Host::Replica).collect();
    Some(Injected {
        text: format!("crash {}", Host::list(&hosts)),
        hosts,
        repair: Some(Repair::Restart(ids)),
    })
}

fn drop_messages(index: usize, loss: Loss, world: &World<'_>, rng: &mut Rng) -> Injected {
    let Loss {
        percent,
        only_requests,
    } = loss;
    let routes = routes(&world.hosts, &world.hosts).collect();
    let effect = Effect::Drop {
        percent,
        only_requests,
    };
    lock(&world.network).add_rule(index, Rule { routes, effect }, rng);

    let scope = if only_requests {
        "requests"
    } else {
        "messages"
    };
    Injected {
        text: format!("lose {percent}% of all {scope} in connection resets"),
        hosts: Vec::new(),
        repair: Some(Repair::RemoveRule),
    }
}

/// Cuts the links between a group that includes `target` and another group. Hosts in neither group
/// reach both.
///
/// If `is_complete`, all other replicas are in the other group, and both directions are cut.
fn partition(
    index: usize,
    target: Host,
    is_complete: bool,
    world: &World<'_>,
    rng: &mut Rng,
) -> Option<Injected> {
    let others = world.hosts.iter().copied().filter(|host| *host != target);
    let (mut far, clients): (Vec<_>, Vec<_>) = others.partition(Host::is_replica);
    let mut near = vec![target];
    rng.shuffle(&mut far);
    match rng.u8(..4) {
        // The largest minority, or half of the replicas.
        0 | 1 => near.extend(far.drain(..far.len().saturating_sub(1) / 2)),
        // One replica bridges the two groups.
        2 if far.len() > 1 && !is_complete => far.truncate(far.len() - 1),
        _ => {}
    }

    // Clients and operators join the far group, are divided between the groups, or reach both.
    match rng.u8(..5) {
        0 => far.extend(clients),
        1 | 2 => {
            for client in clients {
                let group = if rng.bool() { &mut near } else { &mut far };
                group.push(client);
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
    let catches = Duration::ZERO;
    let misses = world.now + MIN_LATENCY;
    let since = if is_complete {
        pick(rng, &[catches, catches, catches, misses])
    } else {
        pick(rng, &[catches, misses])
    };
    let hold = Effect::Hold(since);

    let outbound = routes(&near, &far);
    let inbound = routes(&far, &near);

    // A complete partition is never one-way, so it skips the first two shapes.
    let shapes = if is_complete { 2..6 } else { 0..8 };
    let (verb, arrow, effect, routes) = match rng.u8(shapes) {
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
