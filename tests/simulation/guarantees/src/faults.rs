//! Faults. Each one repairs itself, and records the period in which it may fail calls.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::checks::{Exception, Guarantee};
use crate::connection::Connection;
use crate::dns::Outage;
use crate::history::{Call, Cause, Disruption, Silence};
use crate::network::Host;
use crate::plan::Kind;
use crate::process::Process;
use crate::scenario::{Feature, Mode};
use crate::world::World;

const FAULTS: &[Feature] = &[
    Feature::GracefulRestarts,
    Feature::Crashes,
    Feature::LinkResets,
    Feature::LinkPauses,
    Feature::MovedAddresses,
    Feature::StaleDns,
    Feature::MembershipChanges,
    Feature::ConnectionResets,
    Feature::SilentConnections,
    Feature::PowerCuts,
    Feature::DnsOutages,
    Feature::MovedNames,
];

/// Injects one of the scenario's faults, and returns when it is repaired.
pub(crate) async fn inject(world: Arc<World>) {
    let (world, mut rng) = (&world, world.rng());
    let enabled: Vec<_> = FAULTS.iter().filter(|&&fault| world.has(fault)).collect();
    let Some(fault) = rng.choice(enabled) else {
        return;
    };
    let node = rng.u32(1..=world.scenario.servers);
    let server = Host::Server(node);
    let mut others = world.network().hosts.clone();
    others.retain(|&host| host != server);
    let other = rng.choice(others).unwrap();
    let (host, peer) = if rng.bool() {
        (server, other)
    } else {
        (other, server)
    };
    let link = world.network().link(host, peer);

    // The calls that start with the fault may be at any stage when it strikes.
    if rng.bool() {
        sleep(world.duration(200)).await;
    }
    let started = world.now();
    let record = |cause, host, peer| {
        let ended = world.now();
        world.history().disruptions.push(Disruption {
            cause,
            host,
            peer,
            lane: None,
            started,
            ended,
        });
    };
    match fault {
        Feature::GracefulRestarts => {
            if restart(world, &[host], true, || {}).await {
                record(Cause::GracefulRestart, host, None);
            }
        }
        Feature::Crashes => {
            if restart(world, &[host], false, || {}).await {
                record(Cause::Crash, host, None);
            }
        }
        Feature::LinkResets => {
            link.reset();
            record(Cause::LinkReset, host, Some(peer));
        }
        Feature::LinkPauses => {
            let directions = &[link.reversed(), link][..rng.usize(1..=2)];
            directions.iter().for_each(|link| link.set_paused(true));
            sleep(world.duration(world.scenario.max_pause_millis())).await;
            directions.iter().for_each(|link| link.set_paused(false));
            record(Cause::LinkPause, host, Some(peer));
        }
        Feature::ConnectionResets => {
            let connection = rng.choice(world.network().working_connections());
            connection.inspect(|connection| connection.reset());
        }
        Feature::SilentConnections => {
            let connection = rng.choice(world.network().working_connections());
            silence(world, Vec::from_iter(connection)).await;
        }
        Feature::PowerCuts => {
            let mut connections = world.network().working_connections();
            connections.retain(|it| it.client == host || it.server == host);
            let crash = async {
                if restart(world, &[host], false, || {}).await {
                    record(Cause::Crash, host, None);
                }
            };
            futures::join!(silence(world, connections), crash);
        }
        Feature::MovedAddresses => {
            let relocate = || world.network().assign_address(server);
            if restart(world, &[server], rng.bool(), relocate).await {
                for process in world.running() {
                    process.ensure_node(world, node);
                }
                record(Cause::AddressChange, server, None);
            }
        }
        Feature::StaleDns => {
            let swap = || world.network().swap_addresses(server, other);
            if matches!(other, Host::Server(_))
                && restart(world, &[server, other], rng.bool(), swap).await
            {
                for host in [server, other] {
                    sleep(world.duration(4000)).await;
                    world.network().update_dns(host);
                    record(Cause::StaleDns, host, None);
                }
            }
        }
        Feature::MovedNames => {
            let relocate = || {
                let mut network = world.network();
                let old = network.move_host(server);
                // An attempt that dials a silent address from a fresh answer rightly waits for its
                // whole timeout. That can happen in this instant, and later to a delayed attempt.
                if !world.has(Feature::TaskDelays) {
                    network.silent_addresses.insert(old, world.now());
                }
            };
            if restart(world, &[server], rng.bool(), relocate).await {
                sleep(world.duration(4000)).await;
                world.network().update_dns(server);
                record(Cause::AddressChange, server, None);
            }
        }
        Feature::DnsOutages => {
            for (host, server) in interrupt_dns(world, rng.bool()).await {
                record(Cause::DnsOutage, host, Some(server));
            }
        }
        Feature::MembershipChanges => {
            if let Some(process) = world.process(other) {
                process.remove_node(world, node);
                sleep(world.duration(1000)).await;
                process.ensure_node(world, node);
                record(Cause::NodeRemoval, other, Some(server));
            }
        }
        _ => unreachable!("{fault:?} is not a fault"),
    }
}

/// Restarts `host` gracefully, while its latest calls may be at any stage.
pub(crate) async fn restart_soon(world: Arc<World>, host: Host) {
    sleep(world.duration(200)).await;
    let started = world.now();
    if restart(&world, &[host], true, || {}).await {
        let ended = world.now();
        world.history().disruptions.push(Disruption {
            cause: Cause::GracefulRestart,
            host,
            peer: None,
            lane: None,
            started,
            ended,
        });
    }
}

