//! Signals during a member's startup. They reach the whole process, so this file has one test.
#![cfg(all(feature = "testing", unix))]

use std::error::Error;
use std::io;
use std::process::{self, Command, ExitCode};

use clap::Parser;
use gorums_runtime::server::Router;
use harness::program::Program;
use harness::serve::Protocol;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::block_in_place;

const PROTOCOL: Protocol = Protocol {
    name: "test",
    has_founders: false,
    replacement: "",
};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    program: Program,
}

/// Sends a signal to this process, and waits until tokio has told its current listeners.
fn raise(kind: SignalKind) -> io::Result<()> {
    let mut listener = signal(kind)?;
    let script = format!("kill -{} {}", kind.as_raw_value(), process::id());
    assert!(Command::new("sh").args(["-c", &script]).status()?.success());

    block_in_place(|| Handle::current().block_on(listener.recv()));
    Ok(())
}

#[test]
fn member_stops_after_a_signal_during_startup() -> Result<(), Box<dyn Error>> {
    for kind in [SignalKind::interrupt(), SignalKind::terminate()] {
        let dir = tempfile::tempdir()?;
        let peers = format!("--peers=1=unix:{}/1.sock", dir.path().display());
        let state = format!("--dir={}", dir.path().display());
        let arguments = Arguments::try_parse_from([
            "test",
            "serve",
            "--id=1",
            "--cluster=test",
            &peers,
            &state,
        ])?;

        let code = arguments.program.run(
            PROTOCOL,
            |_, _, _| raise(kind).map(|()| Router::new()),
            |_, _, _| unreachable!("a member has no prompt"),
        );
        assert_eq!(code, ExitCode::SUCCESS, "{kind:?}");
    }
    Ok(())
}
