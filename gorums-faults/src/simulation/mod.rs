//! Randomized simulation of a whole system.

mod effects;
mod injector;
mod interlude;
mod main_loop;
mod minority;
mod network;
mod operator;
mod plan;
mod report;
mod schedule;
mod shrink;
mod socket;
mod summary;
mod world;

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Formatter};
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use futures::FutureExt;
use gorums_runtime::{Manager, ManagerBuilder, Method, NodeId, Server, System};

use crate::clients::{Client, Clients, HistoryOf};
use crate::disk::Disk;
use crate::executor::panics;
use crate::facts::Disagreement;
use crate::fault::Fault;
use crate::history::History;
use crate::seeds::{self, Failure};
use crate::sync::lock;
use crate::text::escape_lines;
use crate::trace::{Formats, Level, Trace};
use crate::workload::{KindCheck, KindReport, Workload};
use crate::{unchecked, watchdog};

use operator::OperatorFailed;
use plan::{Plan, Settings};
use report::FailedRun;
use summary::Summary;
use world::Setup;

/// A system of replicas and clients that runs in simulated time under random [faults](Fault).
///
/// First the clients perform random operations while faults are injected. Then the faults heal, and
/// the system must [make progress](crate#progress) again. The seed determines the faults, the
/// operations and all delays, provided that the code under test is
/// [deterministic](crate#determinism).
///
/// # Kinds of seed
///
/// Three in ten seeds run a *chain*: each fault takes one replica out just after a note, a new
/// fact, a message or a commit, and lasts until the next one. About one in seven runs a *storm*,
/// which loses and delays a third of all calls. One in ten runs a *crash loop*, which crashes
/// replicas around slow commits. All three lose many operations, so an undecided check does not
/// fail these seeds.
///
/// # Limits
///
/// * Time has a resolution of 1 ms. Timers may fire late by 2% of the time scale.
/// * Panics are detected with a panic hook, which is restored at the start of each run and each
///   replica. A hook that replaces it in between hides panics, and a parallel run can miss one
///   during that check.
/// * If a failure causes a panic in the same step, the report may name only that panic.
/// * Shrinking can keep faults that only lead to a lucky timing. The diagram can omit a distant
///   cause, and shows only the operations that the report annotates.
/// * Traces omit the calls of a replica to itself, the method names of plain gRPC calls, and the
///   client that stated a fact or a note. Those of a failure that does not repeat may lack the
///   contents of messages and commits.
pub struct Simulation<C: Client> {
    setup: Setup,
    clients: Clients<C>,
    settings: Settings,
    formats: Formats,
}

impl<C: Client> Simulation<C> {
    /// Creates a simulation of the replicas 1 to `replicas`. `replica` creates a replica's services
    /// from its system and its disk, at the start and after each crash. A crash ends all tasks that
    /// the replica has spawned.
    pub fn new<S: Into<Server>>(
        replicas: u32,
        replica: impl Fn(&System, Disk) -> S + Send + Sync + 'static,
        clients: Clients<C>,
    ) -> Self {
        Self {
            setup: Setup {
                replica: Box::new(move |system, disk| replica(system, disk).into()),
                replica_options: Vec::new(),
                client_options: Vec::new(),
                may_lose_disk: Box::new(|_| false),
                operators: Vec::new(),
                before_faults: Vec::new(),
                after_faults: Vec::new(),
            },
            settings: Settings::new(replicas, clients.count),
            clients,
            formats: Formats::default(),
        }
    }

    /// States that the protocol makes [progress](crate#progress) while any `failures` replicas are
    /// down.
    ///
    /// After the fault phase, that many replicas stay down, and the others must serve every client
    /// and every [kind](Clients::kinds) of operation. So clients must fail over to another replica.
    /// Then the same is required with all replicas, also if `failures` is 0.
    ///
    /// The replicas are crashed or isolated. If the simulation is [`without`](Self::without) both
    /// faults, they are isolated.
    #[must_use]
    pub fn tolerates(mut self, failures: u32) -> Self {
        self.settings.tolerated = Some(failures);
        self
    }

