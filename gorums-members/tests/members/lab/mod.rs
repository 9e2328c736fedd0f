//! Five simulated members for scripted histories, which the linearizability checker judges.
//!
//! The members do not poll unless a test says so, because safety must not depend on that.

mod member;
mod notes;

use std::cell::Cell;
use std::sync::MutexGuard;
use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Cluster, Failure, Recorder, check, simulate};
use gorums_members::{ChangeError, Operator, View};
use gorums_runtime::{Backoff, Manager, NodeId};
use tokio::time::sleep;

use crate::proposer::{self, Acceptors};
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::{abd, own_storage};
pub(crate) use member::Program;
use member::{LEND_CONTEXT, Rules, SharedRules, Target};
pub(crate) use notes::{Note, Notes, note};

pub(crate) const ANY_CALL: &str = "";
/// CASPaxos's first phase, and ABD's query.
pub(crate) const PREPARE: &str = "register.Acceptors/Prepare";
/// CASPaxos's second phase, and ABD's store.
pub(crate) const ACCEPT: &str = "register.Acceptors/Accept";
pub(crate) const KEYS: &str = "register.Acceptors/Keys";
pub(crate) const COPY: &str = "members.Tables";
pub(crate) const LIST: &str = "members.Tables/List";
pub(crate) const DIGEST: &str = "members.Tables/Digest";
pub(crate) const SCAN: &str = "members.Tables/Scan";
pub(crate) const MERGE: &str = "members.Tables/Merge";
pub(crate) const VIEWS: &str = "members.Views";
pub(crate) const GET: &str = "members.Views/Get";
pub(crate) const STORE_VIEW: &str = "members.Views/Store";
pub(crate) const ACCEPT_VIEW: &str = "members.Views/Accept";

pub(crate) const KEY: &str = "key";
pub(crate) const TIMEOUT: Duration = Duration::from_secs(1);

/// Room for two slots.
const PAGE_BYTES: usize = 150;

/// The directory whose file has served without views.
pub(crate) const EARLIER_DATA: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Abd,
    CasPaxos,
    /// ABD on members with their own storage, whose operator has a copy.
    OwnAbd,
}

/// An operator's command.
#[derive(Clone, Copy)]
pub(crate) enum Command<'a> {
    Init,
    Add(NodeId, &'a str),
    Remove(NodeId),
    Replace(NodeId, &'a str),
    Repair(NodeId),
}

impl Command<'_> {
    async fn run<C, F, E>(
        self,
        operator: Operator<AcceptorsConfiguration, C>,
    ) -> Result<View, ChangeError>
    where
        C: Fn(Acceptors) -> F,
        F: Future<Output = Result<(), E>>,
        E: std::error::Error + Send + Sync + 'static,
    {
        match self {
            Self::Init => operator.init().await,
            Self::Add(id, address) => operator.add(id, Some(address)).await,
            Self::Remove(id) => operator.remove(id).await,
            Self::Replace(id, address) => operator.replace(id, Some(address)).await,
            Self::Repair(id) => operator.repair(id).await,
        }
    }
}

impl Protocol {
    /// Runs `command` in a new operator, whose pages have a few keys.
    pub(crate) async fn operate(
        self,
        client: Acceptors,
        command: Command<'_>,
    ) -> Result<View, ChangeError> {
        match self {
            Self::OwnAbd => {
                command
                    .run(Operator::with_copy(client, own_storage::copy))
                    .await
            }
            _ => {
                command
                    .run(Operator::new(client).page_size(PAGE_BYTES))
                    .await
            }
        }
    }

    pub(crate) async fn read(self, acceptors: &Acceptors, key: &str) -> Result<u64, Failure> {
        match self {
            Self::Abd | Self::OwnAbd => Ok(abd::read(acceptors, key).await?),
            Self::CasPaxos => Ok(proposer::read(acceptors, key).await?),
        }
    }
}

pub(crate) struct Lab {
    pub(crate) cluster: Cluster,
    pub(crate) history: Recorder<Operation<(), u64>, Outcome<u64>>,
    protocol: Protocol,
    rules: SharedRules,
    addresses: Vec<String>,
    clients: Cell<u32>,
    directories: Cell<u64>,
}

pub(crate) fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) fn ids(view: &View) -> Vec<u32> {
    view.members().map(|(id, _)| id.get()).collect()
}

/// Runs `script` on a cluster that the members 1 to `founders` have founded.
pub(crate) fn founded(
    protocol: Protocol,
    founders: u32,
    script: impl AsyncFnOnce(&Lab) -> Result<(), Failure>,
) {
    run(protocol, founders, 0, async |lab| {
        lab.init(1..=founders).await?;
        sleep(ms(100)).await;
        script(lab).await
    });
}

/// Runs `script` on members that start in `directory`, and checks the history.
pub(crate) fn run(
    protocol: Protocol,
    founders: u32,
    directory: u64,
    script: impl AsyncFnOnce(&Lab) -> Result<(), Failure>,
) {
    let outcome = simulate(async {
        let rules = SharedRules::default();
        rules.lock().founders = founders;
        rules.lock().first_directory = directory;
        if protocol == Protocol::OwnAbd {
            rules.lock().first_program = Program::OwnStorage;
        }

        let member_rules = rules.clone();
        let cluster =
            Cluster::start(5, 1, move |system, _| member::start(system, &member_rules)).await?;
        let manager = cluster.client(0).await?;
        let lab = Lab {
            cluster,
            history: Recorder::new(),
            protocol,
            rules,
            addresses: manager.nodes().map(|node| node.address()).collect(),
            clients: Cell::new(0),
            directories: Cell::new(0),
        };

        script(&lab).await?;
        Ok(check(&lab.history.history(), &Registers::new(0))?)
    });
    outcome.unwrap_or_else(|failure| panic!("{failure}"));
}

