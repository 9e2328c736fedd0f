//! A member whose calls, handlers and disks follow the rules of a test.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use gorums_faults::SimulatedDisk;
use gorums_members::{Member, Operators, Table, Tables};
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, DetachedSink, ReplySink, Server, System};
use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair, StoredViews, ViewRecord};
use tokio::time::sleep;

use super::notes::{EarlierNote, Note};
use super::{ACCEPT, COPY, EARLIER_DATA, GET, KEYS};
use crate::acceptor::Acceptor;
use crate::own_storage;
use crate::proto::acceptors_gorums::{AcceptorsReplica, AcceptorsReplicaServer};
use crate::proto::{Key, KeysRequest, Slot};

/// A member's id, and the start of a method's full name.
pub(crate) type Target = (u32, &'static str);

/// The storage with which a member starts.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Program {
    /// Tables of slots and of notes.
    #[default]
    Current,
    EarlierNotes,
    /// Like `EarlierNotes`, but the author has been removed on purpose.
    NotesWithoutAuthor,
    WithoutNotes,
    OwnStorage,
}

/// The key for which a `Prepare` only lends its context to the test.
pub(super) const LEND_CONTEXT: &str = "lend the context";

#[derive(Debug, Default)]
pub(crate) struct Rules {
    pub(crate) first_program: Program,
    /// The program with which each member starts, if it has left the first.
    pub(crate) programs: BTreeMap<u32, Program>,
    pub(crate) max_message_size: Option<usize>,
    /// The members that answer a copy as those of 0.2.0 do.
    pub(crate) without_copy_service: Vec<u32>,
    /// The method whose callers are no operators.
    pub(crate) has_no_operator: Option<&'static str>,
    /// The calls that have reached a member.
    pub(crate) calls: Vec<Target>,
    /// The member whose batches never reach its disk.
    pub(crate) frozen: Option<u32>,
    pub(super) notes: BTreeMap<u32, Table<Note>>,
    pub(super) lent_context: Option<Context>,
    /// The members 1 to this are started with a list of only those.
    pub(crate) founders: u32,
    /// The calls that fail before they reach the member, as if the network had lost them.
    pub(crate) blocked: Vec<Target>,
    /// A method, and the calls that its next call blocks.
    pub(crate) blocked_after: Option<(&'static str, Vec<Target>)>,
    /// The calls that the network delays.
    pub(crate) delayed: BTreeMap<Target, Duration>,
    /// The handlers that wait before they touch the state. A scan waits after its keys.
    pub(crate) slow: BTreeMap<Target, Duration>,
    /// Whether a scan stores its sink, and never ends.
    pub(crate) detaches: bool,
    pub(crate) sinks: Vec<DetachedSink<Key>>,
    pub(crate) polls: bool,
    /// A planted fault: whether the members acknowledge a write whose handler has outlasted its view.
    pub(crate) skips_exit_check: bool,
    /// The member whose views and votes never become durable.
    pub(crate) stalled: Option<u32>,
    /// The number of handlers that have started.
    pub(crate) handled: usize,
    /// The directory in which each member starts, if it has left the first.
    pub(crate) directories: BTreeMap<u32, u64>,
    pub(crate) first_directory: u64,
    /// The writes of the stalled and of the frozen member.
    pub(crate) held: Vec<Completion>,
    disks: BTreeMap<(u32, u64), SimulatedDisk>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedRules(Arc<Mutex<Rules>>);

impl SharedRules {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Rules> {
        self.0.lock().unwrap()
    }
}

pub(super) fn start(system: &System, rules: &SharedRules) -> Server {
    let id = system.id().get();
    let founders = rules.lock().founders;
    if id <= founders {
        let nodes = system.manager().nodes().take(founders as usize);
        let list: Vec<_> = nodes.map(|node| (node.id(), node.address())).collect();
        system.set_members(list).unwrap();
    }

    let disk = Disk::new(Arc::new(RuledDisk::open(id, rules)));
    let program = rules.lock().program_of(id);
    let operator_rules = rules.clone();
    let operators = Operators::matching(move |context| {
        operator_rules.lock().has_no_operator != Some(context.method().full_name())
    });

    let services = if program == Program::OwnStorage {
        let acceptor = own_storage::Acceptor::open(disk.clone()).unwrap();
        let member = Member::open(system, disk, operators).unwrap();
        member.guard(RuledAcceptor::serve(id, rules, acceptor))
    } else {
        let mut tables = Tables::load(disk).unwrap();
        if program == Program::NotesWithoutAuthor {
            tables.drop_unknown_fields();
        }
        let acceptor = Acceptor::open(&mut tables).unwrap();
        open_notes(id, rules, &mut tables);
        let member = Member::with_tables(system, tables, operators).unwrap();
        member.guard(RuledAcceptor::serve(id, rules, acceptor))
    };

    let network = Network {
        id,
        rules: rules.clone(),
    };
    let services = services.add_replica(system.status_service());
    let server = Server::new(services.intercept(network));
    match rules.lock().max_message_size {
        Some(bytes) => server.max_message_size(bytes),
        None => server,
    }
}

fn open_notes(id: u32, rules: &SharedRules, tables: &mut Tables) {
    let program = rules.lock().program_of(id);
    match program {
        Program::Current => {
            let notes = tables.open("notes/").unwrap();
            rules.lock().notes.insert(id, notes);
        }
        Program::EarlierNotes | Program::NotesWithoutAuthor => {
            tables.open::<EarlierNote, _>("notes/").unwrap();
        }
        Program::WithoutNotes | Program::OwnStorage => {}
    }
}

impl Rules {
    fn program_of(&self, id: u32) -> Program {
        *self.programs.get(&id).unwrap_or(&self.first_program)
    }
}

struct Network {
    id: u32,
    rules: SharedRules,
}

impl Network {
    /// Returns the delay of a call, or `None` if it is lost.
    fn delay(&self, call: &ServerCall) -> Option<Duration> {
        let mut rules = self.rules.lock();
        let is_poll = call.name() == GET && call.context().claimed_id().is_some();
        let matches = |(id, method): &Target| *id == self.id && call.name().starts_with(method);
        if rules.blocked.iter().any(matches) || (is_poll && !rules.polls) {
            return None;
        }

        if let Some((_, blocked)) = rules
            .blocked_after
            .take_if(|(method, _)| *method == call.name())
        {
            rules.blocked = blocked;
        }
        let delayed = rules.delayed.iter().find(|(target, _)| matches(target));
        Some(delayed.map_or(Duration::ZERO, |(_, delay)| *delay))
    }
}

impl ServerInterceptor for Network {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let delay = self.delay(&call).ok_or(Status::unavailable("blocked"))?;
        if !delay.is_zero() {
            sleep(delay).await;
        }

        let method = call.context().method().full_name();
        if method.starts_with(COPY) && self.rules.lock().without_copy_service.contains(&self.id) {
            return Err(Status::unimplemented("no such service"));
        }
        self.rules.lock().calls.push((self.id, method));

        let skips_exit_check = self.rules.lock().skips_exit_check && call.name() == ACCEPT;
        match next.run(call).await {
            Err(status) if skips_exit_check && status.message().contains("has ended the call") => {
                Ok(AnyMessage::new(Slot::default()))
            }
            outcome => outcome,
        }
    }
}

struct RuledAcceptor<A> {
    id: u32,
    rules: SharedRules,
    acceptor: A,
}

impl<A: AcceptorsReplica> RuledAcceptor<A> {
    fn serve(id: u32, rules: &SharedRules, acceptor: A) -> AcceptorsReplicaServer {
        AcceptorsReplicaServer::new(Self {
            id,
            rules: rules.clone(),
            acceptor,
        })
    }

