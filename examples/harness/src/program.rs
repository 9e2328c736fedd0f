//! Adds the prompt to the commands of `gorums-service`.

use std::error::Error;
use std::io;
use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand;
use clap::error::ErrorKind;
use gorums_runtime::Manager;
use gorums_service::cli::{ClusterArgs, Command, CommandWithoutViews};
use gorums_service::{Service, Settings, Stage, WithoutViews};
use tokio::runtime::Runtime;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::prelude::*;

use crate::cluster::Cluster;
use crate::member::{attentive, shutdown};
use crate::output;
use crate::prompt::PromptError;

/// The timeout of a client's call without `--timeout`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(2);

/// Arguments that select an in-process cluster with a client, a client alone, or one of the
/// service's commands `C`.
#[derive(Debug, clap::Args)]
pub struct Program<C: Subcommand = Command> {
    /// Number of replicas to start if no subcommand is given
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=64))]
    replicas: u32,

    #[command(flatten)]
    cluster: ClusterArgs,

    #[command(subcommand)]
    mode: Option<Mode<C>>,
}

#[derive(Debug, Subcommand)]
enum Mode<C: Subcommand> {
    /// Connect a client to running replicas
    Client,
    #[command(flatten)]
    Service(C),
}

/// The connection of a prompt's client.
#[derive(Debug)]
pub struct Connection<'a> {
    /// The runtime on which the prompt blocks.
    pub runtime: &'a Runtime,
    /// A manager whose nodes are the peers.
    pub manager: &'a Manager,
    /// The settings from which the manager was made.
    pub settings: &'a Settings,
    /// The timeout of each operation.
    pub timeout: Duration,
}

/// Whether `gorums-members` keeps the list of members.
#[derive(Clone, Copy, PartialEq)]
enum Membership {
    WithViews,
    WithoutViews,
}

impl Program<Command> {
    /// Runs a program with views, and returns its exit code. The calls of the prompt's manager have
    /// the connection's timeout.
    pub fn run(
        self,
        service: Service,
        prompt: impl FnOnce(&Connection<'_>) -> Result<ExitCode, PromptError>,
    ) -> ExitCode {
        let service = service.manager(attentive).announce(announce);
        match self.mode {
            Some(Mode::Service(command)) => {
                log_warnings();
                service.run(command, &self.cluster)
            }
            _ => exit_code(self.run_prompt(&service, Membership::WithViews, prompt)),
        }
    }
}

impl Program<CommandWithoutViews> {
    /// Runs a program without views, and returns its exit code.
    pub fn run(
        self,
        service: Service<WithoutViews>,
        prompt: impl FnOnce(&Connection<'_>) -> Result<ExitCode, PromptError>,
    ) -> ExitCode {
        let service = service.manager(attentive).announce(announce);
        match self.mode {
            Some(Mode::Service(command)) => {
                log_warnings();
                service.run(command, &self.cluster)
            }
            _ => exit_code(self.run_prompt(&service, Membership::WithoutViews, prompt)),
        }
    }
}

impl<C: Subcommand> Program<C> {
    /// Returns whether the arguments select a command of the service, and so no prompt.
    pub fn runs_service_command(&self) -> bool {
        matches!(self.mode, Some(Mode::Service(_)))
    }

    fn run_prompt<M>(
        &self,
        service: &Service<M>,
        membership: Membership,
        prompt: impl FnOnce(&Connection<'_>) -> Result<ExitCode, PromptError>,
    ) -> Result<ExitCode, Box<dyn Error>> {
        let runtime = Runtime::new()?;
        let mut settings = self.settings(service).unwrap_or_else(|usage| usage.exit());
        // The founding needs more time than a small `--timeout` allows.
        let timeout = settings.timeout.take().unwrap_or(DEFAULT_TIMEOUT);

        let _cluster = match self.mode {
            Some(_) => None,
            None => Some(runtime.block_on(self.start(service, membership, &mut settings))?),
        };

        if membership == Membership::WithViews {
            settings.timeout = Some(timeout);
        }
        let connected = settings.clone().manager(|manager| manager.keep_connected());
        let manager = runtime.block_on(connected.connect())?;

        let exit = prompt(&Connection {
            runtime: &runtime,
            manager: &manager,
            settings: &settings,
            timeout,
        });
        runtime.block_on(shutdown(&manager));
        Ok(exit?)
    }

    fn settings<M>(&self, service: &Service<M>) -> Result<Settings, clap::Error> {
        let usage =
            |text: String| clap::Error::raw(ErrorKind::MissingRequiredArgument, text + "\n");

        // The writes of a user who forgot `client` would go to replicas in memory.
        if self.mode.is_none() && self.cluster.names_cluster() {
            let text = "--peers, --cluster and --tls need a subcommand, such as `client`";
            return Err(usage(text.to_owned()));
        }

        let settings = service.settings(&self.cluster);
        settings.map_err(|error| usage(error.to_string()))
    }

    /// Starts replicas in memory, and points `settings` at them.
    async fn start<M>(
        &self,
        service: &Service<M>,
        membership: Membership,
        settings: &mut Settings,
    ) -> Result<Cluster, Box<dyn Error>> {
        let cluster = Cluster::start(self.replicas, |system, disk| service.load(system, disk));
        let cluster = cluster.await?;
        settings.peers = cluster.peers().to_vec();
        settings.cluster = Cluster::NAME.to_owned();

        if membership == Membership::WithViews {
            settings.operator().await?.init().await?;
        }
        Ok(cluster)
    }
}

fn announce(id: u32, address: &str, stage: Stage) {
    match stage {
        Stage::Serving => output::inform(format_args!("member {id} is serving on {address}")),
        Stage::Unlisted => output::inform(format_args!(
            "member {id} listens on {address}, but does not count yet"
        )),
        _ => {}
    }
}

/// Prints only warnings, the recoveries from them and the creation of a file, because the members of
/// an example often share a terminal with its prompt.
fn log_warnings() {
    let filter = filter_fn(|event| {
        let name = event.name();
        *event.level() <= LevelFilter::WARN
            || name.ends_with("_recovered")
            || name == "file_created"
    });
    let printer = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        // Otherwise, logging panics if stderr is a full disk or a closed pipe.
        .log_internal_errors(false);
    tracing_subscriber::registry()
        .with(filter)
        .with(printer)
        .init();
}

fn exit_code(outcome: Result<ExitCode, Box<dyn Error>>) -> ExitCode {
    outcome.unwrap_or_else(|error| {
        output::warn(error);
        ExitCode::FAILURE
    })
}