    /// Scales the durations of faults, and the clients' pauses, to a timeout of the protocol, such
    /// as its lease or its election timeout. Seeds use between half and twice this scale, and a
    /// crash or partition lasts up to five scales.
    ///
    /// By default, the scale varies between 200 ms and four times the timeout of the clients' first
    /// call, but is at most 5 s. An explicit scale is at least 1 ms.
    #[must_use]
    pub fn time_scale(mut self, timeout: Duration) -> Self {
        self.settings.time_scale = Some(timeout.max(Duration::from_millis(1)));
        self
    }

    /// Sets the length of the fault phase in simulated time. The default is 10 or 25
    /// [time scales](Self::time_scale), depending on the seed.
    #[must_use]
    pub fn unrest(mut self, duration: Duration) -> Self {
        self.settings.unrest = Some(duration);
        self
    }

    /// Sets how much simulated time the system has to [serve every client](Client::last) after the
    /// faults heal. The default is 20 times the clients' timeout, between 10 s and 100 s, and at
    /// least 20 times an explicit [time scale](Self::time_scale).
    #[must_use]
    pub fn recovery(mut self, longest: Duration) -> Self {
        self.settings.recovery = Some(longest);
        self
    }

    /// Lets each replica's clock run at varying rates between `1 - max` and `1 + max`. This affects
    /// tokio's `Instant` and timers, and [`wall_clock`](gorums_runtime::wall_clock). Use a large value such
    /// as 0.2, both here and in the protocol: a realistic drift rarely matters in a run of a few
    /// seconds.
    ///
    /// # Panics
    ///
    /// Unless `0 <= max < 1`.
    #[must_use]
    pub fn clock_drift(mut self, max: f64) -> Self {
        assert!(
            (0.0..1.0).contains(&max),
            "clock drift must be at least 0 and less than 1 (0.1 is 10%), not {max}"
        );
        self.settings.max_drift = max;
        self
    }

    /// Lets the [clocks](gorums_runtime::wall_clock) of any two machines differ by up to `max` at the start
    /// of a run.
    #[must_use]
    pub fn clock_offset(mut self, max: Duration) -> Self {
        self.settings.max_offset = max;
        self
    }

    /// Lets commits fail while their replica keeps running. After the first failure, all its
    /// commits fail until the simulator restarts it. A panic during that time counts as a crash,
    /// not as a bug.
    #[must_use]
    pub fn disk_errors(mut self) -> Self {
        self = self.without(Fault::DiskError);
        self.settings.faults.push(Fault::DiskError);
        self
    }

    /// Lets replicas crash, [lose](crate::SimulatedDisk::lose) their disks, and restart later on
    /// empty ones. Every seed tries this several times, in addition to its other faults.
    ///
    /// The simulator calls `may_lose` just before each loss. If it returns `true`, that replica
    /// loses its disk at once; otherwise the fault is skipped. So a test can count the losses that
    /// its protocol has not repaired yet. Create such state in the closure that you pass to
    /// [`seeds`](Self::seeds), because a seed may run several times.
    ///
    /// [`tolerates`](Self::tolerates) takes replicas down regardless of lost disks, so the protocol
    /// must then survive both at once.
    #[must_use]
    pub fn lost_disks(mut self, may_lose: impl Fn(NodeId) -> bool + 'static) -> Self {
        self = self.without(Fault::DiskLoss);
        self.settings.faults.push(Fault::DiskLoss);
        self.setup.may_lose_disk = Box::new(may_lose);
        self
    }

    /// Disables a kind of fault that the protocol is not meant to tolerate. Disabling
    /// [`Fault::Crash`] also disables [`Fault::PowerFailure`].
    #[must_use]
    pub fn without(mut self, fault: Fault) -> Self {
        self.settings.faults.retain(|&other| other != fault);
        if fault == Fault::Crash {
            self.settings
                .faults
                .retain(|&other| other != Fault::PowerFailure);
        }
        self
    }

    /// Runs `task` to its end before the clients, the operators and the faults start. Use it to found
    /// a cluster, which may need all replicas at once. Several such tasks run one after another.
    ///
    /// The task gets a manager and a host as an [operator](Self::operator) does. The links and the
    /// disks already have the seed's delays, so repeat a call that times out. The run fails if the
    /// task returns an error, or takes more than 100 s.
    #[must_use]
    pub fn before_faults<F>(mut self, task: impl Fn(Manager) -> F + 'static) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        let boxed = move |manager| task(manager).boxed_local();
        self.setup.before_faults.push(Box::new(boxed));
        self
    }

