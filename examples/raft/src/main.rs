//! The command-line interface.

mod operators;
mod preview;
mod prompt;

use std::process::ExitCode;

use clap::Parser;
use gorums_runtime::server::Router;
use gorums_service::cli::CommandWithoutViews;
use gorums_service::{BoxError, Service, Start};
use harness::program::Program;
use raft::Replica;

use operators::OnlyOperators;

const REPLACEMENT: &str = "start a server with a new id and --join, add it to every client's --peers \
    list, use the `members` command to replace this server with it, and restart the other servers \
    with the new list and --join";

/// A key-value map replicated by Raft.
///
/// Without a subcommand, starts in-memory servers on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "raft", version)]
struct Args {
    #[command(flatten)]
    program: Program<CommandWithoutViews>,

    /// With serve: if the directory is empty, wait to be added to an existing cluster by the
    /// `members` command; give it to all servers once the members have changed
    #[arg(long, global = true)]
    join: bool,
}

fn main() -> ExitCode {
    let Args { program, join } = Args::parse();

    let mut service = Service::without_views("raft", REPLACEMENT, load);
    if join && program.runs_service_command() {
        service = service.without_founders();
    }
    program.run(service, prompt::run)
}

fn load(start: &Start<'_>) -> Result<Router, BoxError> {
    let replica = if start.is_founder() {
        Replica::with_listed(start.system(), start.disk(), start.listed_ids())?
    } else {
        Replica::joining(start.system(), start.disk())?
    };

    if replica.is_only_voter() {
        start.declare_only_voter();
    }
    Ok(replica
        .services()
        .intercept(OnlyOperators(start.operators())))
}
