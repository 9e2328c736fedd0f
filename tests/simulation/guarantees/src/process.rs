//! Configures, starts and stops clients, servers and systems.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{pending, ready};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::NodeErrors;
use gorums_runtime::server::{Clients, Groups, Router, StreamLimits};
use gorums_runtime::simulation::delayable;
use gorums_runtime::simulation::without_credit;
use gorums_runtime::tonic::codec::CompressionEncoding::Zstd;
use gorums_runtime::{
    Backoff, Configuration, Manager, ManagerBuilder, NodeId, Server, System, Thrifty, Transport,
};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::history::{Exit, Lifetime, Report, StragglerLimits};
use crate::interceptors::{NumberMessages, PassThrough};
use crate::network::{ALIAS, ALIAS_NAME, Host};
use crate::plan::GROUPS;
use crate::proto::sim_gorums::SimReplicaServer;
use crate::quorum::Quorum;
use crate::replica::{Disk, Replica};
use crate::scenario::{Feature, log_uniform};
use crate::world::World;
use crate::{dns, tls};

pub(crate) const MAX_BACKOFF: Duration = Duration::from_millis(400);

/// The message size limit of servers with [`Feature::SmallLimits`].
pub(crate) const SMALL_MESSAGE_BYTES: usize = 200_000;

pub(crate) struct Process {
    pub(crate) id: usize,
    pub(crate) host: Host,
    role: Role,
    /// Shuts the server down when it is awaited, and aborts it when it is dropped. The lock also
    /// serializes changes of nodes, so that the losses of each node are counted once.
    shutdown: Mutex<Option<BoxFuture<'static, ()>>>,
    /// The connected clients whose errors are recorded.
    monitored: Mutex<BTreeSet<NodeId>>,
    /// The policies of [`Feature::SharedThrifty`].
    pub(crate) thrifty: Mutex<BTreeMap<(Vec<NodeId>, Quorum), Thrifty>>,
}

enum Role {
    Client(Box<Manager>),
    Server(Clients),
    System(System),
}

impl Process {
    pub(crate) async fn start(world: &Arc<World>, host: Host) {
        let limits = StragglerLimits {
            max_lag: (world.has(Feature::MaxLag))
                .then(|| Duration::from_millis(limit(world, 500) as u64)),
            stragglers: world.has(Feature::SmallLimits).then(|| limit(world, 64)),
        };
        let id = {
            let processes = &mut world.history().processes;
            processes.push(Lifetime {
                host,
                started: world.now(),
                limits,
                exit: None,
                unfinished: Vec::new(),
                lost_messages: BTreeMap::new(),
                missed_reports: 0,
            });
            processes.len() - 1
        };
        let setup = Setup {
            world,
            id,
            host,
            limits,
        };
        let (role, shutdown) = match host {
            Host::Client(_) => (setup.start_client().await, ready(()).boxed()),
            Host::Server(node) if world.has(Feature::Systems) => setup.start_system(node).await,
            Host::Server(_) => setup.start_server(),
        };
        let process = Arc::new(Self {
            id,
            host,
            role,
            shutdown: Mutex::new(Some(shutdown)),
            monitored: Mutex::default(),
            thrifty: Mutex::default(),
        });
        if let Some(manager) = process.manager() {
            process.record_errors(world, manager.node_errors());
        }
        world.processes().insert(host, Arc::clone(&process));
        // A server may have moved meanwhile.
        for server in 1..=world.scenario.servers {
            process.ensure_node(world, server);
        }
    }

    pub(crate) fn manager(&self) -> Option<&Manager> {
        match &self.role {
            Role::Client(manager) => Some(manager),
            Role::System(system) => Some(system.manager()),
            Role::Server(_) => None,
        }
    }

    /// Returns the connected clients, and records their errors from now on.
    pub(crate) fn clients(&self, world: &Arc<World>) -> Option<Configuration> {
        let clients = match &self.role {
            Role::Client(_) => return None,
            Role::Server(clients) => clients.configuration(),
            Role::System(system) => system.clients().configuration(),
        };
        let mut monitored = self.monitored.lock().unwrap();
        let known = clients.node_ids().filter(|&id| !monitored.insert(id));
        if let Ok(new) = clients.without(known.collect::<Vec<_>>()) {
            self.record_errors(world, new.node_errors());
            world.count_losses(self.id, new.nodes().cloned());
        }
        Some(clients)
    }

    fn record_errors(&self, world: &Arc<World>, mut errors: NodeErrors) {
        let (recorder, process) = (Arc::clone(world), self.id);
        world.monitors().spawn(async move {
            while let Some(error) = errors.next().await {
                let time = recorder.now();
                recorder.history().reports.push(Report {
                    process,
                    time,
                    error,
                });
            }
            recorder.history().processes[process].missed_reports += errors.missed();
        });
    }

    /// Adds the node of `server`, or updates its address. Has no effect after an exit.
    pub(crate) fn ensure_node(&self, world: &World, server: u32) {
        let name = world.network().name(server);
        let _exclusive = self.shutdown.lock().unwrap();
        match &self.role {
            Role::Client(manager) => drop(manager.ensure_node(server, &name)),
            Role::System(system) => drop(system.ensure_member(server, &name)),
            Role::Server(_) => {}
        }
    }

