//! Clusters on an in-memory network and a paused clock, whose members can restart.

use std::cell::Cell;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::prost::Message;
use gorums_runtime::server::Router;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::testing::{Systems, systems_with};
use gorums_runtime::{ManagerBuilder, NodeId, Server, System, SystemBuilder};
use redb::Database;
use tokio::runtime;
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::store::serve::Monitor;
use crate::store::test_disk::TestDisk;
use crate::store::{File, Label, schema};
use crate::{Batch, DiskFailed, Owner, Store, StoreError, ViewRecord};

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// The time after which a member counts as waiting.
pub(super) const PATIENCE: Duration = Duration::from_secs(15);

pub(super) const CLUSTER: &str = "test";

const PATH: &str = "state.redb";

pub(super) fn owner(member: u32) -> Owner {
    Owner {
        system: "map",
        member,
        founders: Vec::new(),
        replacement: "replace this member",
    }
}

/// Opens the file of `member` in a real directory.
pub(super) fn open(dir: impl AsRef<Path>, member: u32) -> Store {
    Store::open(dir.as_ref().join(format!("{member}.redb")), owner(member)).unwrap()
}

/// Returns a record that does not list the disk.
pub(super) fn vote() -> ViewRecord {
    ViewRecord {
        bytes: b"vote".to_vec(),
        has_been_listed: false,
    }
}

/// Returns a record that lists the disk.
pub(super) fn view() -> ViewRecord {
    ViewRecord {
        bytes: b"view".to_vec(),
        has_been_listed: true,
    }
}

/// The files of the members from 1, in memory.
pub(super) struct Cluster {
    pub(super) disks: Vec<TestDisk>,
    files: Vec<File>,
}

impl Cluster {
    pub(super) fn new(size: u32) -> Self {
        let disks: Vec<TestDisk> = (0..size).map(|_| TestDisk::default()).collect();
        let cluster = Self {
            files: disks.iter().map(create).collect(),
            disks,
        };
        cluster.ids().for_each(|id| cluster.wipe(id));
        cluster
    }

    /// Returns a cluster of three members that have all served.
    pub(super) fn used() -> Self {
        let cluster = Self::new(3);
        assert_eq!(cluster.serving(&[1, 2, 3]), [1, 2, 3]);
        cluster
    }

    /// Returns a cluster of three members that a view has listed.
    pub(super) fn listed() -> Self {
        let cluster = Self::new(3);
        cluster.run_with_views(&[1, 2, 3], async |members| members.list(&[1, 2, 3]).await);
        cluster
    }

    pub(super) fn ids(&self) -> RangeInclusive<u32> {
        1..=self.disks.len() as u32
    }

    /// Returns the durable label of a member. It stands for a copy of the file, because the check
    /// ignores the table.
    pub(super) fn label(&self, id: u32) -> Label {
        let database = self.files[id as usize - 1].database();
        Label::decode(&*schema::read_label(database).unwrap().unwrap()).unwrap()
    }

    pub(super) fn set_label(&self, id: u32, label: &Label) {
        let file = &self.files[id as usize - 1];
        file.write_label(&label.encode_to_vec()).unwrap();
    }

    /// Gives the member the label of a new file.
    pub(super) fn wipe(&self, id: u32) {
        self.set_label(id, &Label::new(&owner(id)));
    }

    pub(super) fn open(&self, id: u32) -> Store {
        self.open_as(owner(id))
    }

    pub(super) fn open_as(&self, owner: Owner) -> Store {
        let file = self.files[owner.member as usize - 1].reopen();
        let encoded = self.label(owner.member).encode_to_vec();
        let label = Label::load(Some(&encoded), Path::new(PATH), &owner).unwrap();
        Store::new(PATH.into(), owner, file, label)
    }

    /// Opens a store that waits for no other member.
    pub(super) fn open_alone(&self, id: u32) -> Store {
        let store = self.open(id);
        if store.found_alone().is_err() {
            store.start_alone();
        }
        store
    }

    /// Opens a store as a program with views does.
    pub(super) fn open_with_views(&self, id: u32) -> Store {
        let store = self.open(id);
        store.disk().open_views().unwrap();
        store
    }

