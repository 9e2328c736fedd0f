//! The description of a service.

use std::cell::Cell;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use gorums_members::{Member, Operators, Tables};
use gorums_runtime::server::{Router, Servable, StreamLimits};
use gorums_runtime::{ManagerBuilder, NodeId, Server, System, SystemBuilder, service};
use gorums_store::Disk;

use crate::hooks::Hooks;
use crate::member::{self, OpenFiles};
use crate::{
    BoxError, Error, MemberOptions, OperatorCheck, RunningService, Settings, Stage, Start,
};

/// Bounds the memory for clients. It is well below the usual limit on file descriptors.
const MAX_CONNECTIONS: usize = 900;

/// The memory for the requests and replies of all clients.
const MEMORY_BUDGET_BYTES: usize = 128 * 1024 * 1024;

const REPLACEMENT_WITH_VIEWS: &str =
    "start this member with an empty directory, and run the command `members replace ID`";

/// A durable service: its name, its replica, and the program's adjustments to its members.
///
/// `M` says whether `gorums-members` keeps the list of members.
#[must_use = "a service does nothing until it runs"]
pub struct Service<M = WithViews> {
    pub(crate) parts: Parts,
    membership: PhantomData<M>,
}

/// Marks a [`Service`] whose members change through the views of `gorums-members`.
#[derive(Debug)]
pub enum WithViews {}

/// Marks a [`Service`] whose members are fixed, or change through its own protocol.
#[derive(Debug)]
pub enum WithoutViews {}

type TableReplica = dyn Fn(&System, &mut Tables) -> Result<Router, BoxError> + Send + Sync;
type DiskReplica = dyn Fn(&Start<'_>) -> Result<Router, BoxError> + Send + Sync;
type Announce = dyn Fn(u32, &str, Stage) + Send + Sync;

/// The contents of either kind of [`Service`].
#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) name: &'static str,
    pub(crate) replacement: &'static str,
    pub(crate) has_founders: bool,
    replica: Replica,
    operators: Option<Arc<dyn Fn() -> Operators + Send + Sync>>,
    pub(crate) system_hooks: Hooks<SystemBuilder>,
    pub(crate) manager_hooks: Hooks<ManagerBuilder>,
    pub(crate) server_hooks: Hooks<Server>,
    pub(crate) announce: Option<Arc<Announce>>,
    #[cfg(feature = "cli")]
    pub(crate) variables: crate::variables::Variables,
}

#[derive(Clone)]
enum Replica {
    WithViews(Arc<TableReplica>),
    WithoutViews(Arc<DiskReplica>),
}

/// A member that has loaded its state.
pub(crate) struct Loaded {
    pub(crate) services: Router,
    pub(crate) operators: OperatorCheck,
    /// `None` without views.
    pub(crate) member: Option<Member>,
    pub(crate) is_only_voter: bool,
}

impl Service<WithViews> {
    /// Creates a service on majority quorums that keeps its state in tables. An operator can change
    /// its members while it serves.
    ///
    /// Each file stores `name`, and refuses a service with another. `replica` runs at each start of
    /// a member. It opens the tables, and returns a replica's server or a [`Router`] of several.
    pub fn new<S: Servable<Router>>(
        name: &'static str,
        replica: impl Fn(&mut Tables) -> Result<S, BoxError> + Send + Sync + 'static,
    ) -> Self {
        Self::with_system(name, move |_, tables| replica(tables))
    }

    /// Like [`new`](Self::new), for a replica that needs its member's id, or makes calls itself.
    pub fn with_system<S: Servable<Router>>(
        name: &'static str,
        replica: impl Fn(&System, &mut Tables) -> Result<S, BoxError> + Send + Sync + 'static,
    ) -> Self {
        let replica = Replica::WithViews(Arc::new(move |system, tables| {
            Ok(replica(system, tables)?.into_service())
        }));
        Self::of(name, REPLACEMENT_WITH_VIEWS, replica)
    }
}

impl Service<WithoutViews> {
    /// Creates a service whose members are fixed, or change through its own protocol, as in Raft.
    ///
    /// Each file stores `name`, and refuses a service with another. `replacement` tells an operator
    /// how to replace a member that has lost its state; see [`gorums_store::Owner::replacement`].
    /// `replica` runs at each start of a member, and loads its state.
    ///
    /// The peers of a member's first start are its *founders*. Its file stores them, and later lists
    /// only update their addresses. Members with different founders refuse each other.
    pub fn without_views<S: Servable<Router>>(
        name: &'static str,
        replacement: &'static str,
        replica: impl Fn(&Start<'_>) -> Result<S, BoxError> + Send + Sync + 'static,
    ) -> Self {
        let replica =
            Replica::WithoutViews(Arc::new(move |start| Ok(replica(start)?.into_service())));
        Self::of(name, replacement, replica)
    }

    /// Lets a new file store no founders. Call it for a member that joins a running cluster, or if
    /// the protocol's quorums never depend on the list of peers.
    pub fn without_founders(mut self) -> Self {
        self.parts.has_founders = false;
        self
    }
}

impl<M> Service<M> {
    fn of(name: &'static str, replacement: &'static str, replica: Replica) -> Self {
        let parts = Parts {
            name,
            replacement,
            has_founders: matches!(replica, Replica::WithoutViews(_)),
            replica,
            operators: None,
            system_hooks: Hooks::default(),
            manager_hooks: Hooks::default(),
            server_hooks: Hooks::default(),
            announce: None,
            #[cfg(feature = "cli")]
            variables: crate::variables::Variables::default(),
        };
        Self {
            parts,
            membership: PhantomData,
        }
    }

