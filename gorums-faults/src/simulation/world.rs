//! The machines of a run and the network between them.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use gorums_runtime::errors::SystemError;
use gorums_runtime::facts::{self, Statement};
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Server, System};

use super::network::Network;
use super::operator::Task;
use super::plan::Plan;
use super::schedule::{Action, Trigger};
use super::socket::{self, Configure, SharedNetwork};
use crate::disk::{Disk, DiskEvent, SimulatedDisk};
use crate::executor::{Clock, Executor, Executors, Panicked, capture, ensure_hook};
use crate::facts::{Facts, subject};
use crate::fault::Fault;
use crate::host::Host;
use crate::seeds::Failure;
use crate::sync::lock;
use crate::trace::{Event, Trace, show_commit, truncate};

/// The factor by which each message reduces the weight of earlier messages in [`Machine::load`].
const LOAD_DECAY: f64 = 0.95;

/// The load that a message adds. A leader differs from its followers mainly by sending requests.
const REQUEST_LOAD: f64 = 3.0;
const REPLY_LOAD: f64 = 1.0;

const MAX_SPARE_EXECUTORS: usize = 128;

type MakeReplica = dyn Fn(&System, Disk) -> Server + Send + Sync;

/// The test's code that sets up the processes.
pub(super) struct Setup {
    pub(super) replica: Box<MakeReplica>,
    pub(super) replica_options: Vec<Box<Configure>>,
    pub(super) client_options: Vec<Box<Configure>>,
    pub(super) may_lose_disk: Box<dyn Fn(NodeId) -> bool>,
    pub(super) operators: Vec<Box<Task>>,
    pub(super) before_faults: Vec<Box<Task>>,
    pub(super) after_faults: Vec<Box<Task>>,
}

impl Setup {
    /// Returns the number of hosts for the test's tasks.
    fn operator_hosts(&self) -> usize {
        self.operators.len() + self.before_faults.len() + self.after_faults.len()
    }
}

/// The machine of a replica.
pub(super) struct Machine {
    pub(super) disk: SimulatedDisk,
    clock: Clock,
    process: Option<Executor>,
    pub(super) is_paused: bool,
    /// A decaying count of sent messages.
    load: f64,
}

impl Machine {
    /// Returns whether the replica is running with a working disk.
    pub(super) fn is_up(&self) -> bool {
        self.process.is_some() && self.disk.is_open()
    }

    /// Returns whether the replica should be stepped before the next tick.
    pub(super) fn has_work(&self) -> bool {
        !self.is_paused
            && self
                .process
                .as_ref()
                .is_some_and(|process| process.is_woken() || self.disk.is_writing())
    }
}

pub(super) struct World<'a> {
    pub(super) now: Duration,
    /// The replicas, then the clients, then the operators.
    pub(super) hosts: Vec<Host>,
    pub(super) machines: Vec<Machine>,
    pub(super) network: SharedNetwork,
    pub(super) executors: Executors,
    pub(super) trace: &'a Trace,
    facts: Facts,
    pub(super) setup: &'a Setup,
}

impl<'a> World<'a> {
    pub(super) fn new(plan: &Plan, setup: &'a Setup, trace: &'a Trace) -> Result<Self, Failure> {
        let mut rng = Rng::with_seed(plan.noise).fork().fork();
        let replicas = (1..=plan.settings.replicas).map(Host::Replica);
        let clients = (1..=plan.settings.clients).map(Host::Client);
        let operators = (1..=setup.operator_hosts() as u32).map(Host::Operator);
        let hosts: Vec<_> = replicas.chain(clients).chain(operators).collect();
        let network = Network::new(&hosts, plan.max_latency, &mut rng);
        let machines = plan.clocks.iter().map(|&clock| Machine {
            disk: SimulatedDisk::observed(rng.u64(..), plan.max_commit_time),
            clock,
            process: None,
            is_paused: false,
            load: 0.0,
        });

        let restarts: usize = plan
            .episodes
            .iter()
            .map(|episode| match episode.fault {
                Fault::Crash | Fault::DiskError | Fault::DiskLoss => 1,
                Fault::PowerFailure => plan.clocks.len(),
                _ => 0,
            })
            .sum();
        let spares = restarts + plan.settings.tolerated.unwrap_or(0) as usize;
        // The clients share one process.
        let processes =
            1 + setup.operator_hosts() + plan.clocks.len() + spares.min(MAX_SPARE_EXECUTORS);

        Ok(Self {
            now: Duration::ZERO,
            hosts,
            machines: machines.collect(),
            network: Arc::new(Mutex::new(network)),
            executors: Executors::with_capacity(processes)?,
            trace,
            facts: Facts::default(),
            setup,
        })
    }