    async fn wait(&self, method: &'static str) {
        self.rules.lock().handled += 1;
        let delay = self.rules.lock().slow.get(&(self.id, method)).copied();
        if let Some(delay) = delay {
            sleep(delay).await;
        }
    }
}

impl<A: AcceptorsReplica> AcceptorsReplica for RuledAcceptor<A> {
    async fn prepare(&self, ctx: &Context, slot: Slot) -> Result<Slot, Status> {
        if slot.key == LEND_CONTEXT {
            self.rules.lock().lent_context = Some(ctx.clone());
            return Ok(slot);
        }

        self.wait(ctx.method().full_name()).await;
        self.acceptor.prepare(ctx, slot).await
    }

    async fn accept(&self, ctx: &Context, slot: Slot) -> Result<Slot, Status> {
        self.wait(ctx.method().full_name()).await;
        self.acceptor.accept(ctx, slot).await
    }

    async fn keys(
        &self,
        ctx: &Context,
        request: KeysRequest,
        keys: &ReplySink<Key>,
    ) -> Result<(), Status> {
        self.acceptor.keys(ctx, request, keys).await?;
        if self.rules.lock().detaches {
            self.rules.lock().sinks.push(keys.detach());
        }
        self.wait(KEYS).await;
        Ok(())
    }
}

#[derive(Debug)]
struct RuledDisk {
    id: u32,
    rules: SharedRules,
    directory: u64,
    disk: gorums_faults::Disk,
}

impl RuledDisk {
    fn open(id: u32, shared: &SharedRules) -> Self {
        let mut rules = shared.lock();
        let directory = *rules.directories.get(&id).unwrap_or(&rules.first_directory);
        let disk = rules.disks.entry((id, directory));
        let disk = disk.or_insert_with(|| SimulatedDisk::new(directory << 8 | u64::from(id)));

        Self {
            id,
            rules: shared.clone(),
            directory,
            disk: disk.open(),
        }
    }
}

impl Backend for RuledDisk {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Backend::load(&self.disk)
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        let mut rules = self.rules.lock();
        if rules.frozen == Some(self.id) {
            rules.held.push(completion);
        } else {
            Backend::commit(&self.disk, batch, completion);
        }
    }

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        let mut stored = self.disk.open_views()?;
        if self.directory == EARLIER_DATA {
            stored.disk_id = 0;
        }
        Ok(stored)
    }

    fn commit_views(&self, record: ViewRecord, completion: Completion) {
        let mut rules = self.rules.lock();
        if rules.stalled == Some(self.id) {
            rules.held.push(completion);
        } else {
            self.disk.commit_views(record, completion);
        }
    }
}