    /// Removes the node of `server`, if the process has it.
    pub(crate) fn remove_node(&self, world: &World, server: u32) {
        let shutdown = self.shutdown.lock().unwrap();
        let node = self.manager().and_then(|it| it.node(server.into()).ok());
        // An exit has listed the node already.
        world.count_losses(self.id, node.filter(|_| shutdown.is_some()));
        match &self.role {
            Role::Client(manager) => drop(manager.remove_node(server.into())),
            Role::System(system) => drop(system.remove_member(server)),
            Role::Server(_) => {}
        }
        world.network().forget_address(self.id, server);
    }

    /// Shuts down or crashes. Tasks of a crashed process may continue, but are cut off from the
    /// network.
    pub(crate) async fn exit(&self, world: &World, is_graceful: bool) {
        let shutdown = {
            let mut shutdown = self.shutdown.lock().unwrap();
            if let Some(manager) = self.manager() {
                world.count_losses(self.id, manager.configuration().nodes().cloned());
            }
            shutdown.take().expect("a process exits once")
        };
        let mut exit = Exit {
            is_graceful,
            started: world.now(),
            ended: Duration::MAX,
            one_way_left: 0,
        };
        world.history().processes[self.id].exit = Some(exit);
        if is_graceful {
            shutdown.await;
            if let Role::Client(manager) = &self.role
                && let Err(error) = manager.shutdown(world.scenario.grace()).await
            {
                exit.one_way_left = error.one_way();
                world.history().processes[self.id].unfinished = error.node_ids().collect();
            }
        } else {
            world.network().disconnect(self.host);
            drop(shutdown);
            self.manager().inspect(|manager| manager.close());
        }
        exit.ended = world.now();
        world.history().processes[self.id].exit = Some(exit);
        world.processes().remove(&self.host);
    }
}

/// Applies the scenario's features to a new process.
struct Setup<'a> {
    world: &'a Arc<World>,
    id: usize,
    host: Host,
    limits: StragglerLimits,
}

