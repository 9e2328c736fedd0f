//! The command-line interface.

mod prompt;

use std::process::ExitCode;

use abd::Replica;
use abd::proto::registers_gorums::RegistersReplicaServer;
use clap::Parser;
use harness::program::Program;
use harness::serve::Protocol;

const PROTOCOL: Protocol = Protocol {
    name: "abd",
    has_founders: false,
    replacement: "stop all clients, read every register with the full --peers list while this member is down, and then \
                  replace this member in every --peers list with one that has a new id",
};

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

fn main() -> ExitCode {
    Args::parse().program.run(
        PROTOCOL,
        |_, disk, _| Replica::new(disk).map(RegistersReplicaServer::new),
        prompt::run,
    )
}