    /// Like [`run`](Self::run), for programs with views.
    pub(super) fn run_with_views<T>(
        &self,
        up: &[u32],
        script: impl AsyncFnOnce(&Members) -> T,
    ) -> T {
        self.run(&[], async |members| {
            for &id in up {
                members.start(self.open_with_views(id)).await.unwrap();
            }
            script(members).await
        })
    }

    /// Like [`serving`](Self::serving), for programs with views.
    pub(super) fn serving_with_views(&self, up: &[u32]) -> Vec<u32> {
        self.run_with_views(up, async |members| members.serving().await)
    }

    /// Runs `script` with the members in `up`.
    pub(super) fn run<T>(&self, up: &[u32], script: impl AsyncFnOnce(&Members) -> T) -> T {
        self.run_with(Setup::default(), up, script)
    }

    pub(super) fn run_with<T>(
        &self,
        setup: Setup,
        up: &[u32],
        script: impl AsyncFnOnce(&Members) -> T,
    ) -> T {
        setup.run(*self.ids().end(), async |members| {
            for &id in up {
                // A marked file is refused at once.
                let _ = members.start(self.open(id)).await;
            }
            script(members).await
        })
    }

    /// Starts the members in `up`, and returns those that pass their check.
    pub(super) fn serving(&self, up: &[u32]) -> Vec<u32> {
        self.run(up, async |members| members.serving().await)
    }
}

fn create(disk: &TestDisk) -> File {
    let database = Database::builder().create_with_backend(disk.clone());
    drop(database.unwrap());

    let (file, _) = File::verify(Path::new(PATH), disk.clone()).unwrap();
    file
}

type Configure = dyn Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync;
type MakeServer = dyn Fn(&System, Router) -> Server + Send + Sync;

/// The settings of the members' programs.
pub(super) struct Setup {
    configure: Box<Configure>,
    server: Box<MakeServer>,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            configure: Box::new(|_, builder| builder.cluster(CLUSTER)),
            server: Box::new(|_, router| router.into()),
        }
    }
}

impl Setup {
    /// Adds to the options of each system.
    pub(super) fn configure(
        self,
        configure: impl Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync + 'static,
    ) -> Self {
        let earlier = self.configure;
        Self {
            configure: Box::new(move |id, builder| configure(id, earlier(id, builder))),
            ..self
        }
    }

    /// Sets the function that makes each server from a router with the status service.
    pub(super) fn server(
        self,
        server: impl Fn(&System, Router) -> Server + Send + Sync + 'static,
    ) -> Self {
        let server = Box::new(server);
        Self { server, ..self }
    }

    /// Runs `script` with `size` members, which are all down at first. The end of its runtime closes
    /// their files, as the exit of a process would.
    pub(super) fn run<T>(self, size: u32, script: impl AsyncFnOnce(&Members) -> T) -> T {
        let runtime = runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .unwrap();

        runtime.block_on(async {
            let members = Members::new(self, size).await;
            tokio::select! {
                biased;
                output = script(&members) => output,
                never = members.pace() => match never {},
            }
        })
    }
}

/// The stores that are about to start, and the outcomes of their starts.
#[derive(Default)]
struct Starts {
    store: Option<Store>,
    outcome: Option<Result<Monitor, StoreError>>,
}

/// The processes of a cluster.
pub(super) struct Members {
    pub(super) systems: Systems,
    starts: Arc<Mutex<Starts>>,
    running: Mutex<HashMap<u32, Arc<Monitor>>>,
    /// A member whose disk the clock does not wait for.
    pub(super) stalled: Cell<Option<u32>>,
}

impl Members {
    async fn new(setup: Setup, size: u32) -> Self {
        let starts = Arc::new(Mutex::new(Starts::default()));
        let shared = Arc::clone(&starts);
        let server = move |system: &System| {
            let server = (setup.server)(system, system.status_service().into());
            let mut starts = shared.lock().unwrap();
            let Some(store) = starts.store.take() else {
                return server;
            };

            let (server, outcome) = match store.attach(system, server) {
                Ok((server, monitor)) => (server, Ok(monitor)),
                Err(error) => (Router::new().into(), Err(error)),
            };
            starts.outcome = Some(outcome);
            server
        };

        let systems = systems_with(size, setup.configure, server).await.unwrap();
        systems.ids().for_each(|id| systems.kill(id));
        Self {
            systems,
            starts,
            running: Mutex::default(),
            stalled: Cell::new(None),
        }
    }

