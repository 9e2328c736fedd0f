//! The command line of an example whose members change through `gorums-members`.

mod members;
mod progress;

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand;
use gorums_members::{Member, OpenError, Operator, Operators, RestoreOptions, Tables, Views};
use gorums_runtime::server::Router;
use gorums_runtime::{Manager, System};
use gorums_store::Disk;
use tokio::runtime::Runtime;

use crate::cluster::Cluster;
use crate::member::{attentive, shutdown};
use crate::peer::{self, Peer, PeerList};
use crate::program::{Backup, ProgramError, Settings, print_outcome, stop_signal};
use crate::prompt::PromptError;
use crate::serve::{FirstStart, Loaded, Protocol, Serve};
use members::Members;

type BoxError = Box<dyn Error + Send + Sync>;

/// The parts of an example that its [`Program`] runs.
pub trait Example {
    /// The generated handle of the example's service.
    type Handle: Send + Sync + 'static;

    /// The properties that the store needs.
    const PROTOCOL: Protocol;

    /// Builds the services of a replica. The program guards them.
    ///
    /// # Errors
    ///
    /// Fails if one of its `tables` cannot be opened.
    fn replica(tables: &mut Tables) -> Result<Router, OpenError>;

    /// Returns a client whose seeds are the nodes of `manager`.
    fn connect(manager: Manager) -> Views<Self::Handle>;

    /// Runs the commands on standard input. The nodes of `manager` are the client's seeds.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error on standard input or output.
    fn prompt(runtime: &Runtime, manager: &Manager) -> Result<ExitCode, PromptError>;
}

/// Arguments that select an in-process cluster with a client, a single replica, a client alone, a
/// command for the members, or a restore.
#[derive(Debug, clap::Args)]
pub struct Program {
    #[command(flatten)]
    settings: Settings,

    #[command(subcommand)]
    mode: Option<Mode>,
}

#[derive(Debug, Subcommand)]
enum Mode {
    /// Run one replica with its state on disk, until it is interrupted
    ///
    /// A replica with a new file counts only after `members init`, `members add` or `members
    /// replace`.
    #[command(mut_arg("peers", |peers| peers.help(SERVE_PEERS_HELP)))]
    Serve(Serve),
    /// Connect a client to running replicas
    Client {
        /// Comma-separated ids and addresses of some replicas; the client learns the others
        #[arg(long, value_name = "ID=HOST:PORT,...", required = true)]
        peers: Vec<PeerList>,

        /// Name of the deployment, as the replicas have it
        #[arg(long, value_name = "NAME")]
        cluster: String,
    },
    /// Show the members, or change them while the clients keep running
    ///
    /// Each command prints the resulting view. If a command fails or is killed, repeat it.
    Members(Members),
    /// Verify the files of a backup, and make them accept each other
    ///
    /// This changes the files, so run it on a copy of the backup. docs/backup.md in gorums-rs has
    /// the whole procedure.
    #[command(mut_arg("without", |without| without.help(WITHOUT_HELP)))]
    Restore {
        #[command(flatten)]
        backup: Backup,

        /// Comma-separated ids and addresses of all members after the restore [default: those in
        /// the files' view]
        #[arg(long, value_name = "ID=HOST:PORT,...")]
        peers: Vec<PeerList>,

        /// Make a cluster of these files although they are no majority; loses the writes that only
        /// the other members had
        #[arg(long)]
        accept_lost_writes: bool,
    },
}

const SERVE_PEERS_HELP: &str = "Comma-separated ids and addresses: of all founders, or of this \
    replica and some members if it joins later; a stored view takes the place of this list";

const WITHOUT_HELP: &str = "For files without a view: restore without the file of this removed or \
    lost member, which must never start again";

impl Program {
    /// Runs the example `E`, and returns its exit code.
    pub fn run<E: Example>(self) -> ExitCode {
        let outcome = self.try_run::<E>();
        outcome.unwrap_or_else(|error| error.report(E::PROTOCOL, None))
    }

    fn try_run<E: Example>(self) -> Result<ExitCode, ProgramError> {
        let runtime = Runtime::new().map_err(ProgramError::Runtime)?;
        let timeout = Duration::from_millis(self.settings.timeout);
        let connect = |seeds: &[Peer], cluster: &str| {
            let manager = attentive(peer::manager(seeds, cluster))
                .default_timeout(timeout)
                .keep_connected();
            runtime.block_on(manager.connect_lazy())
        };

        match self.mode {
            None => {
                let cluster = Cluster::start(self.settings.replicas, |system, disk| {
                    guarded_replica::<E>(system, disk).map(|replica| replica.router)
                });
                let cluster = runtime.block_on(cluster)?;
                runtime.block_on(found::<E>(&cluster))?;
                run_prompt::<E>(&runtime, &connect(cluster.peers(), Cluster::NAME)?)
            }
            Some(Mode::Serve(serve)) => {
                let stop = stop_signal(&runtime)?;
                let replica = |system: &System, disk, _| guarded_replica::<E>(system, disk);
                runtime.block_on(serve.run(E::PROTOCOL, FirstStart::default(), stop, replica))?;
                Ok(ExitCode::SUCCESS)
            }
            Some(Mode::Client { peers, cluster }) => {
                let seeds: Vec<Peer> = peers.into_iter().flatten().collect();
                run_prompt::<E>(&runtime, &connect(&seeds, &cluster)?)
            }
            Some(Mode::Members(members)) => {
                let (seeds, cluster) = members.target().unwrap_or_else(|usage| usage.exit());
                let manager = connect(&seeds, cluster)?;

                let view = runtime.block_on(members.run::<E>(&manager));
                let exit = print_outcome(E::PROTOCOL, view);
                // The command has waited only for a majority to store its view.
                runtime.block_on(shutdown(&manager));
                Ok(exit)
            }
            Some(Mode::Restore {
                backup,
                peers,
                accept_lost_writes,
            }) => {
                let options = RestoreOptions {
                    peers: peers.into_iter().flatten().collect(),
                    accept_lost_writes,
                    files: backup.options(),
                };
                let restored = gorums_members::restore(E::PROTOCOL.name, &backup.files, &options);
                Ok(print_outcome(E::PROTOCOL, restored))
            }
        }
    }
}

fn guarded_replica<E: Example>(system: &System, disk: Disk) -> Result<Loaded, BoxError> {
    let mut tables = Tables::load(disk)?;
    let replica = E::replica(&mut tables)?;

    // Without TLS, a member cannot tell an operator from any other caller.
    let member = Member::with_tables(system, tables, Operators::anyone())?;
    Ok(Loaded {
        router: member.guard(replica),
        is_only_voter: false,
        member: Some(member),
    })
}

/// Makes the first view of an in-process cluster. Its manager is not the prompt's, because
/// `--timeout` may be too short for that.
async fn found<E: Example>(cluster: &Cluster) -> Result<(), ProgramError> {
    let manager = peer::manager(cluster.peers(), Cluster::NAME);
    let founders = E::connect(manager.connect_lazy().await?);

    Operator::new(founders).init().await?;
    Ok(())
}

fn run_prompt<E: Example>(runtime: &Runtime, manager: &Manager) -> Result<ExitCode, ProgramError> {
    let exit = E::prompt(runtime, manager);
    runtime.block_on(shutdown(manager));
    Ok(exit?)
}
