//! The command line of a service.
//!
//! A program puts [`ClusterArgs`] and [`Command`] beside its own arguments and commands. It passes
//! the latter to [`Service::run`], and runs its own commands with [`Service::run_client`]. The
//! [crate's documentation](crate#a-program) has an example.

mod backup;
mod cluster;
mod commands;
mod host;
mod members;
#[cfg(feature = "metrics")]
mod metrics;
mod output;
mod process;
mod progress;
mod serve;
mod status;

use std::process::{ExitCode, Termination};

use gorums_store::StoreError;

use crate::backup::Source;
use crate::variables::Variables;
use crate::{Error, Service, Settings, WithViews, WithoutViews};
pub use cluster::ClusterArgs;
pub use commands::{Command, CommandWithoutViews};
use commands::{FirstStart, Subcommand, SubcommandWithoutViews};
use process::Process;

type Failure = Box<dyn std::error::Error>;

impl<M> Service<M> {
    /// Lets the variables `PREFIX_PEERS`, `PREFIX_CLUSTER`, `PREFIX_TLS` and `PREFIX_INSECURE` stand
    /// in for the flags with those names. A flag overrides its variable.
    pub fn variables(mut self, prefix: &str) -> Self {
        self.parts.variables = Variables::with_prefix(prefix);
        self
    }

    /// Returns the settings in `arguments` and in the [variables](Self::variables), with the
    /// service's adjustments to its [managers](Self::manager).
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] if a variable is invalid, or the peers have no cluster name.
    pub fn settings(&self, arguments: &ClusterArgs) -> Result<Settings, Error> {
        let mut settings = arguments.flags().or_variables(&self.parts.variables)?;
        settings.timeout = arguments.timeout();
        settings.manager_hooks = self.parts.manager_hooks.clone();
        Ok(settings)
    }

    /// Runs a command of the program's own, with the [settings](Self::settings) in `arguments`. It
    /// has the runtime, the log and the exit codes of [`run`](Service::run).
    ///
    /// # Panics
    ///
    /// Inside a tokio runtime.
    pub fn run_client<T: Termination>(
        &self,
        arguments: &ClusterArgs,
        command: impl AsyncFnOnce(Settings) -> Result<T, Box<dyn std::error::Error>>,
    ) -> ExitCode {
        Process::run(async |_| Ok(command(self.settings(arguments)?).await?.report()))
    }
}

impl Service<WithViews> {
    /// Runs `command` on a runtime of its own, and returns the program's exit code: 1 after a
    /// failure, and 2 for an invalid flag or variable.
    ///
    /// It logs to standard error from the level `INFO`, unless the program has set a `tracing`
    /// subscriber. It ends the process if the shutdown takes more than 15 s, as on a stalled disk.
    ///
    /// # Panics
    ///
    /// Inside a tokio runtime. Use [`start`](Self::start) there.
    pub fn run(&self, command: Command, arguments: &ClusterArgs) -> ExitCode {
        let settings = || self.settings(arguments);

        Process::run(async |process| {
            match command.subcommand {
                Subcommand::Serve(serve) => {
                    let first_start = FirstStart::default();
                    let served = serve::run(&self.parts, settings()?, &serve, first_start, process);
                    served.await.map_err(|error| with_remedies(error, ""))?;
                }
                Subcommand::Status(status) => {
                    return status::with_views(&settings()?, status).await;
                }
                Subcommand::Members { change } => {
                    output::print(members::run(&settings()?, change).await?)?;
                }
                Subcommand::Backup { dir } => {
                    let settings = settings()?;
                    let source = Source::with_views(&settings).await?;
                    backup::run(self.parts.name, source, &settings, &dir, process).await?;
                }
                Subcommand::Restore {
                    restore,
                    accept_lost_writes,
                } => {
                    let options = gorums_members::RestoreOptions {
                        peers: arguments.flags().given_peers(&self.parts.variables)?,
                        accept_lost_writes,
                        files: restore.options(),
                    };
                    let name = self.parts.name;
                    output::print(gorums_members::restore(name, &restore.files, &options)?)?;
                }
            }
            Ok(ExitCode::SUCCESS)
        })
    }
}

impl Service<WithoutViews> {
    /// Runs `command`, as [a service with views](Service::run) does.
    ///
    /// # Panics
    ///
    /// Inside a tokio runtime. Use [`start`](Self::start) there.
    pub fn run(&self, command: CommandWithoutViews, arguments: &ClusterArgs) -> ExitCode {
        const DECLARE_NEW: &str =
            "If no quorum ever included this member, start it once with --new.\n";
        let settings = || self.settings(arguments);

        Process::run(async |process| {
            match command.subcommand {
                SubcommandWithoutViews::Serve { serve, first_start } => {
                    let served = serve::run(&self.parts, settings()?, &serve, first_start, process);
                    served
                        .await
                        .map_err(|error| with_remedies(error, DECLARE_NEW))?;
                }
                SubcommandWithoutViews::Status(status) => {
                    return status::without_views(&settings()?, status).await;
                }
                SubcommandWithoutViews::Backup { dir, without } => {
                    let settings = settings()?;
                    let source = Source::without_views(&settings, &without).await?;
                    backup::run(self.parts.name, source, &settings, &dir, process).await?;
                }
                SubcommandWithoutViews::Restore(restore) => {
                    let name = self.parts.name;
                    output::print(gorums_store::restore(
                        name,
                        &restore.files,
                        &restore.options(),
                    )?)?;
                }
            }
            Ok(ExitCode::SUCCESS)
        })
    }
}

/// Adds the command line's remedies to an error about lost state, beginning with `first_remedy`.
fn with_remedies(error: Failure, first_remedy: &str) -> Failure {
    match error.downcast_ref() {
        Some(Error::Store {
            source: StoreError::Lost { .. },
            ..
        }) => format!(
            "{error}\n{first_remedy}To return all members to a backup, see `restore --help`."
        )
        .into(),
        _ => error,
    }
}
