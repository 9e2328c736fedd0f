//! The client's commands.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use epaxos::proto::map_gorums::MapConfiguration;
use epaxos::{Client, ClientError};
use gorums_runtime::Manager;
use harness::prompt::{self, Answering, Called, CommandError, PromptError};
use tokio::runtime::Runtime;

/// The commands and their help texts.
const COMMANDS: [(&str, &str); 5] = [
    ("get KEY", "print the value of a key"),
    (
        "put KEY VALUE",
        "set a key; quote arguments that contain spaces",
    ),
    ("swap KEY OLD NEW", "set a key to NEW if its value is OLD"),
    ("create KEY VALUE", "set a key if it has no value"),
    ("help", "print this list"),
];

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
        matches!(self, Self::Client(ClientError::NoAnswer(_))).then(|| called.connected())
    }
}

/// Runs the commands on standard input, with the replicas of `manager`. Waits up to `timeout` for
/// each replica.
pub(crate) fn run(
    runtime: &Runtime,
    manager: &Manager,
    timeout: Duration,
) -> Result<ExitCode, PromptError> {
    let replicas = MapConfiguration::new(manager.configuration());
    // Commands of clients that share an id would be mistaken for duplicates. Random 64-bit ids make
    // a collision negligible.
    let client = Client::new(prompt::client_id(), replicas, timeout);
    let welcome = format!("{} replicas", manager.configuration().size());
    let called = Called::new(manager, "replica");
    prompt::run(runtime, &called, &welcome, &COMMANDS, async |words, out| {
        answer(&client, words, out).await
    })
}

async fn answer(client: &Client, words: &[&str], out: &mut impl Write) -> Result<(), Failure> {
    match words {
        ["get", key] => match client.get(key).await? {
            Some(value) => writeln!(out, "{value}")?,
            None => writeln!(out, "{key} has no value")?,
        },
        ["put", key, value] => {
            client.put(key, value).await?;
            writeln!(out, "put")?;
        }
        ["swap", key, old, new] => {
            let swapped = client.compare_and_swap(key, Some(old), new).await?;
            writeln!(out, "{}", if swapped { "swapped" } else { "not swapped" })?;
        }
        ["create", key, value] => {
            let created = client.compare_and_swap(key, None, value).await?;
            writeln!(out, "{}", if created { "created" } else { "not created" })?;
        }
        ["help"] => prompt::help(&COMMANDS, out)?,
        words => return Err(CommandError::of(words, &COMMANDS).into()),
    }
    Ok(())
}
