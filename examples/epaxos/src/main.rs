//! The command-line interface.

mod prompt;

use std::process::ExitCode;

use clap::Parser;
use epaxos::Member;
use harness::program::Program;
use harness::serve::Protocol;

const PROTOCOL: Protocol = Protocol {
    name: "epaxos",
    has_founders: true,
    replacement: "run the cluster without this member; to restore full fault tolerance, start a new cluster and copy \
                  the data to it",
};

/// A replicated map: Egalitarian Paxos, in which any replica can lead a command.
///
/// Without a subcommand, starts in-memory replicas on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "epaxos", version)]
struct Args {
    #[command(flatten)]
    program: Program,
}

fn main() -> ExitCode {
    let replica = |system: &_, disk, _| Member::new(system, disk).map(Member::services);
    Args::parse().program.run(PROTOCOL, replica, prompt::run)
}
