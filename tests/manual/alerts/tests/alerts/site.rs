//! Three members and a client, each with the metrics that its process would export.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use gorums_runtime::interceptors::ServerInterceptor;
use gorums_runtime::metrics::Metrics;
use gorums_runtime::testing::{Link, Systems, systems_with};
use gorums_runtime::{
    CallOptions, Context, ManagerBuilder, MethodDescriptor, NodeId, Server, System, SystemBuilder,
};
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered::{Request, Wish};
use tests::{MS, SECOND, closure_replica};
use tokio::time::{Instant, interval, sleep};
use tonic::{Code, Status};

use crate::{MINUTE, RULES};

pub(crate) const ONE: NodeId = NodeId::new(1);
pub(crate) const TWO: NodeId = NodeId::new(2);
pub(crate) const THREE: NodeId = NodeId::new(3);

pub(crate) const CLIENT: NodeId = NodeId::new(100);

/// The labels of the targets.
pub(crate) const JOB: &str = "orders";
pub(crate) const NAMESPACE: &str = "production";

pub(crate) const SCRAPE_INTERVAL: Duration = Duration::from_secs(15);

/// The timeout of the client's calls.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The value of each series at one time.
pub(crate) type Scrape = BTreeMap<String, String>;

/// A replica's response to calls.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Behavior {
    #[default]
    Answer,
    /// Answers one request at a time, each after this delay.
    AnswerAfter(Duration),
    /// Lets later requests start, and answers after the caller's timeout.
    MissTimeout,
    Fail(Code),
    Panic,
    RefuseToken,
    /// Never returns from a request with `Wish::Wait`, and keeps its turn.
    Hang,
}

/// The options of a [`Site`].
pub(crate) struct Setup {
    pub(crate) client: fn(ManagerBuilder) -> ManagerBuilder,
    pub(crate) server: fn(Server) -> Server,
    /// If unset, the members stand for standalone servers, which do not watch each other.
    pub(crate) exports_peers: bool,
    pub(crate) duration: Duration,
    pub(crate) namespace: &'static str,
    /// Whether the targets have the label `pod`.
    pub(crate) has_pods: bool,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            client: |client| client,
            server: |server| server,
            exports_peers: true,
            duration: 12 * MINUTE,
            namespace: NAMESPACE,
            has_pods: false,
        }
    }
}

impl Setup {
    pub(crate) fn pods() -> Self {
        Self {
            has_pods: true,
            ..Self::default()
        }
    }
}

#[derive(Debug, Default)]
struct Process {
    metrics: Metrics,
    behavior: Behavior,
}

impl Process {
    /// Returns the metrics in Prometheus's text format.
    fn export(&self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(self.metrics.clone()));

        let mut text = String::new();
        encode(&mut text, &registry).expect("a string has room");
        text
    }
}

/// The running processes. Clones share them.
#[derive(Clone, Debug, Default)]
struct Processes(Arc<Mutex<BTreeMap<NodeId, Process>>>);

impl Processes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Process>> {
        self.0.lock().expect("no test panics with the lock")
    }

    /// Returns the metrics of a process, which are new after its restart.
    fn metrics(&self, id: NodeId) -> Metrics {
        self.lock().entry(id).or_default().metrics.clone()
    }

    fn behavior(&self, id: NodeId) -> Behavior {
        let behavior = self.lock().get(&id).map(|process| process.behavior);
        behavior.unwrap_or_default()
    }
}

/// An interceptor that refuses calls under [`Behavior::RefuseToken`].
struct CheckToken(Processes, NodeId);

impl ServerInterceptor for CheckToken {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    fn admit(&self, _: &MethodDescriptor, _: &Context) -> Result<(), Status> {
        let Self(processes, id) = self;
        match processes.behavior(*id) {
            Behavior::RefuseToken => Err(Status::unauthenticated("the token is wrong")),
            _ => Ok(()),
        }
    }
}