impl Setup<'_> {
    async fn start_client(&self) -> Role {
        let mut builder = self.manager(Manager::builder()).nodes(self.nodes());
        if self.world.has(Feature::Aliases) {
            builder = builder.node(ALIAS, ALIAS_NAME);
        }
        if self.world.has(Feature::Tls) {
            builder = builder.tls(tls::credentials(self.host));
        }
        if self.world.has(Feature::ReverseCalls) {
            builder = builder.serve(self.router());
        }
        // `connect` fails while a server is down.
        if self.world.has(Feature::EagerConnect)
            && let Ok(manager) = builder.clone().connect().await
        {
            return Role::Client(Box::new(manager));
        }
        Role::Client(Box::new(builder.connect_lazy().await.unwrap()))
    }

    fn start_server(&self) -> (Role, BoxFuture<'static, ()>) {
        let clients = Clients::with_options(|builder| self.call_options(builder));
        let mut server = self.server().clients(clients.clone());
        if self.world.has(Feature::Tls) {
            server = server.tls(tls::credentials(self.host)).unwrap();
        }
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        let incoming = self.world.network().listen(self.host);
        let serving = delayable(server.serve_connections(incoming, stopped));
        let task = AbortOnDropHandle::new(tokio::spawn(serving));
        let shutdown = async move {
            stop.cancel();
            task.await.unwrap().unwrap();
        };
        (Role::Server(clients), shutdown.boxed())
    }

    async fn start_system(&self, node: u32) -> (Role, BoxFuture<'static, ()>) {
        let mut builder =
            System::builder(node, self.nodes()).manager(|builder| self.manager(builder));
        if self.world.has(Feature::Tls) {
            builder = builder.tls(tls::credentials(self.host));
        }
        let incoming = self.world.network().listen(self.host);
        let system = builder.accept(incoming).await.unwrap();
        let running = system.serve(self.server()).unwrap();
        (
            Role::System(system),
            running.stop().map(Result::unwrap).boxed(),
        )
    }

    fn nodes(&self) -> Vec<(u32, String)> {
        let network = self.world.network();
        (1..=self.world.scenario.servers)
            .map(|id| (id, network.name(id)))
            .collect()
    }

    fn manager(&self, builder: ManagerBuilder) -> ManagerBuilder {
        let (resolver_world, world, id, host) = (
            Arc::clone(self.world),
            Arc::clone(self.world),
            self.id,
            self.host,
        );
        let mut builder = self
            .call_options(builder)
            .backoff(Backoff::new(MAX_BACKOFF / 8, MAX_BACKOFF))
            .resolver(move |name| dns::look_up(Arc::clone(&resolver_world), id, name))
            .connector(move |address| {
                let world = Arc::clone(&world);
                async move {
                    world.booted.cancelled().await;
                    let exit = world.history().processes[id].exit;
                    if exit.is_some_and(|exit| exit.ended <= world.now()) {
                        return Err(io::ErrorKind::NetworkDown.into());
                    }
                    let silent_after = world.network().silent_addresses.get(&address).copied();
                    if silent_after.is_some_and(|time| time < world.now()) {
                        return pending().await;
                    }
                    let (mode, gate) =
                        (world.scenario.mode, world.delays.gate("server connection"));
                    world.network().connect(host, address, mode, gate)
                }
            });
        if self.world.has(Feature::StaleAddresses) {
            builder = builder.use_stale_addresses();
        }
        // A client's window would keep its streams on HTTP/2.
        if self.world.has(Feature::SmallWindows) && !self.world.has(Feature::DirectStreams) {
            builder = builder.window_size(self.limit(16) << 16);
        }
        if self.world.has(Feature::Compression) {
            builder = builder.send_compressed(Zstd).accept_compressed(Zstd);
        }
        if self.world.has(Feature::PlainGrpc) {
            builder = builder.transport(Transport::Grpc);
        }
        if self.world.has(Feature::LegacyProtocol) {
            builder = builder.legacy_protocol();
        }
        if !self.world.has(Feature::DirectStreams) && !self.has_declining_servers() {
            builder = builder.without_direct_streams();
        }
        if !self.world.has(Feature::Credit) {
            builder = without_credit(builder);
        }
        if self.world.has(Feature::Pings) {
            builder = builder.keep_alive(Duration::from_secs(10), Duration::from_secs(5));
        }
        builder
    }

    /// Sets the options that also apply to a server's calls to its clients.
    fn call_options(&self, mut builder: ManagerBuilder) -> ManagerBuilder {
        if self.world.has(Feature::AdmissionControl) {
            builder = builder.admission_control();
        }
        if self.world.has(Feature::Interceptors) {
            builder = builder
                .intercept(PassThrough)
                .intercept(NumberMessages::default());
        }
        if self.world.has(Feature::RetryBudget) {
            builder = builder.retry_budget(0.25, self.limit(8) as u32);
        }
        if let Some(timeout) = self.world.scenario.default_timeout {
            builder = builder.default_timeout(timeout);
        }
        if let Some(max_lag) = self.limits.max_lag {
            builder = builder.max_lag(max_lag);
        }
        if let Some(stragglers) = self.limits.stragglers {
            builder = builder.straggler_limit(stragglers);
        }
        if self.world.has(Feature::SmallLimits) {
            builder = builder
                .queue_limit(self.limit(64), self.limit(1024) << 10)
                .reply_limit(self.limit(64), self.limit(1024) << 10)
                .one_way_limit(self.limit(64));
        }
        builder
    }

    /// Returns whether the servers keep the streams on HTTP/2, although the clients may offer.
    fn has_declining_servers(&self) -> bool {
        !self.world.has(Feature::DirectStreams) && self.world.scenario.seed.is_multiple_of(2)
    }

    fn server(&self) -> Server {
        let scenario = &self.world.scenario;
        let mut server = Server::new(self.router()).grace(scenario.grace());
        if self.has_declining_servers() {
            server = server.without_direct_streams();
        }
        if scenario.has(Feature::ConnectionAgeing) {
            let age = Duration::from_millis(self.world.rng().u64(scenario.connection_age_millis()));
            // `configure` also hands the windows and the keepalive over to tonic. It rules out
            // direct streams.
            server = match age.as_millis() % 2 {
                0 => server.max_connection_age(age),
                _ if scenario.has(Feature::DirectStreams) => server.max_connection_age(age),
                _ => server.configure(|server| server.max_connection_age(age)),
            };
        }
        if scenario.has(Feature::SmallWindows) {
            server = server.window_size(self.limit(16) << 16);
        }
        server
    }

    fn router(&self) -> Router {
        let replica = |group| Replica {
            world: Arc::clone(self.world),
            process: self.id,
            host: self.host,
            group,
            disk: Disk::new(self.world),
        };
        let mut service = if self.world.has(Feature::Groups) {
            let groups = Groups::<Replica>::new();
            for group in GROUPS {
                groups.insert(group, replica(Some(group)));
            }
            SimReplicaServer::groups(&groups)
        } else {
            SimReplicaServer::new(replica(None))
        };
        if self.world.has(Feature::Compression) {
            service = service.send_compressed(Zstd).accept_compressed(Zstd);
        }
        let mut router = Router::new().add_replica(service);
        if self.world.has(Feature::Interceptors) {
            router = router.intercept(PassThrough);
        }
        if self.world.has(Feature::SmallLimits) {
            let limits = StreamLimits::new()
                .handlers(self.limit(64))
                .backlog(self.limit(64), self.limit(1024) << 10)
                .replies(self.limit(64), self.limit(1024) << 10);
            router = router
                .stream_limits(limits)
                .max_message_size(SMALL_MESSAGE_BYTES);
        }
        if self.world.has(Feature::SmallBudget) {
            router = router.memory_budget(self.limit(16) << 20);
        }
        router
    }

    fn limit(&self, max: usize) -> usize {
        limit(self.world, max)
    }
}

fn limit(world: &World, max: usize) -> usize {
    log_uniform(max, &mut world.rng()).max(1)
}
