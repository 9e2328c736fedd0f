//! The command-line interface.

mod preview;
mod prompt;

use std::process::ExitCode;

use clap::Parser;
use harness::program::Program;
use harness::serve::{Loaded, Origin, Protocol};
use raft::Replica;

/// A key-value map replicated by Raft.
///
/// Without a subcommand, starts in-memory servers on free ports and connects a client to them. The
/// client reads commands from the terminal, or a script from standard input; `help` lists the
/// commands. The exit code is 1 if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "raft", version)]
struct Args {
    #[command(flatten)]
    program: Program,

    /// With serve: if the directory is empty, wait to be added to an existing cluster by the
    /// `members` command; give it to all servers once the members have changed
    #[arg(long, global = true)]
    join: bool,
}

fn main() -> ExitCode {
    let Args { program, join } = Args::parse();
    let protocol = Protocol {
        name: "raft",
        has_founders: !join,
        replacement: "start a server with a new id and --join, add it to every client's --peers list, use the \
                      `members` command to replace this server with it, and restart the other servers with the new \
                      list and --join",
    };

    let listed = program.listed_ids();
    let replica = |system: &_, disk, origin| {
        let replica = match (origin, &listed) {
            (Origin::Founder, Some(listed)) => Replica::with_listed(system, disk, listed),
            (Origin::Founder, None) => Replica::new(system, disk),
            (Origin::Joiner, _) => Replica::joining(system, disk),
        };
        replica.map(|replica| Loaded {
            is_only_voter: replica.is_only_voter(),
            member: None,
            router: replica.services(),
        })
    };

    let cluster = program.client_cluster();
    program.run(protocol, replica, |runtime, manager, timeout| {
        prompt::run(runtime, manager, timeout, cluster)
    })
}
