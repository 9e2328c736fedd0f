//! The main loop of a run.

use std::cell::{Cell, RefCell};
use std::mem;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use gorums_runtime::facts;
use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor};
use gorums_runtime::tonic::Status;
use tokio::sync::Notify;

use super::injector::Injector;
use super::interlude;
use super::minority::Minority;
use super::network::{MIN_LATENCY, whole_millis};
use super::operator::Operator;
use super::plan::Plan;
use super::world::{Setup, World};
use crate::executor::{Clock, Executor, MainFuture, capture, ensure_hook};
use crate::host::Host;
use crate::pacer::Pacer;
use crate::seeds::Failure;
use crate::sync::lock;
use crate::trace::{Event, Trace};
use crate::watchdog::Watchdog;
use crate::workload::{Environment, Outage, Recovery};

/// tokio does not reveal when its next timer is due, so idle processes are stepped at regular
/// ticks.
const TICKS_PER_SCALE: u32 = 50;

/// How long the faults wait for the first call, whose timeout sets the time scale.
const MAX_WAIT_FOR_CALL: Duration = Duration::from_millis(50);

/// Runs the clients that `workload` starts against the replicas, under the faults of `plan`.
pub(super) fn run<'a>(
    plan: &'a Plan,
    setup: &Setup,
    trace: &'a Trace,
    checks_recovery: bool,
    workload: &dyn Fn(Environment<'a>) -> LocalBoxFuture<'a, Result<(), Failure>>,
) -> Result<(), Failure> {
    let watchdog = Watchdog::exit_on_hang(plan.seed);
    // The runtime draws its jitter from this generator, and so may the code under test.
    fastrand::seed(plan.noise);
    ensure_hook();

    let mut world = World::new(plan, setup, trace)?;
    let clock = Clock::new(plan.settings.max_offset / 2, 0.0);
    let starts_replicas_first = !setup.before_faults.is_empty();
    if starts_replicas_first {
        world.start_all()?;
        interlude::before_faults(&mut world, clock, &watchdog)?;
    }

    let executor = world.executors.start(clock, world.now)?;
    let shared = Rc::new(Shared {
        pacer: Rc::new(Pacer::new(plan.pace, plan.time_scale(None))),
        calls: CallProbe::default(),
        checks_recovery,
        healed: Notify::new(),
        down: RefCell::default(),
        wants_all: Cell::new(false),
    });

    let mut operators = Vec::new();
    for (number, task) in (1..).zip(&setup.operators) {
        let host = Host::Operator(number);
        operators.push(Operator::start(host, task, clock, &mut world)?);
    }

    let managers = (1..=plan.settings.clients).map(|number| {
        // The test's options may need the runtime.
        executor.block_on(async {
            let manager = world.client_manager(Host::Client(number));
            manager.intercept(shared.calls.clone()).connect_lazy().await
        })
    });
    let clients = MainFuture::new(workload(Environment {
        seed: !plan.noise,
        managers: managers.collect::<Result<_, _>>()?,
        faults: Rc::clone(&shared).recovery(plan).map(Ok).boxed_local(),
        pacer: Some(Rc::clone(&shared.pacer)),
        idle_clients: &plan.idle_clients,
    }));

    let mut main_loop = MainLoop {
        plan,
        shared: &shared,
        phase: Phase::Starting,
        start: world.now,
        executor,
        clients,
        operators,
    };
    let started = if starts_replicas_first {
        Ok(())
    } else {
        world.start_all()
    };
    let result = started.and_then(|()| main_loop.run(&mut world, &watchdog));

    let MainLoop {
        executor,
        clients,
        operators,
        ..
    } = main_loop;
    // A run that is cut short already has its result, so the destructors of its clients may panic.
    let _ = capture(Host::Clients, || executor.block_on(async { drop(clients) }));
    executor.kill();
    for operator in operators {
        operator.kill();
    }
    result
}

/// The state that the loop shares with the clients.
struct Shared {
    pacer: Rc<Pacer>,
    calls: CallProbe,
    checks_recovery: bool,
    /// Notified at the end of the fault phase, and at the end of the outage that may follow.
    healed: Notify,
    /// The replicas that stay down after the fault phase.
    down: RefCell<Vec<Host>>,
    /// Set once the clients have been served without those replicas.
    wants_all: Cell<bool>,
}

impl Shared {
    /// Waits for the end of the fault phase.
    async fn recovery(self: Rc<Self>, plan: &Plan) -> Recovery {
        self.healed.notified().await;

        let limit = plan.recovery(self.calls.max_timeout());
        let replicas = self.down.take();
        let end = async move {
            self.wants_all.set(true);
            self.healed.notified().await;
        };
        let outage = (!replicas.is_empty()).then(|| Outage {
            replicas,
            end: end.boxed_local(),
        });
        Recovery { limit, outage }
    }
}

enum Phase<'a> {
    Starting,
    Faults(Injector<'a>),
    Outage(Minority),
    Recovery,
}

struct MainLoop<'a> {
    plan: &'a Plan,
    shared: &'a Shared,
    phase: Phase<'a>,
    /// The time at which the clients start.
    start: Duration,
    /// Runs all clients.
    executor: Executor,
    clients: MainFuture<'a, Result<(), Failure>>,
    operators: Vec<Operator<'a>>,
}

