//! Applies faults to the machines and the network, and repairs them.

use std::time::Duration;

use fastrand::Rng;

use super::network::{Effect, MIN_LATENCY, Rule, routes, whole_millis};
use super::schedule::{Aim, Episode, Target, pick};
use super::world::World;
use crate::fault::Fault;
use crate::host::Host;
use crate::seeds::Failure;
use crate::sync::lock;
use crate::trace::Event;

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
    let machine = world.machine(id);
    let (text, repair) = match episode.fault {
        Fault::Crash => return crash(vec![id], world, rng),
        Fault::PowerFailure => {
            let survivor =
                Some(rng.u32(world.replicas())).filter(|other| *other != id && rng.bool());
            let ids = world.replicas().filter(|id| Some(*id) != survivor);
            return crash(ids.collect(), world, rng);
        }
        Fault::Partition => return partition(index, host, episode.aim == Aim::Chained, world, rng),
        Fault::Delay if hits_calls || rng.bool() => {
            let max = if hits_calls {
                0.1
            } else {
                pick(rng, &[0.2, 0.5])
            };
            return Some(delay_replies(index, scaled(scale, max), world, rng));
        }
        Fault::Delay => return Some(delay(index, host, scale, world, rng)),
        Fault::Reset if episode.duration > 0.0 => {
            let losses = [(10, false), (20, true), (30, true)];
            let loss = if hits_calls {
                losses[2]
            } else {
                pick(rng, &losses)
            };
            return Some(drop_messages(index, loss, world, rng));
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

fn delay(index: usize, host: Host, scale: Duration, world: &World<'_>, rng: &mut Rng) -> Injected {
    // Long delays are rare, so that operations still complete.
    let (percent, max) = pick(
        rng,
        &[(50, 0.05), (30, 0.15), (30, 0.15), (15, 0.4), (3, 2.0)],
    );
    let max = scaled(scale, max);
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
    let percent = 35;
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
    let record = |text: String| trace.detail(|| Event::Repair(text));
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
            record(format!("resume replica {id}"));
            world.machine(id).is_paused = false;
        }
        Repair::ResumeDisk(id) => {
            record(format!("resume the disk of replica {id}"));
            world.machine(id).disk.set_stalled(false);
        }
        Repair::RemoveRule => {
            record(format!("end a {}", episode.fault));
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

fn drop_messages(
    index: usize,
    (percent, only_requests): (u8, bool),
    world: &World<'_>,
    rng: &mut Rng,
) -> Injected {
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
    let (catches, misses) = (Duration::ZERO, world.now + MIN_LATENCY);
    let hold = Effect::Hold(match is_complete {
        true => pick(rng, &[catches, catches, catches, misses]),
        false => pick(rng, &[catches, misses]),
    });
    let (outbound, inbound) = (routes(&near, &far), routes(&far, &near));
    let (verb, arrow, effect, routes) = match rng.u8(if is_complete { 2..6 } else { 0..8 }) {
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
