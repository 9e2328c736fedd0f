//! The client's commands.

use std::io::{self, Write};
use std::process::ExitCode;

use abd::{Client, ClientError, Replicas, ScanError};
use gorums_members::ViewError;
use gorums_runtime::Manager;
use harness::prompt::{self, Answering, Called, CommandError, PromptError};
use tokio::runtime::Runtime;

/// The commands and their help texts.
const COMMANDS: [(&str, &str); 5] = [
    ("read KEY", "print the value of a register"),
    (
        "write KEY VALUE",
        "write a register; quote arguments that contain spaces",
    ),
    ("keys", "print the keys of all registers"),
    ("quorums", "print the read and write quorums"),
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
    Scan(#[from] ScanError),
    #[error(transparent)]
    View(#[from] ViewError),
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl prompt::Failure for Failure {
    /// The prompt follows only the connections to the seeds, so it cannot count the members.
    fn answering(&self, _: &Called) -> Option<Answering> {
        None
    }
}

/// Runs the commands on standard input. The nodes of `manager` are the client's seeds.
pub(crate) fn run(runtime: &Runtime, manager: &Manager) -> Result<ExitCode, PromptError> {
    let replicas = abd::connect(manager.clone());
    // Clients that share an id would issue equal tags. Random 64-bit ids make a collision
    // negligible.
    let client = Client::new(prompt::client_id(), replicas.clone());
    let called = Called::new(manager, "replica");

    prompt::run(
        runtime,
        &called,
        "atomic registers",
        &COMMANDS,
        async |words, out| answer(&client, &replicas, words, out).await,
    )
}

async fn answer(
    client: &Client,
    replicas: &Replicas,
    words: &[&str],
    out: &mut impl Write,
) -> Result<(), Failure> {
    match words {
        ["read", key] => match client.read(key).await? {
            Some(value) => writeln!(out, "{value}")?,
            None => writeln!(out, "{key} was never written")?,
        },
        ["write", key, value] => {
            client.write(key, value).await?;
            writeln!(out, "written")?;
        }
        ["keys"] => {
            for key in abd::scan(replicas).await? {
                writeln!(out, "{key}")?;
            }
        }
        ["quorums"] => {
            let majority = replicas.current().await?.configuration().majority();
            writeln!(out, "reads   {majority}")?;
            writeln!(out, "writes  {majority}")?;
        }
        ["help"] => prompt::help(&COMMANDS, out)?,
        words => return Err(CommandError::of(words, &COMMANDS).into()),
    }
    Ok(())
}