async fn handle(behavior: Behavior, ctx: Context, request: Request) -> Result<(), Status> {
    match behavior {
        Behavior::AnswerAfter(delay) => sleep(delay).await,
        Behavior::MissTimeout => {
            ctx.release();
            sleep(2 * TIMEOUT).await;
        }
        Behavior::Fail(code) => return Err(Status::new(code, "as wished")),
        // Unlike `panic!`, this spends no time on a backtrace.
        Behavior::Panic => std::panic::resume_unwind(Box::new("as wished")),
        Behavior::Hang if request.try_wish() == Ok(Wish::Wait) => pending().await,
        Behavior::Hang => sleep(10 * MS).await,
        Behavior::Answer | Behavior::RefuseToken => {}
    }
    Ok(())
}

/// The labels that tell the targets of a site apart.
struct Target {
    instance: String,
    pod: NodeId,
}

impl Target {
    fn of(id: NodeId) -> Self {
        Self {
            instance: id.to_string(),
            pod: id,
        }
    }
}

pub(crate) struct Site {
    pub(crate) systems: Systems,
    pub(crate) replicas: NumberedConfiguration,
    processes: Processes,
    /// The processes that Prometheus tries to scrape, whether they run or not.
    targets: Mutex<BTreeMap<NodeId, Target>>,
    /// The system time that stands for promtool's time zero.
    pub(crate) epoch: SystemTime,
    duration: Duration,
    namespace: &'static str,
    pub(crate) has_pods: bool,
}

impl Site {
    pub(crate) async fn new() -> Self {
        Self::with(Setup::default()).await
    }

    pub(crate) async fn with(setup: Setup) -> Self {
        let processes = Processes::default();

        let members = processes.clone();
        let configure = move |id, builder: SystemBuilder| {
            if !setup.exports_peers {
                return builder;
            }
            builder.manager(|manager| manager.metrics(&members.metrics(id)))
        };

        let members = processes.clone();
        let serve = move |system: &System| {
            let id = system.id();
            let replicas = members.clone();
            let handler = move |ctx, request| handle(replicas.behavior(id), ctx, request);
            let server = Server::new(closure_replica::service(handler))
                .intercept(CheckToken(members.clone(), id))
                .metrics(&members.metrics(id));
            (setup.server)(server)
        };
        let systems = systems_with(3, configure, serve).await.expect("members");

        let client = systems.client(CLIENT).metrics(&processes.metrics(CLIENT));
        let client = (setup.client)(client).connect_lazy().await;
        let replicas = NumberedConfiguration::new(client.expect("a client").configuration())
            .with_options(CallOptions::inherit().with_timeout(TIMEOUT));

        let ids = systems.ids().chain([CLIENT]);
        Self {
            targets: Mutex::new(ids.map(|id| (id, Target::of(id))).collect()),
            systems,
            replicas,
            processes,
            epoch: SystemTime::now(),
            duration: setup.duration,
            namespace: setup.namespace,
            has_pods: setup.has_pods,
        }
    }

