//! The client's commands.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use gorums_runtime::status::ClusterStatus;
use gorums_runtime::{Manager, NodeId};
use harness::program::Connection;
use harness::prompt::{self, Answering, Called, CommandError, Output, PromptError, Terminal};
use raft::proto::clients_gorums::ClientsConfiguration;
use raft::{Client, ClientError, Members};

use crate::preview::{Preview, Prober, Risk};

const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// The commands and their help texts.
const COMMANDS: [(&str, &str); 7] = [
    ("get KEY", "print the value of a key"),
    (
        "put KEY VALUE",
        "set a key; quote arguments that contain spaces",
    ),
    (
        "cas KEY OLD NEW",
        "set a key to NEW if its value is OLD; '' matches a missing key",
    ),
    ("remove KEY", "remove a key"),
    (
        "members [--force] ID=HOST:PORT ...",
        "replace the whole list of members; an ID alone takes its address from this client's --peers",
    ),
    (
        "status",
        "print each server's role, term and log position; fail if one cannot serve",
    ),
    ("help", "print this list"),
];

/// An error from a prompt command.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("{0:?} is neither ID=HOST:PORT nor the id of a known server")]
    Member(String),
    #[error(
        "the change was refused, because {risk}:\n  {}\nList all members, also those that stay, and start \
         the new ones first. To make this change anyway, use `members --force`; if a majority is \
         unreachable, the cluster then stops for good.",
        lines.join("\n  ")
    )]
    Risky { risk: Risk, lines: Vec<String> },
    #[error("not every server can serve")]
    Unhealthy,
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl prompt::Failure for Failure {
    fn answering(&self, called: &Called) -> Option<Answering> {
        matches!(self, Self::Client(ClientError::TimedOut { .. })).then(|| called.connected())
    }
}

/// Runs the commands on standard input.
pub(crate) fn run(connection: &Connection<'_>) -> Result<ExitCode, PromptError> {
    let &Connection {
        runtime,
        manager,
        settings,
        timeout,
    } = connection;
    let servers = ClientsConfiguration::new(manager.configuration());
    let client = Client::new(servers, timeout);
    let welcome = format!("{} servers", manager.configuration().size());
    let called = Called::new(manager, "server");
    let prober = Prober::new(settings, timeout);

    prompt::run(runtime, &called, &welcome, &COMMANDS, async |words, out| {
        let ["members", arguments @ ..] = words else {
            return answer(&client, manager, words, out).await;
        };

        let (flags, listed): (Vec<&str>, Vec<&str>) =
            arguments.iter().partition(|word| **word == "--force");
        if listed.is_empty() {
            return Err(CommandError::of(words, &COMMANDS).into());
        }

        let next = members(manager, &listed)?;
        let is_forced = !flags.is_empty();
        change_members(&client, &prober, &next, is_forced, out).await
    })
}

/// Replaces the members, unless the change is risky and not forced, or the user declines it.
async fn change_members(
    client: &Client,
    prober: &Prober,
    next: &Members,
    is_forced: bool,
    out: &mut Output,
) -> Result<(), Failure> {
    let Preview { lines, risk } = prober.preview(client, next).await?;
    if let Some(risk) = risk
        && !is_forced
    {
        return Err(Failure::Risky { risk, lines });
    }

    if let Some(terminal) = out.terminal() {
        if !confirm_addresses(&lines, &terminal, out)? {
            return Ok(writeln!(out, "nothing changed")?);
        }
    } else {
        // A script's output has only the results.
        for line in lines {
            writeln!(io::stderr(), "{line}")?;
        }
    }

    client.change_members(next).await?;
    Ok(writeln!(out, "done")?)
}

/// Prints the `lines` of a preview, if there are any, and asks whether to go on.
fn confirm_addresses(
    lines: &[String],
    terminal: &Terminal,
    out: &mut impl Write,
) -> io::Result<bool> {
    if lines.is_empty() {
        return Ok(true);
    }

    for line in lines {
        writeln!(out, "{line}")?;
    }
    writeln!(
        out,
        "The servers must reach each other at these addresses. If a majority cannot, the cluster stops for good."
    )?;
    out.flush()?;

    terminal.confirm("Change the members?")
}