    pub(super) fn replicas(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.machines.len() as u32
    }

    pub(super) fn machine(&mut self, id: u32) -> &mut Machine {
        &mut self.machines[id as usize - 1]
    }

    /// Returns the ids of the replicas, with the busiest last.
    pub(super) fn by_load(&self) -> Vec<u32> {
        let mut ids: Vec<_> = self.replicas().collect();
        ids.sort_by(|&a, &b| self.load(a).total_cmp(&self.load(b)));
        ids
    }

    fn load(&self, id: u32) -> f64 {
        self.machines[id as usize - 1].load
    }

    /// Counts a message that replica `id` has sent.
    fn add_load(&mut self, id: u32, trigger: Trigger) {
        for machine in &mut self.machines {
            machine.load *= LOAD_DECAY;
        }
        self.machine(id).load += match trigger {
            Trigger::Request => REQUEST_LOAD,
            _ => REPLY_LOAD,
        };
    }

    pub(super) fn advance_to(&mut self, now: Duration) {
        self.now = now;
        self.trace.set_time(now);
        lock(&self.network).deliver(now, self.trace);
    }

    /// Prepares a manager of all replicas for a client or an operator.
    pub(super) fn client_manager(&self, host: Host) -> ManagerBuilder {
        let options = &self.setup.client_options;
        let mut manager = socket::attach(&self.network, host, Manager::builder(), options);
        for (id, address) in socket::members(self.machines.len() as u32) {
            manager = manager.node(id, address);
        }
        manager
    }

    pub(super) fn start_all(&mut self) -> Result<(), Failure> {
        self.replicas().try_for_each(|id| self.start(id))
    }

    /// Starts a replica from its disk.
    pub(super) fn start(&mut self, id: u32) -> Result<(), Failure> {
        let host = Host::Replica(id);
        let members = socket::members(self.machines.len() as u32);
        let machine = &mut self.machines[id as usize - 1];
        let process = machine
            .process
            .insert(self.executors.start(machine.clock, self.now)?);

        let options = &self.setup.replica_options;
        let main = async {
            let system = System::builder(NodeId::new(id), members)
                .manager(|manager| socket::attach(&self.network, host, manager, options))
                .accept(socket::listen(&self.network, host))
                .await?;
            let running = system.serve((self.setup.replica)(&system, machine.disk.open()))?;
            tokio::spawn(async move {
                let _until_crash = (system, running);
                std::future::pending::<()>().await;
            });
            Ok::<_, SystemError>(())
        };

        let (result, statements) = facts::collect(|| capture(host, || process.block_on(main)));
        self.check(host, statements)?;
        result.inspect_err(|panicked| self.record_panic(host, panicked))??;

        // The replica may have installed a hook of its own.
        ensure_hook();
        self.step(id)?;
        Ok(())
    }

    pub(super) fn crash(&mut self, id: u32, rng: &mut Rng) {
        // The network and the disk go first, so that destructors can neither send nor commit.
        lock(&self.network).disconnect(Host::Replica(id), rng);
        self.fail_disk(id);

        let machine = self.machine(id);
        machine.is_paused = false;
        machine.load = 0.0;
        if let Some(process) = machine.process.take() {
            process.kill();
        }
    }

