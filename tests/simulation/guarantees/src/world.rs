//! The shared state of a run, and its phases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use fastrand::Rng;
use futures::future::join_all;
use gorums_runtime::Node;
use gorums_runtime::errors::NodeErrors;
use gorums_runtime::simulation::delayable;
use tokio::runtime::Handle;
use tokio::task::{JoinSet, unconstrained};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::caller::{self, Target};
use crate::delays::Delays;
use crate::history::{CallEnd, History};
use crate::network::{Host, MAX_TRANSIT, Network};
use crate::payload::Budget;
use crate::plan::{Plan, lanes};
use crate::process::Process;
use crate::scenario::{Feature, Mode, Scenario};
use crate::{fairness, faults};

/// The length of a load peak, in service times.
const PEAK_STEPS: u32 = 80;

/// The kind of calls that one step starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    Normal,
    Flood,
    /// Calls whose handlers need the disk for this long.
    Peak(Duration),
}

pub(crate) struct World {
    pub(crate) scenario: Scenario,
    pub(crate) delays: Delays,
    start: Instant,
    /// Cancelled once all servers listen. Earlier connection attempts wait, so that none is refused
    /// without a fault.
    pub(crate) booted: CancellationToken,
    /// Cancelled once all calls have ended. The handler of a one-way message may start later, and
    /// must not make another.
    pub(crate) finished: CancellationToken,
    rng: Mutex<Rng>,
    budget: Mutex<Budget>,
    history: Mutex<History>,
    network: Mutex<Network>,
    processes: Mutex<BTreeMap<Host, Arc<Process>>>,
    restarting: Mutex<BTreeSet<Host>>,
    /// The tasks that record `node_errors()`.
    monitors: Mutex<JoinSet<()>>,
    /// The nodes whose losses are counted at the end, with their processes.
    counted: Mutex<Vec<(usize, Node)>>,
}

impl World {
    pub(crate) async fn start(scenario: Scenario, delays: Delays) -> Arc<Self> {
        let mut rng = Rng::with_seed(scenario.seed).fork();
        let network = Network::new(&scenario, &mut rng);
        let hosts = network.hosts.clone();
        let world = Arc::new(Self {
            delays,
            start: Instant::now(),
            booted: CancellationToken::new(),
            finished: CancellationToken::new(),
            rng: Mutex::new(rng),
            budget: Mutex::new(Budget::new(&scenario)),
            history: Mutex::default(),
            network: Mutex::new(network),
            processes: Mutex::default(),
            restarting: Mutex::default(),
            monitors: Mutex::default(),
            counted: Mutex::default(),
            scenario,
        });
        for host in hosts {
            // The servers come first.
            if matches!(host, Host::Client(_)) {
                world.booted.cancel();
            }
            Process::start(&world, host).await;
        }
        world
    }

    /// Makes calls and injects faults, and waits until all of them have ended.
    pub(crate) async fn run_workload(self: &Arc<Self>) {
        let mut rng = self.rng();
        let (mut calls, mut faults) = (JoinSet::new(), JoinSet::new());
        // Calls have to be frequent to meet the handovers of short-lived connections.
        let max_gap_millis = 8
            << rng.u32(if self.has(Feature::ShortAges) {
                2..5
            } else {
                0..9
            });
        let steps_per_fault = rng.u32(2..10);
        let steps = rng.u32(5..40);
        let flood_step = rng.u32(..steps);
        let peak_step = self.rng().u32(..steps);
        for step in 0..steps {
            if rng.u32(..steps_per_fault) == 0 {
                faults.spawn(faults::inject(Arc::clone(self)));
            }
            // A fault or a connection's GOAWAY may also come before the first call.
            if step == 0 && rng.bool() {
                sleep(self.duration(2000)).await;
            }
            if step == peak_step && self.has(Feature::Overload) {
                self.run_peak(&mut calls).await;
            }
            let is_flood = step == flood_step && self.has(Feature::Floods);
            let load = if is_flood { Load::Flood } else { Load::Normal };
            if let Some(host @ Host::Client(_)) = self.start_calls(&mut calls, load).await
                && self
                    .scenario
                    .sometimes(Feature::ShortLivedClients, 3, &mut rng)
            {
                faults.spawn(faults::restart_soon(Arc::clone(self), host));
            }
            let is_idle = self.scenario.sometimes(Feature::IdlePeriods, 4, &mut rng);
            sleep(self.duration(if is_idle { 60_000 } else { max_gap_millis })).await;
        }
        self.expect("all restarts end", faults.join_all()).await;
        self.expect("all calls end", calls.join_all()).await;
    }

