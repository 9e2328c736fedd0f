//! The command-line interface.

mod compare;
mod prompt;

use std::process::ExitCode;

use clap::Parser;
use gorums_service::Service;
use gorums_service::cli::CommandWithoutViews;
use harness::program::Program;
use reconfigurable::proto::register_gorums::RegisterReplicaServer;
use reconfigurable::{MAX_MESSAGE_BYTES, Replica};

use prompt::Choice;

const REPLACEMENT: &str = "start a node with a new id, add it to every client's --peers list, replace \
    this node with the command `change +NEW -OLD`, and restart the other nodes with the new list";

/// An atomic register with online reconfiguration: RAMBO, DynaStore, SpSnStore and SmartMerge.
///
/// Without a subcommand, starts in-memory nodes on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "reconfigurable", version)]
struct Args {
    #[command(flatten)]
    program: Program<CommandWithoutViews>,

    /// Algorithm that the client uses; each algorithm has a separate register
    #[arg(long, value_enum, default_value_t = Choice::SmartMerge, global = true)]
    algorithm: Choice,

    /// Number of initial replicas, taken from the nodes with the smallest ids; the same for all
    /// clients
    #[arg(long, value_name = "N", default_value_t = 3, global = true, value_parser = clap::value_parser!(u32).range(1..))]
    initial: u32,
}

fn main() -> ExitCode {
    let Args {
        program,
        algorithm,
        initial,
    } = Args::parse();

    let service = Service::without_views("reconfigurable", REPLACEMENT, |start| {
        Ok(RegisterReplicaServer::new(Replica::new(start.disk())?))
    });
    let service = service
        .without_founders()
        .server(|server| server.max_message_size(MAX_MESSAGE_BYTES))
        .manager(|manager| manager.max_message_size(MAX_MESSAGE_BYTES));

    program.run(service, |client| {
        prompt::run(
            client.runtime,
            client.manager,
            client.timeout,
            algorithm,
            initial,
        )
    })
}