impl MainLoop<'_> {
    fn run(&mut self, world: &mut World<'_>, watchdog: &Watchdog) -> Result<(), Failure> {
        let mut next_tick = Duration::ZERO;
        loop {
            watchdog.feed();
            self.update_faults(world, watchdog)?;

            let is_tick = world.now >= next_tick;
            if is_tick {
                next_tick = world.now + self.tick();
            }
            self.step(world, is_tick)?;

            if let Some(result) = self.clients.output.take() {
                return result;
            }
            if world.now >= self.plan.deadline {
                return Ok(());
            }

            let next = self.next_event(world).min(next_tick);
            world.advance_to(next.max(world.now + MIN_LATENCY));
        }
    }

    fn tick(&self) -> Duration {
        let scale = match self.phase {
            Phase::Starting => return MIN_LATENCY,
            Phase::Faults(_) => self.shared.pacer.time_scale.get(),
            // Late timers must not be the reason why the system does not recover.
            Phase::Outage(_) | Phase::Recovery => self.plan.time_scale(Some(Duration::ZERO)) / 2,
        };
        whole_millis(scale / TICKS_PER_SCALE)
    }

    fn update_faults(&mut self, world: &mut World<'_>, watchdog: &Watchdog) -> Result<(), Failure> {
        if matches!(self.phase, Phase::Starting)
            && (self.shared.calls.has_seen_call() || world.now >= self.start + MAX_WAIT_FOR_CALL)
        {
            let scale = self.plan.time_scale(self.shared.calls.max_timeout());
            self.shared.pacer.time_scale.set(scale);
            // The clients may have installed a hook of their own.
            ensure_hook();
            let injector = Injector::new(self.plan, &self.shared.pacer, self.start, world.now);
            self.phase = Phase::Faults(injector);
        }

        if let Phase::Faults(injector) = &mut self.phase {
            injector.run_agenda(world)?;
            if world.now >= injector.end {
                self.end_faults(world, watchdog)?;
            }
        }

        if self.shared.wants_all.take() {
            let previous = mem::replace(&mut self.phase, Phase::Recovery);
            if let Phase::Outage(minority) = previous {
                minority.bring_back(world)?;
                self.start_recovery(world);
            }
        }
        Ok(())
    }

    fn end_faults(&mut self, world: &mut World<'_>, watchdog: &Watchdog) -> Result<(), Failure> {
        lock(&world.network).speed_up();
        for machine in &world.machines {
            machine.disk.speed_up();
        }
        interlude::after_faults(world, self.executor.clock, &mut self.operators, watchdog)?;

        if !self.shared.checks_recovery || self.plan.settings.tolerated.unwrap_or(0) == 0 {
            self.start_recovery(world);
            return Ok(());
        }

        let minority = Minority::take_down(self.plan, world);
        world
            .trace
            .detail(|| Event::Phase("all other faults have healed"));
        self.shared.down.replace(minority.hosts());
        self.shared.healed.notify_one();
        self.phase = Phase::Outage(minority);
        Ok(())
    }

    fn start_recovery(&mut self, world: &World<'_>) {
        world
            .trace
            .detail(|| Event::Phase("all faults have healed"));
        self.shared.healed.notify_one();
        self.phase = Phase::Recovery;
    }

    /// Steps the processes that have work, or all processes at a tick.
    fn step(&mut self, world: &mut World<'_>, is_tick: bool) -> Result<(), Failure> {
        for id in world.replicas() {
            if is_tick || world.machine(id).has_work() {
                let actions = world.step(id)?;
                if let Phase::Faults(injector) = &mut self.phase {
                    injector.react(id, &actions, world);
                }
            }
        }

        for operator in &mut self.operators {
            if is_tick || operator.has_work() {
                operator.step(world)?;
            }
        }

        if is_tick || self.clients_have_work() {
            self.step_clients(world)?;
        }
        Ok(())
    }

    fn step_clients(&mut self, world: &mut World<'_>) -> Result<(), Failure> {
        let (result, statements) = facts::collect(|| {
            capture(Host::Clients, || {
                self.executor
                    .step_with(world.now, &mut || self.clients.poll())
            })
        });
        world.check(Host::Clients, statements)?;

        // The clients' own failure comes before any panic of their destructors.
        let has_failed = matches!(self.clients.output, Some(Err(_)));
        if let Err(panicked) = result
            && !(has_failed && panicked.is_contained)
        {
            return Err(panicked.into());
        }

        lock(&world.network).flush(world.trace);
        Ok(())
    }

    fn clients_have_work(&self) -> bool {
        self.clients.is_woken() || self.executor.is_woken()
    }

    fn next_event(&self, world: &World<'_>) -> Duration {
        if self.clients_have_work()
            || self.operators.iter().any(Operator::has_work)
            || world.machines.iter().any(|machine| machine.has_work())
        {
            return world.now;
        }

        let arrival = lock(&world.network).next_arrival;
        match &self.phase {
            Phase::Faults(injector) => arrival.min(injector.next_time()),
            _ => arrival,
        }
    }
}

/// Records the longest timeout of the clients' calls, or zero if the calls have none.
#[derive(Clone, Default)]
struct CallProbe(Arc<Mutex<Option<Duration>>>);

impl CallProbe {
    fn has_seen_call(&self) -> bool {
        lock(&self.0).is_some()
    }

    fn max_timeout(&self) -> Option<Duration> {
        lock(&self.0).filter(|timeout| !timeout.is_zero())
    }
}

impl ClientInterceptor for CallProbe {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let mut max = lock(&self.0);
        let timeout = call.remaining().unwrap_or_default();
        *max = Some(timeout.max(max.unwrap_or_default()));
        Ok(None)
    }
}