async fn answer(
    client: &Client,
    manager: &Manager,
    words: &[&str],
    out: &mut impl Write,
) -> Result<(), Failure> {
    let done = |done: bool| if done { "done" } else { "nothing changed" };
    match words {
        ["get", key] => match client.get(key).await? {
            Some(value) => writeln!(out, "{value}")?,
            None => writeln!(out, "{key} has no value")?,
        },
        ["put", key, value] => {
            client.put(key, value).await?;
            writeln!(out, "{}", done(true))?;
        }
        ["cas", key, old, new] => {
            let old = Some(*old).filter(|old| !old.is_empty());
            let changed = client.compare_and_swap(key, old, new).await?;
            writeln!(out, "{}", done(changed))?;
        }
        ["remove", key] => writeln!(out, "{}", done(client.remove(key).await?))?,
        ["status"] => {
            let (printed, problems) = tokio::join!(status(client, out), problems(manager));
            let all_answered = printed?;
            for problem in &problems {
                writeln!(out, "{problem}")?;
            }
            if !all_answered || !problems.is_empty() {
                return Err(Failure::Unhealthy);
            }
        }
        ["help"] => prompt::help(&COMMANDS, out)?,
        words => return Err(CommandError::of(words, &COMMANDS).into()),
    }
    Ok(())
}

fn members(manager: &Manager, words: &[&str]) -> Result<Members, Failure> {
    // Also accept commas, as `--peers` does.
    let words = words.iter().flat_map(|word| word.split_terminator(','));
    let members = words.map(|word| member(manager, word));
    let members = members.collect::<Result<Vec<_>, _>>()?;
    Ok(Members::new(members))
}

fn member(manager: &Manager, word: &str) -> Result<(NodeId, String), Failure> {
    let wrong = || Failure::Member(word.to_owned());
    match word.split_once('=') {
        Some((id, address)) if !address.is_empty() => {
            let id = id.parse().map_err(|_| wrong())?;
            Ok((id, address.to_owned()))
        }
        _ => {
            let id = word.parse().map_err(|_| wrong())?;
            let node = manager.node(id).map_err(|_| wrong())?;
            Ok((id, node.address().to_owned()))
        }
    }
}

/// Prints a line for each server, and returns whether all have answered.
async fn status(client: &Client, out: &mut impl Write) -> io::Result<bool> {
    let mut all_answered = true;
    for (id, inspected) in client.inspect().await {
        match inspected {
            Ok(server) => {
                let role = if server.is_leader {
                    "leader"
                } else {
                    "follower"
                };
                let members = Members::from(server.configuration.unwrap_or_default());
                writeln!(
                    out,
                    "{id}: {role} of term {}, log {}, committed {}, snapshot {}, quorums {}",
                    server.term,
                    server.last_index,
                    server.commit_index,
                    server.snapshot_index,
                    members.quorums(),
                )?;
            }
            Err(error) => {
                all_answered = false;
                writeln!(out, "{id}: {error}")?;
            }
        }
    }
    Ok(all_answered)
}

/// Returns the reasons why servers cannot serve.
async fn problems(manager: &Manager) -> Vec<String> {
    let cluster = ClusterStatus::query(&manager.configuration(), STATUS_TIMEOUT).await;
    let mut problems = Vec::new();
    for (id, answer) in cluster.answers() {
        let reasons = answer.iter().flat_map(|status| &status.problems);
        problems.extend(reasons.map(|reason| format!("{id} cannot serve: {reason:?}")));
    }
    problems
}

#[cfg(test)]
mod tests {
    use gorums_runtime::{System, testing};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn status_prints_a_problem_and_fails() {
        let systems = testing::systems(1, System::status_service).await.unwrap();
        let system = systems.system(NodeId::new(1));
        let client = Client::new(
            ClientsConfiguration::new(system.configuration()),
            STATUS_TIMEOUT,
        );
        let _problem = system.report_problem("no disk");
        let mut out = Vec::new();
        let result = answer(&client, system.manager(), &["status"], &mut out).await;
        assert!(matches!(result, Err(Failure::Unhealthy)), "{result:?}");
        assert!(out.ends_with(b"1 cannot serve: \"no disk\"\n"));
    }
}