    pub(super) fn set_drift(&mut self, id: u32, drift: f64) {
        let machine = &mut self.machines[id as usize - 1];
        machine.clock.set_drift(self.now, drift);
        if let Some(process) = &mut machine.process {
            process.clock = machine.clock;
        }
    }

    pub(super) fn fail_disk(&mut self, id: u32) {
        self.machine(id).disk.crash();
        self.observe_disk(id);
    }

    /// Runs a replica at the current time, unless it is down or paused. Returns its actions.
    pub(super) fn step(&mut self, id: u32) -> Result<Vec<Action>, Failure> {
        let host = Host::Replica(id);
        let machine = &self.machines[id as usize - 1];
        let Some(process) = machine.process.as_ref().filter(|_| !machine.is_paused) else {
            return Ok(Vec::new());
        };
        let (result, statements) = facts::collect(|| capture(host, || process.step(self.now)));

        // Messages leave at the end of the step, after the commits that they acknowledge.
        let disk_actions = self.observe_disk(id);
        let mut actions = self.check(host, statements)?;
        let sends = lock(&self.network).flush(self.trace);
        for action in &sends {
            self.add_load(id, action.trigger);
        }

        let sends_early = !sends.is_empty() && self.machine(id).disk.has_pending();
        actions.extend(sends);
        if sends_early {
            actions.push(Trigger::SendDuringCommit.into());
        }
        actions.extend(disk_actions);

        if let Err(panicked) = result {
            self.record_panic(host, &panicked);
            if self.machine(id).disk.is_open() {
                return Err(panicked.into());
            }
            // Stopping is a correct reaction to a disk error.
            self.crash(id, &mut Rng::with_seed(0));
        }
        Ok(actions)
    }

    /// Records the statements of a step, and checks its facts.
    pub(super) fn check(
        &mut self,
        host: Host,
        statements: Vec<Statement>,
    ) -> Result<Vec<Action>, Failure> {
        let mut actions = Vec::new();
        for statement in statements {
            let (trigger, subject) = match statement {
                Statement::Note(text) => {
                    let text = truncate(text);
                    self.trace.detail(|| Event::Note {
                        host,
                        text: text.clone(),
                    });
                    (Trigger::Note, text)
                }
                Statement::Fact { name, key, value } => {
                    let subject = subject(name, &key);
                    self.trace.detail(|| Event::Fact {
                        host,
                        subject: subject.clone(),
                        value: truncate(value.clone()),
                    });

                    let is_new = self.facts.state(host, self.now, subject, value)?;
                    if !is_new {
                        continue;
                    }
                    (Trigger::Fact, name.to_owned())
                }
            };
            actions.push(Action {
                trigger,
                subject,
                label: None,
            });
        }
        Ok(actions)
    }

    pub(super) fn record_panic(&self, host: Host, panicked: &Panicked) {
        self.trace.detail(|| Event::Panic {
            host,
            text: panicked.to_string(),
        });
    }

    fn observe_disk(&mut self, id: u32) -> Vec<Action> {
        let mut actions = Vec::new();
        let host = Host::Replica(id);
        for (stage, payload) in self.machine(id).disk.take_events() {
            match stage {
                DiskEvent::Started => actions.push(Trigger::CommitStart.into()),
                DiskEvent::Written => actions.push(Trigger::CommitEnd.into()),
                DiskEvent::Lost => {}
            }
            self.trace.detail(|| Event::Commit {
                host,
                stage,
                changes: self.trace.content(|| show_commit(&payload)),
            });
        }
        actions
    }
}

impl Drop for World<'_> {
    fn drop(&mut self) {
        self.trace.close();
        for id in self.replicas() {
            self.crash(id, &mut Rng::with_seed(0));
        }
    }
}
