//! A member: its stored view, and the guard of its services.

mod acceptor;
mod copy;
mod fence;
mod operators;
mod polling;
mod service;
mod standing;

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::FutureExt;
use futures::future::{self, BoxFuture};
use gorums_runtime::errors::ManagerError;
use gorums_runtime::members::ViewWaiters;
use gorums_runtime::server::{Router, Servable};
use gorums_runtime::status::Problem;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, NodeId, System, members};
use gorums_store::{Disk, DiskFailed};
use tokio::sync::watch;

use crate::proto::Entry;
use crate::proto::tables_gorums::TablesReplicaServer;
use crate::proto::views_gorums::ViewsReplicaServer;
use crate::table::States;
use crate::ticket::{Purpose, Ticket};
use crate::{OpenError, Tables, View};
use acceptor::Acceptor;
pub(crate) use acceptor::DISK_WITHOUT_VIEWS;
pub(crate) use copy::{HAS_OWN_STORAGE, MAX_BUCKETS};
use fence::Streams;
pub use operators::Operators;
use standing::Standing;

/// A member's stored view, and the guard of its services. Clones share the state.
///
/// The member's [`System`] follows the view: once the member has one, that replaces the list with
/// which the system was started. The members poll each other once a second for missed views.
#[derive(Clone, Debug)]
pub struct Member(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    system: System,
    disk: Disk,
    /// `None` if the member has its own storage.
    tables: Option<Vec<Arc<States>>>,
    operators: Operators,
    /// The list with which the system was started.
    seeds: Vec<(NodeId, String)>,
    state: Mutex<Locked>,
    /// Held while the system's members change, so that an older view cannot overtake a newer one.
    following: Mutex<()>,
    /// The number of the stored view, for handlers to read without the lock.
    number: AtomicU64,
    waiters: ViewWaiters,
    standing: watch::Sender<Standing>,
}

#[derive(Debug)]
struct Locked {
    acceptor: Acceptor,
    /// The latest write of the acceptor's record.
    saved: future::Shared<BoxFuture<'static, Result<(), DiskFailed>>>,
    /// The ticket of a client in the stored view, if that lists the disk.
    own_ticket: Option<Vec<u8>>,
    /// The number of the latest view that is durable, on a disk that may serve.
    settled: u64,
    streams: Streams,
    /// The view of the other members, while this one has none.
    heard: Option<View>,
    /// Whether a call has named a view since the start.
    has_seen_ticket: bool,
    /// Whether so many members have another epoch that the view has no majority.
    is_outnumbered: bool,
    /// The status entry of a member that does not count.
    problem: Option<Problem>,
}

impl Member {
    /// Opens a member that keeps its state in `tables`, so that [`Operator::new`] can copy it.
    ///
    /// This loads the member's view from the tables' disk, and gives its members to `system`. Call
    /// it once for each start, before the system serves.
    ///
    /// A new disk counts for nothing until [`init`](crate::Operator::init),
    /// [`add`](crate::Operator::add) or [`replace`](crate::Operator::replace) has listed it.
    ///
    /// # Errors
    ///
    /// See [`OpenError`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    ///
    /// [`Operator::new`]: crate::Operator::new
    pub fn with_tables(
        system: &System,
        tables: Tables,
        operators: Operators,
    ) -> Result<Self, OpenError> {
        let (disk, tables) = tables.finish()?;
        Self::start(system, disk, Some(tables), operators)
    }

    /// Opens a member with its own storage, and otherwise like [`with_tables`](Self::with_tables).
    ///
    /// The program must then copy its state itself, with
    /// [`Operator::with_copy`](crate::Operator::with_copy). The member refuses an operator without
    /// a copy.
    ///
    /// # Errors
    ///
    /// See [`OpenError`].
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub fn open(system: &System, disk: Disk, operators: Operators) -> Result<Self, OpenError> {
        Self::start(system, disk, None, operators)
    }

    fn start(
        system: &System,
        disk: Disk,
        tables: Option<Vec<Arc<States>>>,
        operators: Operators,
    ) -> Result<Self, OpenError> {
        let mut seeds: Vec<(NodeId, String)> = system
            .manager()
            .nodes()
            .map(|node| (node.id(), node.address()))
            .collect();
        seeds.sort_unstable();

        let entries = seeds.iter().map(|(id, address)| Entry {
            id: id.get(),
            disk_id: 0,
            address: address.clone(),
        });
        let stored = disk.open_views()?;
        let acceptor = Acceptor::load(system.id().get(), entries.collect(), &stored)
            .map_err(OpenError::Damaged)?;
        if let Some(view) = &acceptor.view {
            disk.set_epoch(view.epoch());
        }
        members::require_guards(system);

        let shared = Arc::new(Shared {
            system: system.clone(),
            disk,
            tables,
            operators,
            seeds,
            number: AtomicU64::new(acceptor.number()),
            state: Mutex::new(Locked::new(acceptor)),
            following: Mutex::default(),
            waiters: ViewWaiters::default(),
            standing: watch::Sender::new(Standing::Counts),
        });
        shared.update_standing(&mut shared.lock());
        shared.follow_view()?;

        tokio::spawn(polling::poll_views(Arc::downgrade(&shared)));
        Ok(Self(shared))
    }