    /// Starts calls faster than the replicas' disks can serve them, for a few timeouts.
    async fn run_peak(self: &Arc<Self>, calls: &mut JoinSet<CallEnd>) {
        let service_time = Duration::from_millis(2) + self.duration(40);
        for _ in 0..PEAK_STEPS {
            self.start_calls(calls, Load::Peak(service_time)).await;
            sleep(service_time).await;
        }
    }

    /// Starts some calls in one process, and returns its host.
    async fn start_calls(
        self: &Arc<Self>,
        calls: &mut JoinSet<CallEnd>,
        load: Load,
    ) -> Option<Host> {
        let mut rng = self.rng();
        let mut callers = self.running();
        callers.retain(|process| !self.restarting().contains(&process.host));
        callers.retain(|process| !Target::all(self, process).is_empty());
        let process = rng.choice(callers)?;
        let is_burst =
            load == Load::Normal && self.scenario.sometimes(Feature::Bursts, 8, &mut rng);
        let count = if load == Load::Flood {
            rng.usize(NodeErrors::CAPACITY..3 * NodeErrors::CAPACITY)
        } else {
            rng.usize(1..=if is_burst { 80 } else { 4 })
        };
        for (target, mut plan) in (0..count).filter_map(|_| caller::draw(self, &process)) {
            match load {
                Load::Normal => {}
                Load::Flood => plan.shrink(),
                Load::Peak(service_time) => plan.join_peak(service_time),
            }
            // The first poll sends the call, so calls are sent in the order of their ids.
            let mut call = caller::call(self, &process, target, plan, None);
            if futures::poll!(unconstrained(&mut call)).is_pending() {
                calls.spawn(delayable(call));
            }
        }
        Some(process.host)
    }

    /// Checks that every process reaches all of its peers again, and that background work ends.
    pub(crate) async fn recover(self: &Arc<Self>) {
        for process in self.running() {
            let what = format!("process {} reaches all peers", process.id);
            self.eventually(&what, async || self.probe(&process).await)
                .await;
        }
        self.expect(
            "the reads and the reply stream end",
            fairness::watch_beside_reads(self),
        )
        .await;
        let is_idle = |process: &Arc<Process>| {
            process
                .manager()
                .is_none_or(|manager| manager.calls_in_flight() == 0)
        };
        self.eventually("all handlers and stragglers end", async || {
            self.running().iter().all(is_idle)
                && self.history().runs.iter().all(|run| run.end.is_some())
        })
        .await;
        self.finished.cancel();
        // Reports of panics in one-way handlers may still be in transit.
        if self.has(Feature::PanickingHandlers) && self.scenario.mode == Mode::Simulated {
            sleep(MAX_TRANSIT).await;
        }
    }

    async fn probe(self: &Arc<Self>, process: &Process) -> bool {
        let targets = Target::all(self, process);
        let calls_clients =
            self.has(Feature::ReverseCalls) && matches!(process.host, Host::Server(_));
        let mut succeeded = calls_clients == targets.iter().any(|target| target.is_reverse);
        // The clients come first, because their nodes last only as long as their connections.
        for target in targets.into_iter().rev() {
            let peers = if target.is_reverse {
                self.scenario.clients
            } else {
                self.scenario.servers
            };
            if target.nodes.size() < peers as usize {
                succeeded = false;
                continue;
            }
            for &lane in lanes(&self.scenario) {
                let plan = Plan::probe(&self.scenario, peers as usize, lane);
                let call = caller::call(self, process, target.clone(), plan, None);
                succeeded &= call.await == CallEnd::Completed;
            }
        }
        succeeded
    }

