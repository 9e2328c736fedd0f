//! The commands beside a program's own. Signals reach the whole process, so only one test runs a
//! command.
#![cfg(unix)]

use std::error::Error;
use std::io;
use std::process::{self, Command, ExitCode};

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand};
use gorums_runtime::server::Router;
use gorums_service::Service;
use gorums_service::cli::{self, ClusterArgs};
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::block_in_place;

/// The program's description.
#[derive(Debug, Parser)]
struct Arguments<C: Subcommand> {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(subcommand)]
    command: Own<C>,
}

#[derive(Debug, Subcommand)]
enum Own<C: Subcommand> {
    Read,
    Lock {
        cluster: String,
        timeout: u32,
    },
    Write {
        value: String,
    },
    #[command(flatten)]
    Service(C),
}

fn parse<C: Subcommand>(line: &str) -> Result<Arguments<C>, clap::Error> {
    Arguments::try_parse_from(["program"].into_iter().chain(line.split(' ')))
}

#[test]
fn commands_are_valid_and_keep_the_description() {
    let with_views = Arguments::<cli::Command>::command();
    let without_views = Arguments::<cli::CommandWithoutViews>::command();

    for mut command in [with_views, without_views] {
        command.clone().debug_assert();
        let help = command.render_long_help().to_string();
        assert!(
            help.starts_with("The program's description\n\nUsage"),
            "{help}"
        );
    }
}

#[test]
fn trailing_comma_is_an_error_where_the_next_entry_could_be_a_value() {
    for line in [
        "write --peers 1=a:1,2=b:1, 3=c:1",
        "write --peers=1=a:1, 3=c:1",
        "members add --peers 1=a:1, 3=c:1",
        "backup --peers 1=a:1, 3=c:1",
    ] {
        let error = parse::<cli::Command>(line).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ValueValidation, "{line}");
        assert!(error.to_string().contains("ends in a comma"), "{error}");
    }

    for line in [
        "read --peers 1=a:1,",
        "serve --peers 1=a:1,",
        "--peers 1=a:1, write 3=c:1",
    ] {
        parse::<cli::Command>(line).unwrap();
    }
    for line in [
        "read --peers 1=a:1, 3=c:1",
        "--peers 1=a:1, 3=c:1 write value",
    ] {
        parse::<cli::Command>(line).unwrap_err();
    }
}

#[test]
fn values_of_the_program_are_no_settings() -> Result<(), Box<dyn Error>> {
    let arguments = parse::<cli::Command>("--cluster prod lock tenant 30")?;
    let service = Service::new("test", |_| Ok(Router::new()));

    let settings = service.settings(&arguments.cluster)?;
    assert_eq!((&*settings.cluster, settings.timeout), ("prod", None));
    Ok(())
}

#[test]
fn overrides_of_a_first_start_need_one_member_without_views() {
    for flag in ["--new", "--found-alone"] {
        let of_one = format!("serve --id 1 --dir state {flag}");
        parse::<cli::CommandWithoutViews>(&of_one).unwrap();
        parse::<cli::Command>(&of_one).unwrap_err();
        parse::<cli::CommandWithoutViews>(&format!("serve {flag}")).unwrap_err();
    }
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
fn member_stops_after_a_signal_during_its_start() -> Result<(), Box<dyn Error>> {
    for kind in [SignalKind::interrupt(), SignalKind::terminate()] {
        let dir = tempfile::tempdir()?;
        let peers = format!("--peers=1=unix:{}/1.sock", dir.path().display());
        let state = format!("--dir={}", dir.path().display());
        let arguments = [
            "program",
            "serve",
            "--id=1",
            "--cluster=test",
            &peers,
            &state,
        ];
        let Arguments { cluster, command } = Arguments::try_parse_from(arguments)?;
        let Own::Service(command) = command else {
            unreachable!("`serve` is the service's command");
        };

        let service = Service::without_views("test", "", move |_| {
            raise(kind)?;
            Ok(Router::new())
        });
        assert_eq!(
            service.run(command, &cluster),
            ExitCode::SUCCESS,
            "{kind:?}"
        );
    }
    Ok(())
}
