//! A member's start, readiness and stop.

mod file;
mod health;
mod network;
mod options;
mod snapshots;

use std::fmt;
use std::future::pending;
use std::sync::Arc;

use gorums_members::Member;
use gorums_runtime::server::{Health, RunningServer};
use gorums_runtime::{NodeId, System};
use gorums_store::{RunningMember, Store, StoreError};

use crate::service::Parts;
use crate::{Error, Settings};
pub(crate) use file::{OpenFiles, create_private_directory};
pub use options::MemberOptions;
use snapshots::Snapshots;

/// A stage in the life of a member, for [`Service::announce`](crate::Service::announce).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stage {
    /// The member has bound its address.
    Listening,
    /// The member counts in no quorum, until an operator's command lists it.
    Unlisted,
    /// The member has passed the check of its file, and counts in quorums.
    Serving,
}

/// A member that answers calls. [`Service::start`](crate::Service::start) creates it.
///
/// Call [`run_until`](Self::run_until), which watches the member and stops it cleanly. Dropping the
/// value stops the member too, but without waiting for its calls.
#[must_use = "dropping a running service stops its member"]
pub struct RunningService {
    service: Parts,
    address: String,
    system: System,
    store: Store,
    /// `None` without views.
    pub(crate) member: Option<Member>,
    running: RunningMember,
    snapshots: Arc<Snapshots>,
    health: Health,
    health_server: Option<RunningServer>,
    #[cfg(feature = "tls")]
    tls_files: Option<crate::tls::Files>,
}

/// Starts a member, and adds its file to `files`.
pub(crate) async fn start(
    service: &Parts,
    settings: &Settings,
    options: &MemberOptions,
    files: &OpenFiles,
) -> Result<RunningService, Error> {
    settings.check_tls_feature()?;
    let (health, health_server) = health::serve(options.health.as_deref()).await?;
    let store = files.open(service, settings, options)?;

    let builder = network::builder(service, settings, options, &store);
    #[cfg(feature = "tls")]
    let (builder, tls_files) = crate::tls::secure(builder, settings.tls.as_deref(), options.id)?;
    let system = service.system_hooks.apply(builder).bind().await?;

    let address = network::checked_address(&system, settings, options)?;
    if let Some(announce) = &service.announce {
        announce(options.id, &address, Stage::Listening);
    }

    let listed: Vec<NodeId> = settings.ids().into_iter().map(NodeId::new).collect();
    let is_founder = !store.founders().is_empty();
    let loaded = service.load(&system, store.disk(), &listed, is_founder);
    let loaded = loaded.map_err(|source| Error::Replica {
        path: options.file(),
        source,
    })?;
    if loaded.is_only_voter {
        store.start_alone();
    }

    let snapshots = Snapshots::new(&store, loaded.operators, loaded.member.clone());
    let server = service.server(&system, snapshots.add_to(loaded.services));

    let running = store.serve(&system, server)?;
    Ok(RunningService {
        service: service.clone(),
        address,
        system,
        store,
        member: loaded.member,
        running,
        snapshots,
        health,
        health_server,
        #[cfg(feature = "tls")]
        tls_files,
    })
}

impl RunningService {
    /// Returns the member's system.
    pub fn system(&self) -> &System {
        &self.system
    }

    /// Waits until the member has passed the check of its file, and counts in quorums. That needs
    /// other members, and for a new file with views an operator's command.
    ///
    /// # Errors
    ///
    /// If the member's file is outdated or deleted, or a write has failed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn ready(&self) -> Result<(), Error> {
        tokio::select! {
            biased;
            error = self.running.failed() => Err(store_error(error, &self.store)),
            () = self.wait_until_serving(|| {}) => Ok(()),
        }
    }

    /// Runs the member until `stop` completes, and then lets its calls finish and closes its file.
    /// Meanwhile this reports the member's readiness, and reloads its certificate.
    ///
    /// # Errors
    ///
    /// If the member's file is outdated or deleted, or a write has failed. The program should then
    /// exit with a failure, so that its supervisor notices.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future stops the member, but does not wait for its calls.
    pub async fn run_until(self, stop: impl Future<Output = ()>) -> Result<(), Error> {
        self.run_between(async {}, stop).await
    }

    /// Like [`run_until`](Self::run_until), but the member is not ready before `founded` completes.
    pub(crate) async fn run_between(
        self,
        founded: impl Future<Output = ()>,
        stop: impl Future<Output = ()>,
    ) -> Result<(), Error> {
        let report_readiness = async {
            founded.await;
            self.report_readiness().await
        };
        tokio::select! {
            biased;
            () = stop => {}
            error = self.running.failed() => return Err(store_error(error, &self.store)),
            never = report_readiness => never,
            never = self.reload_certificate() => never,
        }

        self.health.set_ready(false).await;
        self.snapshots.stop();
        let stopped = self.running.stop().await;
        stopped.map_err(|error| store_error(error, &self.store))
    }

    /// Reports the member as ready for as long as it counts in quorums, and works. Any other report
    /// would let a rollout or a drain stop a second member.
    async fn report_readiness(&self) -> ! {
        loop {
            self.wait_until_serving(|| self.announce(Stage::Unlisted))
                .await;
            self.announce(Stage::Serving);

            let is_probed = self.health_server.is_some();
            let set_ready = |is_ready| self.health.set_ready(is_ready);
            tokio::select! {
                () = self.unlisted() => {}
                never = health::monitor(&self.system, set_ready), if is_probed => never,
            }
            self.health.set_ready(false).await;
        }
    }

    /// Waits until the member serves, or for ever if it has failed. Calls `on_unlisted` if the member
    /// has to wait for an operator.
    async fn wait_until_serving(&self, on_unlisted: impl FnOnce()) {
        // No handler starts until another member has confirmed that this file is not outdated.
        if self.running.ready().await.is_err() {
            return pending().await;
        }

        let Some(member) = &self.member else {
            return;
        };
        tokio::select! {
            () = member.listed() => return,
            () = member.unlisted() => on_unlisted(),
        }
        member.listed().await;
    }

    async fn unlisted(&self) {
        match &self.member {
            Some(member) => member.unlisted().await,
            None => pending().await,
        }
    }

    async fn reload_certificate(&self) -> ! {
        #[cfg(feature = "tls")]
        if let Some(files) = self.tls_files.clone() {
            files.reload_into(&self.system).await;
        }
        pending().await
    }

    fn announce(&self, stage: Stage) {
        if let Some(announce) = &self.service.announce {
            announce(self.system.id().get(), &self.address, stage);
        }
    }
}

impl fmt::Debug for RunningService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RunningService")
            .field("id", &self.system.id())
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

fn store_error(source: StoreError, store: &Store) -> Error {
    Error::Store {
        source,
        write_failure: store.write_failure(),
    }
}
