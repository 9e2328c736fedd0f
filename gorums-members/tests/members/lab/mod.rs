//! Five simulated members for scripted histories, which the linearizability checker judges.
//!
//! The members do not poll unless a test says so, because safety must not depend on that.

mod member;

use std::cell::Cell;
use std::sync::MutexGuard;
use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Cluster, Failure, Recorder, check, simulate};
use gorums_members::{ChangeError, Operator, View};
use gorums_runtime::{Backoff, Manager, NodeId};
use tokio::time::sleep;

use crate::abd;
use crate::proposer::{self, Acceptors};
use member::{Rules, SharedRules, Target};

pub(crate) const ANY_CALL: &str = "";
/// CASPaxos's first phase, and ABD's query.
pub(crate) const PREPARE: &str = "register.Acceptors/Prepare";
/// CASPaxos's second phase, and ABD's store.
pub(crate) const ACCEPT: &str = "register.Acceptors/Accept";
pub(crate) const KEYS: &str = "register.Acceptors/Keys";
pub(crate) const VIEWS: &str = "members.Views";
pub(crate) const GET: &str = "members.Views/Get";
pub(crate) const STORE_VIEW: &str = "members.Views/Store";
pub(crate) const ACCEPT_VIEW: &str = "members.Views/Accept";

pub(crate) const KEY: &str = "key";
pub(crate) const TIMEOUT: Duration = Duration::from_secs(1);

/// The directory whose file has served without views.
pub(crate) const EARLIER_DATA: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Abd,
    CasPaxos,
}

impl Protocol {
    pub(crate) async fn copy(self, acceptors: Acceptors) -> Result<(), Failure> {
        match self {
            Self::Abd => Ok(abd::copy(acceptors).await?),
            Self::CasPaxos => Ok(proposer::copy(acceptors).await?),
        }
    }

    pub(crate) async fn read(self, acceptors: &Acceptors, key: &str) -> Result<u64, Failure> {
        match self {
            Self::Abd => Ok(abd::read(acceptors, key).await?),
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
        Operator::new(client, abd::copy).init().await
    }

    pub(crate) async fn add(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let operator = Operator::new(client.clone(), |client| self.protocol.copy(client));
        operator.add(id, Some(self.address(id))).await
    }

    pub(crate) async fn remove(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let operator = Operator::new(client.clone(), |client| self.protocol.copy(client));
        operator.remove(id).await
    }

    pub(crate) async fn replace(&self, client: &Acceptors, id: u32) -> Result<View, ChangeError> {
        let operator = Operator::new(client.clone(), |client| self.protocol.copy(client));
        operator.replace(id, Some(self.address(id))).await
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
