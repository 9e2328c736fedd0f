//! The command-line interface.

mod prompt;

use std::process::ExitCode;

use clap::Parser;
use epaxos::Member;
use gorums_service::Service;
use gorums_service::cli::CommandWithoutViews;
use harness::program::Program;

const REPLACEMENT: &str = "run the cluster without this member; to restore full fault tolerance, \
    start a new cluster and copy the data to it";

/// A replicated map: Egalitarian Paxos, in which any replica can lead a command.
///
/// Without a subcommand, starts in-memory replicas on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "epaxos", version)]
struct Args {
    #[command(flatten)]
    program: Program<CommandWithoutViews>,
}

fn main() -> ExitCode {
    let service = Service::without_views("epaxos", REPLACEMENT, |start| {
        Ok(Member::new(start.system(), start.disk())?.services())
    });

    Args::parse().program.run(service, |client| {
        prompt::run(client.runtime, client.manager, client.timeout)
    })
}
