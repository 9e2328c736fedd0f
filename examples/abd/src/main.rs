//! The command-line interface.

mod prompt;

use std::process::ExitCode;

use abd::proto::registers_gorums::{RegistersConfiguration, RegistersReplicaServer};
use abd::{Replica, Replicas};
use clap::Parser;
use gorums_members::{OpenError, Tables};
use gorums_runtime::Manager;
use gorums_runtime::server::Router;
use harness::prompt::PromptError;
use harness::serve::Protocol;
use harness::views::{Example, Program};
use tokio::runtime::Runtime;

/// Replicated atomic registers: the multi-writer algorithm of Attiya, Bar-Noy and Dolev.
///
/// Without a subcommand, starts in-memory replicas on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "abd", version)]
struct Args {
    #[command(flatten)]
    program: Program,
}

struct Abd;

impl Example for Abd {
    type Handle = RegistersConfiguration;

    const PROTOCOL: Protocol = Protocol {
        name: "abd",
        has_founders: false,
        replacement: "start it with an empty directory, and run `abd members replace` with its id",
    };

    fn replica(tables: &mut Tables) -> Result<Router, OpenError> {
        Ok(RegistersReplicaServer::new(Replica::open(tables)?).into())
    }

    fn connect(manager: Manager) -> Replicas {
        abd::connect(manager)
    }

    fn prompt(runtime: &Runtime, manager: &Manager) -> Result<ExitCode, PromptError> {
        prompt::run(runtime, manager)
    }
}

fn main() -> ExitCode {
    Args::parse().program.run::<Abd>()
}