    /// Adjusts the system of each member, after the settings and the options have been applied.
    pub fn system(
        mut self,
        adjust: impl Fn(SystemBuilder) -> SystemBuilder + Send + Sync + 'static,
    ) -> Self {
        self.parts.system_hooks.push(adjust);
        self
    }

    /// Adjusts the manager of each member, and those of all commands.
    ///
    /// To adjust only the members', use [`system`](Self::system) and [`SystemBuilder::manager`].
    pub fn manager(
        mut self,
        adjust: impl Fn(ManagerBuilder) -> ManagerBuilder + Send + Sync + 'static,
    ) -> Self {
        self.parts.manager_hooks.push(adjust);
        self
    }

    /// Adjusts the server of each member.
    ///
    /// The server allows 900 connections, also from one address, and has a
    /// [memory budget](Server::memory_budget) of 128 MiB. These replace the budget and the
    /// [stream limits](Server::stream_limits) of the replica's router, so set those here.
    ///
    /// An interceptor also sees the calls of the other members and of the operators. So give them
    /// what it requires, with [`manager`](Self::manager).
    pub fn server(mut self, adjust: impl Fn(Server) -> Server + Send + Sync + 'static) -> Self {
        self.parts.server_hooks.push(adjust);
        self
    }

    /// Sets the callers that may make a backup, and change the view. A protocol without views changes
    /// its members itself, so it must check those requests with [`Start::operators`].
    ///
    /// By default, these are the callers with a member's certificate. Without TLS, a member cannot
    /// tell an operator from a client, so they are all callers that its interceptors admit.
    pub fn operators(mut self, operators: impl Fn() -> Operators + Send + Sync + 'static) -> Self {
        self.parts.operators = Some(Arc::new(operators));
        self
    }

    /// Calls `announce` with a member's id and address whenever that member enters a [`Stage`]. This
    /// replaces the lines that the command `serve` prints for those stages.
    pub fn announce(mut self, announce: impl Fn(u32, &str, Stage) + Send + Sync + 'static) -> Self {
        self.parts.announce = Some(Arc::new(announce));
        self
    }

    /// Starts one member on the current runtime. It prints nothing, and handles no signals.
    ///
    /// This blocks the thread while it verifies and loads the member's file.
    ///
    /// # Errors
    ///
    /// See [`Error`].
    pub async fn start(
        &self,
        settings: &Settings,
        options: &MemberOptions,
    ) -> Result<RunningService, Error> {
        member::start(&self.parts, settings, options, &OpenFiles::default()).await
    }

    /// Returns the server of a member whose `system` and `disk` a test has made, for example with
    /// [`gorums_runtime::testing::systems`] and [`Disk::in_memory`]. Such a member has no backups.
    ///
    /// # Errors
    ///
    /// If the replica or the member cannot load its state.
    pub fn load(&self, system: &System, disk: Disk) -> Result<Server, BoxError> {
        let listed: Vec<NodeId> = system.configuration().node_ids().collect();
        let is_founder = self.parts.has_founders;
        let loaded = self.parts.load(system, disk, &listed, is_founder)?;
        Ok(self.parts.server(system, loaded.services))
    }
}

impl Parts {
    #[cfg(feature = "cli")]
    pub(crate) fn has_views(&self) -> bool {
        matches!(self.replica, Replica::WithViews(_))
    }

    /// Loads the state of a member. The other arguments are those of [`Start`].
    pub(crate) fn load(
        &self,
        system: &System,
        disk: Disk,
        listed: &[NodeId],
        is_founder: bool,
    ) -> Result<Loaded, BoxError> {
        match &self.replica {
            Replica::WithViews(replica) => {
                let mut tables = Tables::load(disk)?;
                let services = replica(system, &mut tables)?;
                let member = Member::with_tables(system, tables, self.operators(system))?;

                Ok(Loaded {
                    services: member.guard(services),
                    operators: OperatorCheck::with_views(&member),
                    member: Some(member),
                    is_only_voter: false,
                })
            }
            Replica::WithoutViews(replica) => {
                let start = Start {
                    system,
                    disk,
                    listed,
                    is_founder,
                    operators: OperatorCheck::without_views(system, self.operators(system)),
                    is_only_voter: Cell::new(false),
                };
                let services = replica(&start)?;

                Ok(Loaded {
                    services,
                    operators: start.operators,
                    member: None,
                    is_only_voter: start.is_only_voter.get(),
                })
            }
        }
    }

    fn operators(&self, system: &System) -> Operators {
        match &self.operators {
            Some(operators) => operators(),
            None if service::has_tls(system) => Operators::with_member_certificates(),
            None => Operators::anyone(),
        }
    }

    pub(crate) fn server(&self, system: &System, services: Router) -> Server {
        // Behind NAT or a proxy, all clients have one address.
        let limits = StreamLimits::new().streams_per_address(MAX_CONNECTIONS);

        let server = Server::new(services.add_replica(system.status_service()))
            .max_connections(MAX_CONNECTIONS)
            .memory_budget(MEMORY_BUDGET_BYTES)
            .stream_limits(limits);
        self.server_hooks.apply(server)
    }
}

impl<M> Clone for Service<M> {
    fn clone(&self) -> Self {
        Self {
            parts: self.parts.clone(),
            membership: PhantomData,
        }
    }
}

impl<M> fmt::Debug for Service<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service")
            .field("name", &self.parts.name)
            .finish_non_exhaustive()
    }
}
