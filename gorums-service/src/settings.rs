//! The settings with which a process finds its cluster.

use std::path::PathBuf;
use std::time::Duration;

use gorums_members::{Operator, Views};
use gorums_runtime::{CallOptions, Configuration, Manager, ManagerBuilder};
use gorums_store::{Peer, PeerList};

use crate::hooks::Hooks;
use crate::variables::Variables;
use crate::{BoxError, Error};

/// The peers of a cluster on this machine, which needs no settings.
const LOCAL_PEERS: [(u32, &str); 3] = [
    (1, "127.0.0.1:4001"),
    (2, "127.0.0.1:4002"),
    (3, "127.0.0.1:4003"),
];

const LOCAL_CLUSTER: &str = "local";

/// The default timeout of each step of an operator. A step waits for a restarted member's check of
/// its file.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The settings with which a member, a client or an operator finds its cluster.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The founders, or the members from which a process learns the view. Without views, these are
    /// all members.
    pub peers: Vec<Peer>,
    /// The name of the deployment. Members refuse each process that has another.
    pub cluster: String,
    /// The directory with the [TLS files](crate#tls). Without the feature `tls`, a process that has
    /// one fails to start.
    pub tls: Option<PathBuf>,
    /// The timeout of each call of a client, and of each step of an operator. It takes precedence
    /// over one that [`manager`](Self::manager) sets.
    ///
    /// Without it, a client has its manager's limits, and a step has 10 s.
    pub timeout: Option<Duration>,
    pub(crate) manager_hooks: Hooks<ManagerBuilder>,
    pub(crate) variables: Variables,
}

/// The certificate with which a manager connects.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "tls"), expect(dead_code))]
pub(crate) enum Role<'a> {
    Client,
    /// An operator has the certificate of the first of these members that has one in the directory.
    Operator(&'a [u32]),
}

impl Settings {
    /// Creates the settings of the deployment `cluster`, without TLS.
    pub fn new<A: Into<String>>(
        cluster: impl Into<String>,
        peers: impl IntoIterator<Item = (u32, A)>,
    ) -> Self {
        let peers = peers.into_iter().map(|(id, address)| Peer {
            id,
            address: address.into(),
        });

        Self {
            peers: peers.collect(),
            cluster: cluster.into(),
            tls: None,
            timeout: None,
            manager_hooks: Hooks::default(),
            variables: Variables::default(),
        }
    }

    /// Reads the variables `PREFIX_PEERS`, `PREFIX_CLUSTER` and `PREFIX_TLS`, as the command line
    /// does.
    ///
    /// Without `PREFIX_PEERS`, the peers 1 to 3 are at the ports 4001 to 4003 of 127.0.0.1, and the
    /// cluster's name defaults to `local`.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] if a variable is invalid, or `PREFIX_PEERS` is set without `PREFIX_CLUSTER`.
    pub fn from_env(prefix: &str) -> Result<Self, Error> {
        Flags::default().or_variables(&Variables::with_prefix(prefix))
    }

    /// Adjusts the manager of each client and each operator, for example to add a token.
    #[must_use]
    pub fn manager(
        mut self,
        adjust: impl Fn(ManagerBuilder) -> ManagerBuilder + Send + Sync + 'static,
    ) -> Self {
        self.manager_hooks.push(adjust);
        self
    }