    /// Shuts down the clients and then the servers, and checks that no task is left.
    pub(crate) async fn shut_down(&self) {
        let (clients, servers): (Vec<_>, Vec<_>) = self
            .running()
            .into_iter()
            .partition(|process| matches!(process.host, Host::Client(_)));
        for processes in [clients, servers] {
            let exits = processes.iter().map(|process| process.exit(self, true));
            self.expect("all shutdowns end", join_all(exits)).await;
        }
        for (process, node) in std::mem::take(&mut *self.counted.lock().unwrap()) {
            let lost = &mut self.history().processes[process].lost_messages;
            *lost.entry(node.id()).or_default() += node.lost_messages() as usize;
        }
        self.eventually("all tasks end", async || {
            let mut monitors = self.monitors();
            while monitors.try_join_next().is_some() {}
            monitors.is_empty() && Handle::current().metrics().num_alive_tasks() == 0
        })
        .await;
    }

    /// Adds the losses of `nodes` to the history at the end of the run.
    pub(crate) fn count_losses(&self, process: usize, nodes: impl IntoIterator<Item = Node>) {
        let nodes = nodes.into_iter().map(|node| (process, node));
        self.counted.lock().unwrap().extend(nodes);
    }

    /// Adds the stalls and the failed connections to the history.
    pub(crate) fn complete_history(&self) {
        faults::record_connections(self);
        let stalls = self.delays.stalls().into_iter();
        self.history().stalls = stalls
            .map(|stall| self.time_of(stall.start)..self.time_of(stall.end))
            .collect();
    }

    /// Records a violation unless `future` completes.
    async fn expect(&self, what: &str, future: impl Future) {
        let limit = Duration::from_secs(match self.scenario.mode {
            // A run that has already failed must not keep reconnecting for long.
            _ if !self.history().violations.is_empty() => 20,
            Mode::Simulated => 600,
            Mode::Real => 60,
        });
        if timeout(limit, future).await.is_err() {
            self.violation(format!(
                "everything ends: expected that {what} within {limit:?}"
            ));
        }
    }

    /// Records a violation unless `condition` comes true.
    async fn eventually(&self, what: &str, condition: impl AsyncFn() -> bool) {
        let retry = async {
            let mut interval = Duration::from_millis(5);
            while !condition().await {
                sleep(interval).await;
                interval += interval / 2;
            }
        };
        self.expect(what, retry).await;
    }

    pub(crate) fn violation(&self, violation: String) {
        self.history().violations.push(violation);
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.scenario.has(feature)
    }

    pub(crate) fn now(&self) -> Duration {
        self.start.elapsed()
    }

    pub(crate) fn time_of(&self, instant: Instant) -> Duration {
        instant - self.start
    }

    pub(crate) fn rng(&self) -> Rng {
        self.rng.lock().unwrap().fork()
    }

    pub(crate) fn duration(&self, max_millis: usize) -> Duration {
        self.scenario.duration(max_millis, &mut self.rng())
    }

    pub(crate) fn process(&self, host: Host) -> Option<Arc<Process>> {
        self.processes().get(&host).cloned()
    }

    pub(crate) fn running(&self) -> Vec<Arc<Process>> {
        self.processes().values().cloned().collect()
    }

    pub(crate) fn budget(&self) -> MutexGuard<'_, Budget> {
        self.budget.lock().unwrap()
    }

    pub(crate) fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap()
    }

    pub(crate) fn network(&self) -> MutexGuard<'_, Network> {
        self.network.lock().unwrap()
    }

    pub(crate) fn processes(&self) -> MutexGuard<'_, BTreeMap<Host, Arc<Process>>> {
        self.processes.lock().unwrap()
    }

    pub(crate) fn restarting(&self) -> MutexGuard<'_, BTreeSet<Host>> {
        self.restarting.lock().unwrap()
    }

    pub(crate) fn monitors(&self) -> MutexGuard<'_, JoinSet<()>> {
        self.monitors.lock().unwrap()
    }
}
