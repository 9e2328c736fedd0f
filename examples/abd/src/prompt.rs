//! The client's commands.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use abd::proto::registers_gorums::RegistersConfiguration;
use abd::{Client, ClientError};
use gorums_runtime::quorum::ReadWrite;
use gorums_runtime::{CallOptions, Manager};
use harness::omitted::ListCheck;
use harness::prompt::{self, Answering, Called, CommandError, PromptError};
use tokio::runtime::Runtime;

/// The commands and their help texts.
const COMMANDS: [(&str, &str); 4] = [
    ("read KEY", "print the value of a register"),
    (
        "write KEY VALUE",
        "write a register; quote arguments that contain spaces",
    ),
    ("quorums", "print the read and write quorums"),
    ("help", "print this list"),
];

const PARTIAL_LIST_ADVICE: &str = "This client's quorums can miss acknowledged writes; give all \
    clients and replicas the same list.";

/// An error from a prompt command.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl prompt::Failure for Failure {
    fn answering(&self, called: &Called) -> Option<Answering> {
        match self {
            Self::Client(ClientError::Call(error)) => Some(called.answering(error)),
            _ => None,
        }
    }
}

/// Runs the commands on standard input, with the replicas of `manager`. Each phase of an operation
/// takes at most `timeout`.
pub(crate) fn run(
    runtime: &Runtime,
    manager: &Manager,
    timeout: Duration,
) -> Result<ExitCode, PromptError> {
    let replicas = manager.configuration();
    let quorums = ReadWrite::of_writes(replicas.majority());
    let options = CallOptions::inherit().with_timeout(timeout);
    let replicas = RegistersConfiguration::new(replicas).with_options(options);
    // Clients that share an id would issue equal tags. Random 64-bit ids make a collision
    // negligible.
    let client = Client::new(prompt::client_id(), replicas, quorums);
    let welcome = format!("{} replicas", manager.configuration().size());
    let called = Called::new(manager, "replica");

    let check = ListCheck::start(runtime, manager, timeout, PARTIAL_LIST_ADVICE);
    let exit = prompt::run(runtime, &called, &welcome, &COMMANDS, async |words, out| {
        answer(&client, words, out).await
    });
    runtime.block_on(check.finish());
    exit
}

async fn answer(client: &Client, words: &[&str], out: &mut impl Write) -> Result<(), Failure> {
    match words {
        ["read", key] => match client.read(key).await? {
            Some(value) => writeln!(out, "{value}")?,
            None => writeln!(out, "{key} was never written")?,
        },
        ["write", key, value] => {
            client.write(key, value).await?;
            writeln!(out, "written")?;
        }
        ["quorums"] => {
            writeln!(out, "reads   {}", client.quorums().reads())?;
            writeln!(out, "writes  {}", client.quorums().writes())?;
        }
        ["help"] => prompt::help(&COMMANDS, out)?,
        words => return Err(CommandError::of(words, &COMMANDS).into()),
    }
    Ok(())
}
