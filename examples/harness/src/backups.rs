//! Checks the backups of a running cluster with TLS, beside four writers.

use std::cell::Cell;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Instant;

use futures::future::try_join_all;
use gorums_faults::processes::{Process, start_all};
use gorums_service::Settings;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use crate::processes::{CLUSTER, Processes};
use crate::{certificates, peer};

const BACKUPS: usize = 10;
const WRITERS: usize = 4;

type Failure = Box<dyn Error>;

/// A client of a store that maps the number of a writer to its latest count.
pub trait Counters: Sized {
    /// Whether the cluster needs `members init`.
    const HAS_VIEWS: bool;

    /// Creates a client.
    fn connect(settings: Settings) -> impl Future<Output = Result<Self, Failure>>;

    /// Sets the count of `writer`.
    fn set(&self, writer: usize, count: usize) -> impl Future<Output = Result<(), Failure>>;

    /// Returns the count of `writer`, which starts at 0.
    fn get(&self, writer: usize) -> impl Future<Output = Result<usize, Failure>>;
}

/// The start and the end of a write or a backup.
type Span = (Instant, Instant);

/// Three members with TLS.
struct Site {
    binary: PathBuf,
    dir: PathBuf,
    members: Processes,
}

/// Makes ten backups beside the writers, and checks that no write fails. Each restored backup must
/// equal the cluster's state at some moment of its command.
///
/// # Errors
///
/// Describes the step that failed.
pub async fn restore_to_states_that_existed<C: Counters>(binary: &str) -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    certificates::write(&dir.path().join("tls"), 3)?;
    let site = Site {
        binary: binary.into(),
        dir: dir.path().to_owned(),
        members: Processes::new(binary, dir.path(), 3)?,
    };

    let mut running = Vec::from_iter((0..3).map(|at| site.member(Path::new("state"), at)));
    if C::HAS_VIEWS {
        // A single member of a program with views reports that it serves only after `init`.
        running = vec![quiet(site.command(&["serve", "--dir", "state"]))];
    }
    start_all(&mut running)?;

    let (writes, backups) = site.back_up_beside_writers::<C>().await?;
    site.check_refusals()?;
    drop(running);

    for (number, backup) in backups.into_iter().enumerate() {
        let counts = site
            .restore_and_read::<C>(&format!("backup-{number}"))
            .await?;
        check_state(&counts, &writes, backup)
            .map_err(|error| format!("backup {number}: {error}"))?;
    }
    Ok(())
}

/// Fails unless there was a moment after the start of `backup` at which each writer could have its count.
fn check_state(counts: &[usize], writes: &[Vec<Span>], backup: Span) -> Result<(), String> {
    let (mut earliest, mut latest) = backup;
    for (count, spans) in counts.iter().zip(writes) {
        if let Some(last_included) = count.checked_sub(1) {
            earliest = earliest.max(spans[last_included].0);
        }
        if let Some(first_excluded) = spans.get(*count) {
            latest = latest.min(first_excluded.1);
        }
    }

    if earliest > latest {
        return Err(format!(
            "the counts {counts:?} never existed during the command"
        ));
    }
    Ok(())
}

impl Site {
    fn settings(&self) -> Settings {
        let peers = self.members.peers().iter();
        let mut settings = Settings::new(CLUSTER, peers.map(|peer| (peer.id, &peer.address)));
        settings.tls = Some(self.dir.join("tls"));
        settings
    }

    fn member(&self, state: &Path, at: usize) -> Process {
        quiet(self.members.command_in(state, at, &["--tls", "tls"]))
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command
            .args(["--peers", &peer::argument(self.members.peers())])
            .args(["--cluster", CLUSTER, "--tls", "tls"])
            .args(arguments)
            .current_dir(&self.dir);
        command
    }