    fn targets(&self) -> MutexGuard<'_, BTreeMap<NodeId, Target>> {
        self.targets.lock().expect("no test panics with the lock")
    }

    /// Adds a process to the targets, and returns its metrics.
    pub(crate) fn add_target(&self, id: NodeId) -> Metrics {
        self.targets().insert(id, Target::of(id));
        self.processes.metrics(id)
    }

    /// Gives a target a new address, as the recreation of its pod does.
    pub(crate) fn move_target(&self, id: NodeId) {
        let mut targets = self.targets();
        let target = targets.get_mut(&id).expect("a target");
        target.instance.push_str("-moved");
    }

    /// Adds a target for another port of a member's pod, which has no metrics.
    pub(crate) fn add_dead_port(&self, pod: NodeId) {
        let id = NodeId::new(200 + pod.get());
        let instance = id.to_string();
        self.targets().insert(id, Target { instance, pod });
    }

    pub(crate) fn drop_target(&self, id: NodeId) {
        self.targets().remove(&id);
    }

    pub(crate) fn node(&self, id: NodeId) -> NumberedNode {
        let node = self.replicas.node(id).expect("a member");
        node.with_options(CallOptions::inherit().with_timeout(TIMEOUT))
    }

    pub(crate) fn set(&self, id: NodeId, behavior: Behavior) {
        self.processes.lock().entry(id).or_default().behavior = behavior;
    }

    /// Returns the link from the client to a member.
    pub(crate) fn link(&self, id: NodeId) -> Link {
        self.systems.link(CLIENT, id)
    }

    /// Stops all traffic of a member, without closing its connections.
    pub(crate) fn silence(&self, id: NodeId) {
        self.systems.cut_off(id);
        self.systems.cut(CLIENT, id);
        self.systems.cut(id, CLIENT);
    }

    pub(crate) fn kill(&self, id: NodeId) {
        self.systems.kill(id);
        self.processes.lock().remove(&id);
    }

    /// Calls a majority every two seconds, until the test ends.
    pub(crate) fn call_majority(&self) {
        let replicas = self.replicas.clone();
        every(2 * SECOND, move || {
            replicas.aggregate(Request::default()).majority()
        });
    }

    /// Calls one node every two seconds, until the test ends.
    pub(crate) fn call_leader(&self, leader: NodeId) {
        let leader = self.node(leader);
        every(2 * SECOND, move || leader.call(Request::default()));
    }

    /// Scrapes all targets, until the scenario's duration is over.
    pub(crate) async fn scrape(&self) -> Vec<Scrape> {
        let end = Instant::now() + self.duration;
        let mut ticks = interval(SCRAPE_INTERVAL);
        let mut scrapes = Vec::new();
        while ticks.tick().await <= end {
            let targets = self.targets();
            let samples = targets
                .iter()
                .flat_map(|(&id, target)| self.scrape_target(id, target));
            scrapes.push(samples.collect());
        }
        scrapes
    }

    /// Returns `up` and the series that the rules use, with the labels that Prometheus would add.
    fn scrape_target(&self, id: NodeId, Target { instance, pod }: &Target) -> Scrape {
        let namespace = self.namespace;
        let mut target = format!(r#"job="{JOB}",namespace="{namespace}",instance="{instance}""#);
        if self.has_pods {
            target += &format!(r#",pod="{JOB}-{pod}""#);
        }
        let up = format!("up{{{target}}}");

        let Some(text) = self.processes.lock().get(&id).map(Process::export) else {
            return Scrape::from([(up, "0".to_owned())]);
        };

        let mut samples = Scrape::from([(up, "1".to_owned())]);
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (series, value) = line.rsplit_once(' ').expect("a value");
            let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
            if !RULES.contains(name) {
                continue;
            }

            let value = if name.ends_with("_timestamp_seconds") {
                self.since_epoch(value)
            } else {
                value.to_owned()
            };
            samples.insert(format!("{name}{{{target},{labels}"), value);
        }
        samples
    }

    /// Converts a Unix time to promtool's clock.
    fn since_epoch(&self, unix_time: &str) -> String {
        let unix_time: f64 = unix_time.parse().expect("a number");
        let epoch = self.epoch.duration_since(UNIX_EPOCH).expect("after 1970");
        (unix_time - epoch.as_secs_f64()).to_string()
    }
}

/// Starts a call in each period, without waiting for earlier calls, and ignores the results.
pub(crate) fn every<C>(period: Duration, call: impl Fn() -> C + Send + 'static)
where
    C: IntoFuture<IntoFuture: Send + 'static>,
{
    tokio::spawn(async move {
        loop {
            let call = call().into_future();
            tokio::spawn(async move { drop(call.await) });
            sleep(period).await;
        }
    });
}
