//! The command-line interface.

mod prompt;

use std::process::ExitCode;

use abd::Replica;
use abd::proto::registers_gorums::RegistersReplicaServer;
use clap::Parser;
use gorums_service::Service;
use harness::program::Program;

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
    let service = Service::new("abd", |tables| {
        Ok(RegistersReplicaServer::new(Replica::open(tables)?))
    });

    let program = Args::parse().program;
    program.run(service, |client| {
        prompt::run(client.runtime, client.manager)
    })
}