    /// Returns the spans of each writer's writes, and those of the backups.
    async fn back_up_beside_writers<C: Counters>(
        &self,
    ) -> Result<(Vec<Vec<Span>>, Vec<Span>), Failure> {
        let is_done = Cell::new(false);
        let totals = watch::Sender::new([0; WRITERS]);

        let writers = (0..WRITERS).map(async |writer| {
            let client = C::connect(self.settings()).await?;
            let mut spans = Vec::new();
            while !is_done.get() {
                let start = Instant::now();
                client.set(writer, spans.len() + 1).await?;
                spans.push((start, Instant::now()));
                totals.send_modify(|totals| totals[writer] = spans.len());
            }
            Ok::<_, Failure>(spans)
        });

        let operator = async {
            let mut spans = Vec::new();
            for number in 0..BACKUPS {
                let before = *totals.borrow();
                let all_have_written = |now: &[usize; WRITERS]| {
                    now.iter().zip(before).all(|(now, before)| *now > before)
                };
                totals.subscribe().wait_for(all_have_written).await?;

                let mut backup = self.command(&["backup", &format!("backup-{number}")]);
                let start = Instant::now();
                succeeded(spawn_blocking(move || backup.output()).await??)?;
                spans.push((start, Instant::now()));
            }

            is_done.set(true);
            Ok(spans)
        };
        tokio::try_join!(try_join_all(writers), operator)
    }

    /// Checks that a client cannot make a backup, and that a restore refuses a mixture of two.
    fn check_refusals(&self) -> Result<(), Failure> {
        fs::create_dir(self.dir.join("client"))?;
        for (from, to) in [("ca.pem", "ca.pem"), ("client.pem", "node-1.pem")] {
            fs::copy(
                self.dir.join("tls").join(from),
                self.dir.join("client").join(to),
            )?;
        }
        let mut stolen = self.command(&["backup", "stolen", "--tls", "client"]);
        refused(stolen.output()?, "only an operator")?;

        let mut mixed = self.command(&["restore"]);
        mixed
            .arg(&self.files("backup-0")?[0])
            .arg(&self.files("backup-1")?[1]);
        refused(mixed.output()?, "not from the same `backup` command")
    }

    fn files(&self, backup: &str) -> Result<Vec<PathBuf>, Failure> {
        let entries = fs::read_dir(self.dir.join(backup))?;
        Ok(entries
            .map(|entry| entry.map(|entry| entry.path()))
            .collect::<Result<_, _>>()?)
    }

    /// Restores the directory `backup` without a flag, starts its members, and reads all counts.
    async fn restore_and_read<C: Counters>(&self, backup: &str) -> Result<Vec<usize>, Failure> {
        succeeded(
            self.command(&["restore"])
                .args(self.files(backup)?)
                .output()?,
        )?;

        let state = self.dir.join(backup);
        let with_file = (0..3).filter(|at| state.join(format!("{}.redb", at + 1)).exists());
        let mut running = Vec::from_iter(with_file.map(|at| self.member(&state, at)));
        start_all(&mut running)?;

        let client = C::connect(self.settings()).await?;
        try_join_all((0..WRITERS).map(|writer| client.get(writer))).await
    }
}

fn quiet(mut member: Command) -> Process {
    member.stderr(Stdio::null());
    Process::new(member)
}

fn succeeded(output: Output) -> Result<(), Failure> {
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr)?.into());
    }
    Ok(())
}

fn refused(output: Output, reason: &str) -> Result<(), Failure> {
    if output.status.code() != Some(1) || !String::from_utf8_lossy(&output.stderr).contains(reason)
    {
        return Err(format!("expected {reason:?}, but got {output:?}").into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn check_refuses_a_lost_write_and_a_state_that_never_existed() {
        let start = Instant::now();
        let span = |from, to| {
            (
                start + Duration::from_secs(from),
                start + Duration::from_secs(to),
            )
        };
        let writes = [vec![span(0, 1), span(4, 5)], vec![span(2, 3), span(6, 7)]];

        assert_eq!(check_state(&[2, 1], &writes, span(2, 9)), Ok(()));
        assert!(check_state(&[0, 0], &writes, span(2, 9)).is_err());
        assert!(check_state(&[1, 2], &writes, span(2, 9)).is_err());
    }
}