    /// Guards the replicas in `services`, and adds the services through which clients and operators
    /// reach the member's view and its tables.
    ///
    /// A guarded handler starts only for a call through [`Views`](crate::Views) whose view lists
    /// this disk, and is not older than the member's.
    ///
    /// A change of members waits for no handler. If the view changes before a handler has ended, its
    /// call fails with `FailedPrecondition`, whatever the handler returns. The handler still runs to
    /// its end, but its context is [cancelled](Context::cancelled), and its streams fail. A handler
    /// that acknowledges its work through a call of its own must use [`check_view`].
    ///
    /// The system does not start if you add a replica to the result, unless that is
    /// [stateless](gorums_runtime::server::ReplicaServer::stateless), as the status service is. The
    /// server's interceptors must let the other members call `members.Views/Get`, and operators
    /// the services `members.Views` and `members.Tables`.
    pub fn guard(&self, services: impl Servable<Router>) -> Router {
        let descriptors = include_bytes!("../../generated/descriptors.binpb");
        let views = ViewsReplicaServer::shared(Arc::clone(&self.0))
            .descriptor_set(&descriptors[..])
            .accept_any_encoding()
            .stateless();
        let tables = TablesReplicaServer::shared(Arc::clone(&self.0))
            .descriptor_set(&descriptors[..])
            .accept_any_encoding();

        let guarded = services.into_service().add_replica(tables);
        members::guard(guarded, Arc::clone(&self.0) as _).add_replica(views)
    }

    /// Fails unless the caller is an operator. For `gorums-service`.
    #[doc(hidden)]
    pub fn authorize(&self, context: &Context) -> Result<(), Status> {
        self.0.authorize(context)
    }

    /// Returns the stored view, or `None` if no view has listed the disk yet.
    pub fn view(&self) -> Option<View> {
        self.0.lock().acceptor.view.clone()
    }

    /// Waits until the member counts in quorums: its view lists its disk at its address, or its
    /// file has served without views. Await this before you report the member as ready, so that a
    /// rollout does not stop a second member meanwhile.
    ///
    /// While the member does not count, its [status](System::report_problem) says why, and so does
    /// the warning `member_unlisted`.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn listed(&self) {
        // The disk may have been replaced while the member was down. Its check has reached a member
        // that would know.
        if self.view().is_some() && self.0.disk.ready().await.is_ok() {
            self.0.poll_members().await;
        }

        self.0.wait_until_counts(true).await;
    }

    /// Waits until the member does not count in quorums, for example because it has been removed.
    /// Then report it as not ready, until it is [`listed`](Self::listed) again.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn unlisted(&self) {
        self.0.wait_until_counts(false).await;
    }
}

/// Fails if the member has left the view of a [guarded](Member::guard) handler's call.
///
/// A member makes this check itself before it replies. So you need it only in a handler that
/// acknowledges in another way, such as a multicast to learners. Call it after the handler has read
/// or changed its state, and before each such message. Otherwise a change of members can lose an
/// acknowledged write.
///
/// # Errors
///
/// `FailedPrecondition`, with the member's view.
pub fn check_view(context: &Context) -> Result<(), Status> {
    members::check_view(context)
}

impl Shared {
    /// Starts to store `view`, if it is newer. From then on, the member refuses older calls.
    fn learn(&self, view: &View) -> Result<(), Status> {
        if view.number() > 0 {
            view.state_as_fact();
        }

        let mut locked = self.lock();
        let learned = locked.acceptor.learn(view);
        if !learned.map_err(|_| locked.refuse_epoch())? {
            return Ok(());
        }

        self.disk.set_epoch(view.epoch());
        locked.save(&self.disk);
        locked.own_ticket = own_ticket(&locked.acceptor);
        self.update_standing(&mut locked);
        self.end_older_calls(&mut locked);
        drop(locked);

        // The view is valid, so this fails only for a system that has stopped.
        let _ = self.follow_view();
        Ok(())
    }

    fn update_standing(&self, locked: &mut Locked) {
        let standing = Standing::of(locked);
        if *self.standing.borrow() != standing {
            locked.problem = standing.report(&self.system);
            self.standing.send_replace(standing);
        }
    }

    async fn wait_until_counts(&self, counts: bool) {
        let mut standings = self.standing.subscribe();
        // The channel cannot close, because the member has the sender.
        let _ = standings
            .wait_for(|standing| (*standing == Standing::Counts) == counts)
            .await;
    }

    fn follow_view(&self) -> Result<(), ManagerError> {
        let _following = self.following.lock();
        let view = self.lock().acceptor.view.clone();
        view.map_or(Ok(()), |view| self.system.set_members(view.members()))
    }

    fn lock(&self) -> MutexGuard<'_, Locked> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Locked {
    fn new(acceptor: Acceptor) -> Self {
        Self {
            saved: future::ok(()).boxed().shared(),
            own_ticket: own_ticket(&acceptor),
            settled: acceptor.number(),
            streams: Streams::default(),
            heard: None,
            has_seen_ticket: false,
            is_outnumbered: false,
            problem: None,
            acceptor,
        }
    }

    /// Starts to write the acceptor's record.
    fn save(&mut self, disk: &Disk) {
        self.saved = disk.commit_views(self.acceptor.record()).boxed().shared();
    }
}

fn own_ticket(acceptor: &Acceptor) -> Option<Vec<u8>> {
    let view = acceptor.view.as_ref()?;
    let is_listed = view.lists(acceptor.id, acceptor.disk_id);
    is_listed.then(|| Ticket::format(view, Purpose::Client).into_bytes())
}
