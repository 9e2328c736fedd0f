//! The client of the replicas.

use std::time::Duration;

use gorums_runtime::errors::ManagerError;
use gorums_runtime::metrics::Metrics;
use gorums_runtime::{CallOptions, Configuration, Credentials, Manager, NodeId, Transport};
use harness::member::attentive;
use harness::peer::{self, Peer};
use harness::prompt::Called;

use crate::proto::membership_gorums::MembershipConfiguration;
use crate::proto::storage_gorums::{StorageConfiguration, StorageNode};
use crate::quorum::Majority;
use crate::selection::{Numbering, SelectionError};
use crate::watch::Watch;

/// The storage on a number of replicas, of which a minority may be down.
pub(crate) type Storage = StorageConfiguration<Majority>;

/// A client of all replicas, and of some of them.
#[derive(Debug)]
pub(crate) struct Client {
    manager: Manager,
    timeout: Duration,
    numbering: Numbering,
    watch: Watch,
}

impl Client {
    /// A client of `replicas`, whose calls take at most `timeout`. It connects to the replicas in the background, by TLS if
    /// it has credentials.
    pub(crate) async fn connect(
        replicas: &[Peer],
        credentials: Option<Credentials>,
        transport: Transport,
        timeout: Duration,
        numbering: Numbering,
        metrics: &Metrics,
    ) -> Result<Self, ManagerError> {
        let watch = Watch::default();
        let mut builder = attentive(peer::manager(replicas)).metrics(metrics);
        if let Some(credentials) = credentials {
            builder = builder.tls(credentials);
        }
        let manager = builder
            .transport(transport)
            .serve(watch.server())
            .connect_lazy()
            .await?;
        tokio::spawn(watch.clone().renew(manager.clone()));
        Ok(Self {
            manager,
            timeout,
            numbering,
            watch,
        })
    }

    /// The nodes of all replicas.
    pub(crate) fn replicas(&self) -> Configuration {
        self.manager.configuration()
    }

    /// The storage on all replicas.
    pub(crate) fn all(&self) -> Storage {
        self.on(self.replicas())
    }

    /// The storage on some replicas.
    pub(crate) fn some(&self, selection: &str) -> Result<Storage, SelectionError> {
        let selected = self.numbering.many(selection, &self.ids())?;
        Ok(self.on(self.manager.configuration_of(selected)?))
    }

    /// The storage on one replica.
    pub(crate) fn one(&self, replica: &str) -> Result<StorageNode, SelectionError> {
        let node = self.all().node(self.numbering.one(replica, &self.ids())?);
        node.map_err(|_| SelectionError::Unknown(replica.to_string()))
    }

    /// What the prompt tells about.
    pub(crate) fn called(&self) -> Called {
        Called::new(&self.manager, "replica")
    }

    /// What all replicas tell about themselves.
    pub(crate) fn membership(&self) -> MembershipConfiguration {
        MembershipConfiguration::new(self.replicas()).with_options(self.options())
    }

    /// Reports new values of `key` from now on.
    pub(crate) fn watch(&self, key: String) {
        self.watch.add(key);
    }

    pub(crate) fn numbering(&self) -> Numbering {
        self.numbering
    }

    fn ids(&self) -> Vec<NodeId> {
        self.replicas().node_ids().collect()
    }

    fn on(&self, replicas: Configuration) -> Storage {
        let majority = Majority::of(&replicas);
        let storage = StorageConfiguration::new(replicas).with_spec(majority);
        storage.with_options(self.options())
    }

    fn options(&self) -> CallOptions {
        CallOptions::new().with_timeout(self.timeout)
    }
}