/// Makes DNS fail for a while, unless it does already. Returns each host and server between which
/// that may fail calls: with stale addresses, only if the host's last answer is missing or wrong.
async fn interrupt_dns(world: &World, is_silent: bool) -> Vec<(Host, Host)> {
    let started = world.now();
    let ended = CancellationToken::new();
    {
        let outage = &mut world.network().dns.outage;
        if outage.is_some() {
            return Vec::new();
        }
        *outage = Some(match is_silent {
            true => Outage::Silence(ended.clone()),
            false => Outage::Failure,
        });
    }
    sleep(world.duration(world.scenario.max_pause_millis())).await;

    let mut affected = Vec::new();
    let history = world.history();
    let mut network = world.network();
    for (process, lifetime) in history.processes.iter().enumerate() {
        if lifetime.exit.is_some_and(|exit| exit.ended < started) {
            continue;
        }
        for server in 1..=world.scenario.servers {
            let is_bridged =
                world.has(Feature::StaleAddresses) && network.knows_address(process, server);
            if !is_bridged && lifetime.host != Host::Server(server) {
                affected.push((lifetime.host, Host::Server(server)));
            }
        }
    }

    network.dns.outage = None;
    ended.cancel();
    affected
}

/// Silences `connections` for good. The operating system gives up on those whose silence the
/// runtime need not notice.
async fn silence(world: &World, mut connections: Vec<Arc<Connection>>) {
    connections.iter().for_each(|it| it.silence());
    // On the real clock, detection would take too long.
    connections.retain(|it| world.scenario.mode == Mode::Real || !is_monitored(world, it));
    if !connections.is_empty() {
        sleep(world.duration(60_000)).await;

        let resets = connections.iter().map(async |connection| {
            // An upload must end without the operating system's help.
            while world.scenario.mode == Mode::Simulated && carries_upload(world, connection) {
                sleep(Duration::from_secs(1)).await;
            }
            connection.reset();
        });
        futures::future::join_all(resets).await;
    }
}

/// Returns whether an unfinished upload has reached a handler over `connection`.
fn carries_upload(world: &World, connection: &Connection) -> bool {
    let history = world.history();
    history.runs.iter().any(|run| {
        let call = &history.calls[run.call];
        run.connection == Some(connection.index)
            && call.plan.kind == Kind::Upload
            && call.end.is_none()
            && history.processes[call.process].exit.is_none()
    })
}

/// Returns whether the client of `connection` must notice its silence even without an upload.
fn is_monitored(world: &World, connection: &Connection) -> bool {
    let history = world.history();
    let is_upload = |call: &Call| call.plan.kind == Kind::Upload;
    let follows_upload = history.calls.iter().any(|call| {
        is_upload(call)
            && history.processes[call.process].host == connection.client
            && call.started <= world.time_of(connection.opened)
    });
    let carries_stream = history.runs.iter().any(|run| {
        run.connection == Some(connection.index) && !is_upload(&history.calls[run.call])
    });
    let is_plain = world.has(Feature::PlainGrpc) || (follows_upload && !carries_stream);
    world.has(Feature::Pings) || !Exception::PlainGrpc.waives(Guarantee::Termination, is_plain)
}

/// Records the failures of single connections. Each lasts until both ends have closed the
/// connection.
pub(crate) fn record_connections(world: &World) {
    let connections = world.network().connections.clone();
    // The lanes of other callers share the default connection at times.
    let has_own_lanes = |host| {
        matches!(host, Host::Client(_))
            && connections.len() <= u16::MAX.into()
            && !world.has(Feature::ReverseCalls)
            && !world.scenario.may_misroute()
    };
    for connection in &connections {
        let index = connection.index;
        let state = connection.state();
        let (cause, started) = match (state.silenced, state.reset) {
            (Some(time), _) => (Cause::ConnectionSilence, time),
            (None, Some(time)) => (Cause::ConnectionReset, time),
            (None, None) => continue,
        };
        let [client_closed, server_closed] = state
            .closed
            .map(|time| time.map_or(Duration::MAX, |time| world.time_of(time)));
        let mut history = world.history();
        let run = history.runs.iter().find(|it| it.connection == Some(index));
        let lane = run.map(|run| history.calls[run.call].plan.lane);
        history.disruptions.push(Disruption {
            cause,
            host: connection.client,
            peer: Some(connection.server),
            lane: lane.filter(|_| has_own_lanes(connection.client)),
            started: world.time_of(started),
            ended: client_closed.max(server_closed),
        });
        if let (Some(unanswered), None) = (state.unanswered, state.reset) {
            history.silences.push(Silence {
                connection: index,
                started: world.time_of(unanswered),
                ended: client_closed,
            });
        }
    }
}

/// Restarts `hosts`. Returns false, and does nothing, if one of them is already restarting.
async fn restart(
    world: &Arc<World>,
    hosts: &[Host],
    is_graceful: bool,
    while_down: impl FnOnce(),
) -> bool {
    {
        let mut restarting = world.restarting();
        if hosts.iter().any(|host| restarting.contains(host)) {
            return false;
        }
        restarting.extend(hosts);
    }
    for &host in hosts {
        world.process(host).unwrap().exit(world, is_graceful).await;
    }
    while_down();
    for &host in hosts {
        sleep(world.duration(1000)).await;
        Process::start(world, host).await;
        world.restarting().remove(&host);
    }
    true
}