impl Lab {
    pub(crate) fn rules(&self) -> MutexGuard<'_, Rules> {
        self.rules.lock()
    }

    pub(crate) fn block(&self, calls: &[Target]) {
        self.rules().blocked = calls.to_vec();
    }

    /// Blocks all calls to `members`, and no others.
    pub(crate) fn isolate(&self, members: &[u32]) {
        self.rules().blocked = members.iter().map(|id| (*id, ANY_CALL)).collect();
    }

    pub(crate) fn address(&self, id: u32) -> &str {
        &self.addresses[id as usize - 1]
    }

    /// Returns the network's id for the latest manager.
    pub(crate) fn latest_client(&self) -> NodeId {
        Cluster::client_id(self.clients.get())
    }

    pub(crate) async fn manager(&self, seeds: impl IntoIterator<Item = u32>) -> Manager {
        self.clients.set(self.clients.get() + 1);
        let builder = self.cluster.systems().client(self.latest_client());
        let builder = builder
            .default_timeout(TIMEOUT)
            .backoff(Backoff::new(ms(5), ms(20)));
        let manager = builder.connect_lazy().await.unwrap();

        let seeds = seeds
            .into_iter()
            .map(|id| (NodeId::new(id), self.address(id)));
        manager.set_nodes(seeds).unwrap();
        manager
    }

    pub(crate) async fn client(&self, seed: u32) -> Acceptors {
        proposer::connect(self.manager([seed]).await)
    }

    pub(crate) async fn init(
        &self,
        founders: impl IntoIterator<Item = u32>,
    ) -> Result<View, ChangeError> {
        let client = proposer::connect(self.manager(founders).await);
        self.protocol.operate(client, Command::Init).await
    }

    pub(crate) async fn add(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let command = Command::Add(id.into(), self.address(id));
        self.protocol.operate(client.clone(), command).await
    }

    pub(crate) async fn remove(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let command = Command::Remove(id.into());
        self.protocol.operate(client.clone(), command).await
    }

    pub(crate) async fn replace(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let command = Command::Replace(id.into(), self.address(id));
        self.protocol.operate(client.clone(), command).await
    }

    /// Returns the calls without which the member `id` takes no part in a copy.
    pub(crate) fn copy_at(&self, id: u32) -> Target {
        match self.protocol {
            Protocol::OwnAbd => (id, KEYS),
            _ => (id, COPY),
        }
    }

    /// Returns the notes of the member `id`, for a handler in the current view.
    pub(crate) async fn notes_at(&self, id: u32) -> Result<Notes, Failure> {
        let blocked = std::mem::take(&mut self.rules().blocked);
        let current = self.client(id).await.current().await?;
        let request = abd::slot(LEND_CONTEXT, 0, 0);
        current.node(id.into())?.prepare(request).await?;

        let mut rules = self.rules();
        rules.blocked = blocked;
        Ok(Notes {
            table: rules.notes[&id].clone(),
            context: rules.lent_context.take().expect("the handler has run"),
        })
    }

    pub(crate) async fn restart_as(&self, id: u32, program: Program) {
        self.rules().programs.insert(id, program);
        self.restart(id).await;
    }

    pub(crate) async fn restart(&self, id: u32) {
        self.cluster.kill(NodeId::new(id));
        self.rules().stalled = None;
        self.cluster.restart(NodeId::new(id)).await.unwrap();
        sleep(ms(100)).await;
    }

    pub(crate) async fn restart_in(&self, id: u32, directory: u64) {
        self.rules().directories.insert(id, directory);
        self.restart(id).await;
    }

    /// Restarts a member in a new directory, and returns that.
    pub(crate) async fn wipe(&self, id: u32) -> u64 {
        self.directories.set(self.directories.get() + 1);
        let directory = EARLIER_DATA + self.directories.get();
        self.restart_in(id, directory).await;
        directory
    }

    /// Writes `value` with ABD, and records that.
    pub(crate) async fn write(&self, client: &Acceptors, value: u64) -> Result<(), Failure> {
        let pending = self.history.invoke(value, Operation::Write((), value));
        abd::write(client, KEY, value).await?;
        pending.returned(Outcome::Written);
        Ok(())
    }

    /// Reads the value, and records that.
    pub(crate) async fn read(&self, client: &Acceptors) -> Result<u64, Failure> {
        let pending = self.history.invoke(0, Operation::Read(()));
        let value = self.protocol.read(client, KEY).await?;
        pending.returned(Outcome::Read(value));
        Ok(value)
    }

    /// Returns the value that one member holds.
    pub(crate) async fn value_at(&self, client: &Acceptors, id: u32) -> Result<u64, Failure> {
        let node = client.current().await?.node(NodeId::new(id))?;
        Ok(node.prepare(abd::slot(KEY, 0, 0)).await?.value)
    }
}

/// Asserts that `outcome` is an error with `text` in its message.
#[track_caller]
pub(crate) fn assert_fails<T: std::fmt::Debug>(
    outcome: Result<T, impl std::fmt::Display>,
    text: &str,
) {
    match outcome {
        Ok(value) => panic!("expected an error with {text:?}, but got {value:?}"),
        Err(error) => assert!(error.to_string().contains(text), "{error}"),
    }
}