    /// Starts the member of `store`, as `Store::serve` does.
    pub(super) async fn start(&self, store: Store) -> Result<(), StoreError> {
        let id = store.0.owner.member;
        self.starts.lock().unwrap().store = Some(store);
        self.systems.start(NodeId::new(id)).await.unwrap();

        let outcome = self.starts.lock().unwrap().outcome.take();
        let monitor = outcome
            .expect("the member was down")
            .inspect_err(|_| self.kill(id))?;
        self.running.lock().unwrap().insert(id, Arc::new(monitor));
        Ok(())
    }

    /// Starts a member, and waits until it serves.
    pub(super) async fn serve(&self, store: Store) -> Result<(), StoreError> {
        let id = store.0.owner.member;
        self.start(store).await?;
        self.ready(id).await.expect("the member does not wait")
    }

    pub(super) fn kill(&self, id: u32) {
        self.systems.kill(NodeId::new(id));
        self.running.lock().unwrap().remove(&id);
    }

    pub(super) fn system(&self, id: u32) -> System {
        self.systems.system(NodeId::new(id))
    }

    pub(super) fn monitor(&self, id: u32) -> Arc<Monitor> {
        Arc::clone(&self.running.lock().unwrap()[&id])
    }

    pub(super) fn store(&self, id: u32) -> Store {
        self.monitor(id).run.store.clone()
    }

    /// Returns the result of the member's check, or `None` if the member keeps waiting.
    pub(super) async fn ready(&self, id: u32) -> Option<Result<(), StoreError>> {
        timeout(PATIENCE, self.monitor(id).ready()).await.ok()
    }

    /// Returns whether the member fails with lost state.
    pub(super) async fn is_rejected(&self, id: u32) -> bool {
        let failed = timeout(PATIENCE, self.monitor(id).failed()).await;
        matches!(failed, Ok(StoreError::Lost { .. }))
    }

    /// Returns the running members that pass their check.
    pub(super) async fn serving(&self) -> Vec<u32> {
        let mut up = Vec::from_iter(self.running.lock().unwrap().keys().copied());
        up.sort_unstable();

        let check = async |&id: &u32| matches!(self.ready(id).await, Some(Ok(()))).then_some(id);
        let served = join_all(up.iter().map(check)).await;
        served.into_iter().flatten().collect()
    }

    pub(super) async fn commit(&self, id: u32) -> Result<(), DiskFailed> {
        let disk = self.store(id).disk();
        disk.commit(Batch::new().put("key", "value")).await
    }

    pub(super) async fn commit_views(&self, id: u32, record: ViewRecord) -> Result<(), DiskFailed> {
        let durable = self.store(id).disk().commit_views(record);
        let outcome = timeout(PATIENCE, durable).await;
        outcome.expect("a record does not wait")
    }

    /// Stores a view at the members in `ids`, and gives them the time to record each other.
    pub(super) async fn list(&self, ids: &[u32]) {
        for &id in ids {
            self.commit_views(id, view()).await.unwrap();
        }
        sleep(3 * SECOND).await;
    }

    pub(super) fn client(&self) -> ManagerBuilder {
        self.systems.client(NodeId::new(100)).cluster(CLUSTER)
    }

    /// Returns the problems in the status that `client` gets.
    pub(super) async fn problems(&self, client: ManagerBuilder) -> String {
        let client = client.connect_lazy().await.unwrap();
        let status = ClusterStatus::query(&client.configuration(), SECOND).await;
        status.problems().concat()
    }

    /// Keeps the paused clock from running ahead of the writer threads.
    async fn pace(&self) -> ! {
        loop {
            while self.is_writing() {
                yield_now().await;
            }
            sleep(Duration::from_millis(10)).await;
        }
    }

    fn is_writing(&self) -> bool {
        let running = self.running.lock().unwrap();
        running
            .iter()
            .any(|(id, monitor)| self.stalled.get() != Some(*id) && monitor.run.writer().is_busy())
    }
}
