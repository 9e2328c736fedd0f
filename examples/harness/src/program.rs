//! The command line that the examples share.

use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use std::{io, process, thread};

use clap::Subcommand;
use futures::FutureExt;
use gorums_runtime::errors::{ManagerError, ServerError, SystemError};
use gorums_runtime::server::Router;
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Server, System};
use gorums_store::{Disk, RestoreOptions, StoreError};
use tokio::runtime::Runtime;

use crate::cluster::{Cluster, ClusterError};
use crate::member::{attentive, shutdown, told_to_end};
use crate::output;
use crate::peer::{self, Peer, PeerList};
use crate::prompt::PromptError;
use crate::serve::{FirstStart, Loaded, Origin, Protocol, Serve, ServeError};

/// Arguments that select an in-process cluster with a client, a single replica, a client alone, or
/// a restore.
#[derive(Debug, clap::Args)]
pub struct Program {
    #[command(flatten)]
    settings: Settings,

    #[command(subcommand)]
    mode: Option<Mode>,

    #[arg(skip = ManagerBuilder::DEFAULT_MAX_MESSAGE_SIZE)]
    max_message_size: usize,
}

/// The arguments that precede a subcommand.
#[derive(Debug, clap::Args)]
pub(crate) struct Settings {
    /// Number of replicas to start if no subcommand is given
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) replicas: u32,

    /// Timeout of each client call, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 2000, global = true, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) timeout: u64,
}

#[derive(Debug, Subcommand)]
enum Mode {
    /// Run one replica with its state on disk, until it is interrupted
    Serve {
        #[command(flatten)]
        serve: Serve,

        #[command(flatten)]
        first_start: FirstStart,
    },
    /// Connect a client to running replicas
    Client {
        /// Comma-separated ids and addresses of the replicas
        #[arg(long, value_name = "ID=HOST:PORT,...", required = true)]
        peers: Vec<PeerList>,

        /// Name of the deployment, as the replicas have it
        #[arg(long, value_name = "NAME")]
        cluster: String,
    },
    /// Verify the files of a backup, and make them accept each other
    ///
    /// This changes the files, so run it on a copy of the backup. docs/backup.md in gorums-rs has
    /// the whole procedure.
    Restore(Backup),
}

/// The arguments of `restore`.
#[derive(Debug, clap::Args)]
pub(crate) struct Backup {
    /// The files of all members
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<PathBuf>,

    /// Restore without the file of this removed or lost member, which must never start again
    #[arg(long, value_name = "ID")]
    without: Vec<u32>,

    /// Accept copies that were made at different times; this can lose writes, even later ones
    #[arg(long)]
    accept_outdated: bool,

    /// Accept the files of running or killed members; safe if all were down together
    #[arg(long)]
    accept_unclosed: bool,
}

impl Backup {
    pub(crate) fn options(&self) -> RestoreOptions {
        RestoreOptions {
            without: self.without.clone(),
            accept_outdated: self.accept_outdated,
            accept_unclosed: self.accept_unclosed,
        }
    }
}