    /// Returns a client that learns the members from the peers, and follows their changes. `bind`
    /// makes the service's handle, as in [`Views::new`].
    ///
    /// # Errors
    ///
    /// See [`connect`](Self::connect).
    pub async fn views<H: Send + Sync + 'static>(
        &self,
        bind: impl Fn(Configuration, CallOptions) -> H + Send + Sync + 'static,
    ) -> Result<Views<H>, Error> {
        Ok(Views::new(self.connect().await?, bind))
    }

    /// Returns a manager whose nodes are the peers, with a client's certificate. It connects at its
    /// first call.
    ///
    /// # Errors
    ///
    /// If an address is invalid, or the TLS files cannot be used.
    pub async fn connect(&self) -> Result<Manager, Error> {
        self.connect_as(Role::Client, self.timeout).await
    }

    /// Returns an operator, which founds the cluster and changes its members. With TLS, it has the
    /// certificate of the first peer that has one in the directory, and so cannot remove that peer.
    ///
    /// # Errors
    ///
    /// See [`connect`](Self::connect).
    pub async fn operator(&self) -> Result<Operator<()>, Error> {
        Ok(Operator::new(self.operator_views(&self.ids()).await?))
    }

    /// Returns the client of an operator with the certificate of one of the `signers`.
    pub(crate) async fn operator_views(&self, signers: &[u32]) -> Result<Views<()>, Error> {
        Ok(Views::new(self.operator_manager(signers).await?, |_, _| ()))
    }

    pub(crate) async fn operator_manager(&self, signers: &[u32]) -> Result<Manager, Error> {
        self.connect_as(Role::Operator(signers), Some(self.step_timeout()))
            .await
    }

    pub(crate) fn step_timeout(&self) -> Duration {
        self.timeout.unwrap_or(STEP_TIMEOUT)
    }

    /// Returns the members whose certificates an operator of a cluster with a view may have, the best
    /// first. The members admit only those of their view, and that of a `leaving` member cannot finish
    /// its command.
    pub(crate) async fn signers(&self, leaving: Option<u32>) -> Result<Vec<u32>, BoxError> {
        let listed = self.ids();
        if self.tls.is_none() {
            return Ok(listed);
        }

        let view = self.operator_views(&listed).await?.view().await?;
        let members = view.members().map(|(id, _)| id.get());
        let staying = members.filter(|id| Some(*id) != leaving);
        Ok(staying.chain(listed).collect())
    }

    #[cfg_attr(not(feature = "tls"), expect(unused_variables))]
    pub(crate) async fn connect_as(
        &self,
        role: Role<'_>,
        timeout: Option<Duration>,
    ) -> Result<Manager, Error> {
        self.check_tls_feature()?;

        let builder = Manager::builder()
            .nodes(self.members())
            .cluster(&self.cluster);
        let mut builder = self.manager_hooks.apply(builder);
        if let Some(timeout) = timeout {
            builder = builder.default_timeout(timeout);
        }

        #[cfg(feature = "tls")]
        if let Some(dir) = &self.tls {
            return crate::tls::connect(builder, dir, role).await;
        }
        Ok(builder.connect_lazy().await?)
    }

    /// Fails if ignoring the directory would silently run without TLS.
    pub(crate) fn check_tls_feature(&self) -> Result<(), Error> {
        if cfg!(feature = "tls") || self.tls.is_none() {
            return Ok(());
        }

        let variable = self.variables.hint("TLS");
        Err(Error::Tls(format!(
            "--tls{variable} is set, but this build has no TLS; build with the feature `tls`"
        )))
    }

    pub(crate) fn ids(&self) -> Vec<u32> {
        self.peers.iter().map(|peer| peer.id).collect()
    }

    fn members(&self) -> Vec<(u32, String)> {
        let peers = self.peers.iter().cloned();
        peers.map(|peer| (peer.id, peer.address)).collect()
    }
}

/// The settings on a command line. Each overrides its variable.
#[derive(Default)]
pub(crate) struct Flags {
    pub(crate) peers: Vec<Peer>,
    pub(crate) cluster: Option<String>,
    pub(crate) tls: Option<PathBuf>,
}

impl Flags {
    /// Completes the flags with the `variables`, and then with the defaults.
    pub(crate) fn or_variables(self, variables: &Variables) -> Result<Settings, Error> {
        let peers = self.given_peers(variables)?;
        let cluster = match self.cluster {
            None => variables.parse("CLUSTER")?,
            given => given,
        };
        let tls = match self.tls {
            None => variables.get("TLS")?.map(PathBuf::from),
            given => given,
        };

        // A list of peers has no default name, because two deployments with one name could mix.
        if !peers.is_empty() && cluster.is_none() {
            let variable = variables.hint("CLUSTER");
            return Err(Error::Usage(format!(
                "--peers needs --cluster NAME{variable}; give each deployment a name of its own"
            )));
        }

        let mut settings = Settings::new(cluster.as_deref().unwrap_or(LOCAL_CLUSTER), LOCAL_PEERS);
        if !peers.is_empty() {
            settings.peers = peers;
        }
        settings.tls = tls;
        settings.variables = variables.clone();
        Ok(settings)
    }

    /// Returns the peers in the flag or its variable, without a default.
    pub(crate) fn given_peers(&self, variables: &Variables) -> Result<Vec<Peer>, Error> {
        if !self.peers.is_empty() {
            return Ok(self.peers.clone());
        }

        let listed: Option<PeerList> = variables.parse("PEERS")?;
        Ok(listed.into_iter().flatten().collect())
    }
}