    /// Runs `task` to its end once the faults have healed, and before the clients' progress is checked.
    /// Use it to wait for the last command of an [operator](Self::operator), so that the clients check
    /// its result. The operators keep running meanwhile, and the clients wait.
    ///
    /// In other respects, the task is like that of [`before_faults`](Self::before_faults).
    #[must_use]
    pub fn after_faults<F>(mut self, task: impl Fn(Manager) -> F + 'static) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        let boxed = move |manager| task(manager).boxed_local();
        self.setup.after_faults.push(Box::new(boxed));
        self
    }

    /// Adds an operator: a task that administers the system, for example by replacing
    /// [lost disks](Self::lost_disks). Each call adds another one.
    ///
    /// The task gets a manager of all replicas, with the [clients' options](Self::client_managers).
    /// It has its own host, whose links suffer the same faults as a client's. Its calls are not
    /// part of the history, and do not affect the [time scale](Self::time_scale).
    ///
    /// The task starts with the clients, and continues after the faults have healed. The run does not
    /// wait for it, but drops it at the end, so it may loop forever. If it returns an error or
    /// panics, the run fails. The functions of `fastrand` give it numbers that repeat with the
    /// seed.
    ///
    /// ```
    /// # use gorums_faults::{Client, Failure, Simulation};
    /// # use gorums_runtime::Manager;
    /// # use std::time::Duration;
    /// # async fn replace_lost_disks(_: &Manager) -> Result<(), Failure> { Ok(()) }
    /// # fn example<C: Client>(simulation: Simulation<C>) -> Simulation<C> {
    /// simulation.operator(|manager| async move {
    ///     loop {
    ///         tokio::time::sleep(Duration::from_millis(fastrand::u64(1..500))).await;
    ///         replace_lost_disks(&manager).await?;
    ///     }
    /// })
    /// # }
    /// ```
    #[must_use]
    pub fn operator<F>(mut self, task: impl Fn(Manager) -> F + 'static) -> Self
    where
        F: Future<Output = Result<(), Failure>> + 'static,
    {
        let boxed = move |manager| task(manager).boxed_local();
        self.setup.operators.push(Box::new(boxed));
        self
    }

    /// Makes traces and diagrams show the messages of method `M` with their field names, as in
    /// `show::<register_gorums::methods::Write>()`. By default they show field numbers.
    #[must_use]
    pub fn show<M: Method<Request: Debug, Reply: Debug>>(mut self) -> Self {
        self.formats.add::<M>();
        self
    }

    /// Names each request of method `M` in traces and diagrams. Use it if one method carries many
    /// kinds of messages, such as the encoded messages of a consensus library. Only some runs of a
    /// seed call `label`, so it must not panic or draw random numbers.
    ///
    /// For example, `label::<methods::Step>(|step| kind_of(&step.bytes))` makes an arrow say
    /// "MsgAppend" instead of "Step".
    #[must_use]
    pub fn label<M: Method>(
        mut self,
        label: impl Fn(&M::Request) -> String + Send + Sync + 'static,
    ) -> Self {
        self.formats.add_label::<M>(label);
        self
    }

    /// Sets options of the manager of each client and each [operator](Self::operator). The
    /// simulator adds the nodes and the connector.
    ///
    /// ```
    /// # use gorums_faults::{Client, Simulation};
    /// # use std::time::Duration;
    /// # fn example<C: Client>(simulation: Simulation<C>) -> Simulation<C> {
    /// simulation.client_managers(|manager| manager.default_timeout(Duration::from_secs(1)))
    /// # }
    /// ```
    #[must_use]
    pub fn client_managers(
        mut self,
        configure: impl Fn(ManagerBuilder) -> ManagerBuilder + 'static,
    ) -> Self {
        self.setup.client_options.push(Box::new(configure));
        self
    }

    /// Sets options of the manager in each replica's [`System`], at the start and after each crash.
    /// The simulator adds the members and the connector.
    #[must_use]
    pub fn replica_managers(
        mut self,
        configure: impl Fn(ManagerBuilder) -> ManagerBuilder + 'static,
    ) -> Self {
        self.setup.replica_options.push(Box::new(configure));
        self
    }

    /// Runs one simulation per seed, on all processors, and prints a summary of the operations and
    /// faults.
    ///
    /// The environment variable `SEEDS=10000` sets the number of seeds. `SEED=7` runs only that
    /// seed, and prints its operations, messages, commits and faults.
    ///
    /// # Unchecked seeds
    ///
    /// In these cases a seed passes unchecked, with a warning that the test harness does not hide:
    ///
    /// * Code inside `spawn_blocking` panics or states a fact. Unwrap its result, and state the
    ///   fact, in the task that awaits it.
    /// * A [`Cluster`](crate::Cluster) runs outside [`simulate`](crate::simulate), and so ignores
    ///   panics and facts. Two clusters that overlap ignore facts.
    /// * Within `simulate`, a task that the test itself has spawned panics.
    /// * No operation returns, as without clients. Invariants run only when one does.
    /// * No operation returns before the faults heal. This causes a warning if it holds for more than
    ///   a tenth of the seeds, and for at least three.
    /// * A seed with extreme faults, such as a crash loop, is undecided.
    ///
    /// The simulator does not see threads that you start yourself, and within `simulate` it can
    /// miss facts and panics before a cluster's replicas run.
    ///
    /// # Panics
    ///
    /// If a [run](Self::run) fails. Its seed is printed at once, and the run is then shrunk to the
    /// faults and clients that the failure needs. The message has the seed, the failure, those
    /// faults, and the path of a space-time diagram. A failure that does not
    /// [repeat](crate#determinism) is reported without shrinking.
    #[track_caller]
    pub fn seeds(seeds: Range<u64>, simulation: impl Fn(u64) -> Self + Sync) {
        let summary = Mutex::new(Summary::default());
        let failed_traces = Mutex::new(BTreeMap::new());
        let level = trace_level(Level::Outline);

        let first_failure = seeds::first_failure(&seeds::selected(seeds), &|seed| {
            let instance = simulation(seed);
            let plan = instance.plan(seed)?;
            let mut run = instance.run_plan(&plan, level, KindCheck::Warn);
            if run.failed_late {
                // The test has not asked for the further operations, and may not expect them.
                let warning = run.result.err();
                run = simulation(seed).run_plan(&plan, Level::Outline, KindCheck::Skip);
                run.kinds.warning = warning;
            }

            let history = match run.result {
                Ok(history) => history,
                // Many seeds may be undecided, and their reports have no trace.
                Err(failure) if seeds::is_undecided(&failure) => return Err(failure),
                Err(failure) => {
                    lock(&failed_traces).insert(seed, run.trace);
                    return Err(failure);
                }
            };

            if run.is_undecided {
                lock(&summary).undecided += 1;
                return Ok(());
            }
            lock(&summary).add(&plan, &instance.clients, &history, &run.trace, run.kinds);
            Ok(())
        });

        let Some((seed, failure)) = first_failure else {
            let summary = lock(&summary);
            if let Some(warning) = summary.warning() {
                unchecked::warn(&warning);
            }
            summary.warn_if_unchecked();
            println!("{summary}");
            return;
        };

        let kind_check = if always_fails(&failure) {
            KindCheck::Warn
        } else {
            KindCheck::Skip
        };
        let trace = lock(&failed_traces).remove(&seed);
        let report = match (simulation(seed).plan(seed), trace) {
            (Ok(plan), Some(trace)) => {
                report::report(plan, FailedRun { failure, trace }, &|plan, level| {
                    let run = simulation(seed).run_plan(plan, level, kind_check);
                    Some(FailedRun {
                        failure: run.result.err()?,
                        trace: run.trace,
                    })
                })
            }
            _ => failure.to_string(),
        };
        panic!("SEED={seed}: {}", escape_lines(&report));
    }

    /// Runs one seed without shrinking, and returns the history of the clients' operations. If the
    /// environment variable `SEED` is set, it prints a trace, and writes a diagram if the run
    /// fails.
    ///
    /// Unlike [`seeds`](Self::seeds), it checks the [progress](crate#progress) of each kind of
    /// operation only if the test asks for that.
    ///
    /// If the code under test blocks the thread for 30 s of real time (`HANG_SECONDS`), the process
    /// prints the seed and exits.
    ///
    /// # Errors
    ///
    /// If a model or an invariant is violated, a [fact](gorums_runtime::facts) has two values, a
    /// replica or a client panics, an [operator](Self::operator) fails, the system does not recover
    /// in time, or a replica does not start.
    pub fn run(self, seed: u64) -> Result<History<C::Operation, C::Outcome>, Failure> {
        let plan = self.plan(seed)?;
        let run = self.run_plan(&plan, trace_level(Level::Faults), KindCheck::Skip);
        let Run { result, trace, .. } = run;

        if run.is_undecided {
            watchdog::report(&format!(
                "warning: SEED={seed} lost too many operations to check its history"
            ));
        }
        if let Ok(history) = &result {
            let mut summary = Summary::default();
            summary.add(&plan, &self.clients, history, &trace, KindReport::default());
            summary.warn_if_unchecked();
            if let Some(warning) = summary.warning() {
                eprintln!("warning: SEED={seed}: {warning}");
            }
        }

        if let Err(failure) = &result
            && seeds::is_single()
        {
            let diagram = report::explain(seed, failure, &trace).diagram;
            println!("{}", report::write_files(seed, &diagram, &trace));
        }
        result
    }

    fn plan(&self, seed: u64) -> Result<Plan, Failure> {
        if self.settings.replicas == 0 {
            return Err("a simulation needs at least one replica".into());
        }

        let replicas = self.settings.replicas;
        if let Some(failures) = self.settings.tolerated
            && failures >= replicas
        {
            let reason = format!(
                "{replicas} replicas cannot tolerate {failures} failures; pass a smaller number to `tolerates`"
            );
            return Err(reason.into());
        }

        Ok(Plan::draw(&self.settings, seed))
    }

    /// Runs a plan. `kind_check` applies unless the test states what its protocol tolerates.
    fn run_plan(&self, plan: &Plan, level: Level, mut kind_check: KindCheck) -> Run<C> {
        if self.settings.tolerated.is_some() {
            kind_check = KindCheck::Require;
        }

        let trace = Trace::new(level, self.formats.clone());
        let workload = Workload::new(&self.clients, &trace, kind_check);
        let checks_recovery = self.clients.checks_recovery;
        let result = main_loop::run(plan, &self.setup, &trace, checks_recovery, &|environment| {
            workload.run(environment).boxed_local()
        });

        let failed_late =
            workload.has_passed() && result.as_ref().is_err_and(|failure| !always_fails(failure));
        let mut result = workload.check(result);
        let is_undecided = plan.is_extreme && result.as_ref().is_err_and(seeds::is_undecided);
        if is_undecided {
            result = Ok(workload.history());
        }

        if level == Level::Outline && result.is_err() && !failed_late {
            // A panic in the test's formatting must not hide the failure.
            panics::ignore(|| workload.describe_operations());
        }

        let kinds = workload.report.take();
        Run {
            result,
            trace,
            kinds,
            failed_late,
            is_undecided,
        }
    }
}

struct Run<C: Client> {
    result: Result<HistoryOf<C>, Failure>,
    trace: Trace,
    kinds: KindReport,
    /// Whether the run failed only after it had passed, in the operations for [`KindCheck::Warn`].
    failed_late: bool,
    /// Whether the run passes only because its plan is too [extreme](Plan::is_extreme) for the
    /// model.
    is_undecided: bool,
}

/// Returns whether a failure counts even in the further operations for [`KindCheck::Warn`].
fn always_fails(failure: &Failure) -> bool {
    failure.is::<Disagreement>() || failure.is::<OperatorFailed>()
}

fn trace_level(default: Level) -> Level {
    if seeds::is_single() {
        Level::Print
    } else {
        default
    }
}

impl<C: Client> Debug for Simulation<C> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation")
            .field("clients", &self.clients)
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}