/// An error that ends a program.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The async runtime failed to start.
    #[error("cannot start the runtime: {0}")]
    Runtime(io::Error),
    /// The in-process cluster failed to start.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The replica failed.
    #[error(transparent)]
    Serve(#[from] ServeError),
    /// The replicas' addresses are invalid.
    #[error(transparent)]
    Manager(#[from] ManagerError),
    /// The in-process cluster got no first view.
    #[error("cannot found the cluster: {0}")]
    Init(#[from] gorums_members::ChangeError),
    /// Commands cannot be read.
    #[error(transparent)]
    Prompt(#[from] PromptError),
}

impl ProgramError {
    /// Prints the error with its remedies. `lost_state_advice` is a further remedy for lost state.
    pub(crate) fn report(&self, protocol: Protocol, lost_state_advice: Option<&str>) -> ExitCode {
        output::warn(format_args!("{}: {self}", protocol.name));

        match self {
            Self::Serve(ServeError::System(SystemError::Server(ServerError::Bind { .. }))) => {
                output::warn("To bind another address than that in --peers, use --listen.");
            }
            Self::Serve(ServeError::Store(StoreError::Lost { .. })) => {
                if let Some(advice) = lost_state_advice {
                    output::warn(advice);
                }
                output::warn(format_args!(
                    "To return all members to a backup, see `{} restore --help`.",
                    protocol.name
                ));
            }
            _ => {}
        }
        ExitCode::FAILURE
    }
}

impl Program {
    /// Returns the ids in the `--peers` list of `serve`, or `None` in the other modes.
    pub fn listed_ids(&self) -> Option<Vec<NodeId>> {
        let Some(Mode::Serve { serve, .. }) = &self.mode else {
            return None;
        };
        Some(serve.peers().iter().map(|peer| peer.id.into()).collect())
    }

    /// Returns the cluster name of the program's client.
    pub fn client_cluster(&self) -> String {
        match &self.mode {
            Some(Mode::Client { cluster, .. }) => cluster.clone(),
            _ => Cluster::NAME.to_owned(),
        }
    }

    /// Sets the client's limit on the size of messages. The replicas' routers have their own.
    pub fn max_message_size(mut self, bytes: usize) -> Self {
        self.max_message_size = bytes;
        self
    }

    /// Runs the program, and returns its exit code.
    ///
    /// `replica` builds the services of each replica. `client` runs the prompt, given a manager of
    /// all replicas and the call timeout.
    pub fn run<S: Into<Loaded>, E: Display>(
        self,
        protocol: Protocol,
        replica: impl Fn(&System, Disk, Origin) -> Result<S, E>,
        client: impl FnOnce(&Runtime, &Manager, Duration) -> Result<ExitCode, PromptError>,
    ) -> ExitCode {
        let advice = "If no quorum ever included this member, start it once with --new.";
        let outcome = self.try_run(protocol, replica, client);
        outcome.unwrap_or_else(|error| error.report(protocol, Some(advice)))
    }

    fn try_run<S: Into<Loaded>, E: Display>(
        self,
        protocol: Protocol,
        replica: impl Fn(&System, Disk, Origin) -> Result<S, E>,
        client: impl FnOnce(&Runtime, &Manager, Duration) -> Result<ExitCode, PromptError>,
    ) -> Result<ExitCode, ProgramError> {
        let runtime = Runtime::new().map_err(ProgramError::Runtime)?;
        let timeout = Duration::from_millis(self.settings.timeout);
        let run_client = |peers: &[Peer], cluster: &str| {
            let manager = attentive(peer::manager(peers, cluster))
                .max_message_size(self.max_message_size)
                .keep_connected();
            let manager = runtime.block_on(manager.connect_lazy())?;
            let exit = client(&runtime, &manager, timeout);
            runtime.block_on(shutdown(&manager));
            Ok(exit?)
        };
        match self.mode {
            None => {
                let founder = |system: &System, disk| {
                    let loaded: Loaded = replica(system, disk, Origin::Founder)?.into();
                    Ok::<Router, E>(loaded.router)
                };
                let cluster = runtime.block_on(Cluster::start(self.settings.replicas, founder))?;
                run_client(cluster.peers(), Cluster::NAME)
            }
            Some(Mode::Serve { serve, first_start }) => {
                let stop = stop_signal(&runtime)?;
                runtime.block_on(serve.run(protocol, first_start, stop, replica))?;
                Ok(ExitCode::SUCCESS)
            }
            Some(Mode::Client { peers, cluster }) => {
                let peers: Vec<Peer> = peers.into_iter().flatten().collect();
                run_client(&peers, &cluster)
            }
            Some(Mode::Restore(backup)) => {
                let restored =
                    gorums_store::restore(protocol.name, &backup.files, &backup.options());
                Ok(print_outcome(protocol, restored))
            }
        }
    }
}

/// Returns a future that completes when the member must stop, and limits the time of that stop.
pub(crate) fn stop_signal(runtime: &Runtime) -> Result<impl Future<Output = ()>, ServeError> {
    // A second listener would miss a signal that arrives before its creation.
    let stop = runtime.block_on(async { told_to_end() });
    let stop = stop.map_err(ServeError::Signals)?.shared();
    runtime.spawn(enforce_shutdown(stop.clone()));
    Ok(stop)
}

/// Ends the process if it outlives `stop` by much more than the grace period. A stalled disk can
/// block the main thread while it opens or closes a file.
async fn enforce_shutdown(stop: impl Future<Output = ()>) {
    const MAX_SHUTDOWN_TIME: Duration = Duration::from_secs(Server::DEFAULT_GRACE.as_secs() + 5);
    stop.await;
    // A thread, because the runtime may shut down first.
    thread::spawn(|| {
        thread::sleep(MAX_SHUTDOWN_TIME);
        output::warn(format_args!(
            "the shutdown did not complete within {MAX_SHUTDOWN_TIME:?}; check the disk and the host's load"
        ));
        process::exit(1);
    });
}

/// Prints the outcome of an operator's command, and returns its exit code.
pub(crate) fn print_outcome(
    protocol: Protocol,
    outcome: Result<impl Display, impl Display>,
) -> ExitCode {
    match outcome {
        Ok(result) => {
            println!("{result}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{}: {error}", protocol.name);
            ExitCode::FAILURE
        }
    }
}
