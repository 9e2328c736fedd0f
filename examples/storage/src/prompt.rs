//! The client's command loop.

use std::process::ExitCode;

use harness::prompt::{self, PromptError};
use tokio::runtime::Runtime;

use crate::answer::answer;
use crate::client::Client;
use crate::command::{COMMANDS, Command};

/// Runs the commands on standard input, and then closes the client.
pub(crate) fn run(runtime: &Runtime, client: &Client) -> Result<ExitCode, PromptError> {
    let welcome = format!("{} replicas", client.replicas().size());
    let exit = prompt::run(
        runtime,
        &client.called(),
        &welcome,
        &COMMANDS,
        async |words, out| answer(client, Command::parse(words)?, out).await,
    );

    runtime.block_on(client.shutdown());
    exit
}
