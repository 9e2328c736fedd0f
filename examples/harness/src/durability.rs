//! Durability checks for the examples' tests: state on disk survives, or its loss is detected.

use std::error::Error;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use flate2::read::GzDecoder;
use tempfile::TempDir;

use crate::peer;
use crate::processes::Processes;
use crate::run::run_in;
use crate::watched::Watched;

/// The number of times that a process is killed while it creates its file.
const KILLS: u32 = 20;

/// The time that a new process gets to create its file, even on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

// `Processes` takes a member's index, which counts from 0. File names and messages have its id,
// which counts from 1.
const MEMBER_1: usize = 0;
const MEMBER_2: usize = 1;
const MEMBER_3: usize = 2;
const MEMBER_4: usize = 3;
const MEMBER_5: usize = 4;

/// Part of the error with which member 3 refuses to start after it has lost state.
const LOST: &str = "3.redb is not the latest state of member 3";

/// A program under test, and the client commands that exercise its state.
#[derive(Clone, Copy, Debug)]
pub struct DurabilityChecks<'a> {
    /// The path of the executable.
    pub binary: &'a str,
    /// A command that writes its last word, as a value other than "hello again".
    pub write: &'a str,
    /// A command that prints that value.
    pub read: &'a str,
    /// The name that earlier releases derived for a cluster of the members 1 to 3, if any.
    pub derived_name: Option<&'a str>,
    /// Whether the program has views. The checks that expect a new file to be rejected or to wait
    /// do not apply to such a program.
    pub has_views: bool,
}

type Outcome = Result<(), Box<dyn Error>>;

impl DurabilityChecks<'_> {
    /// Checks that three members resume from the format 1 files in `packed`, and detect lost state
    /// afterwards. In those files, `read` must find "hello again".
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn goes_on_with_format_1(&self, packed: &Path) -> Outcome {
        let dir = unpack(packed)?;
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;
        self.client(dir.path(), &members, self.read, "hello again")?;

        members.kill(MEMBER_3)?;
        self.client(dir.path(), &members, self.write, "")?;

        fs::remove_file(dir.path().join("3.redb"))?;
        contains_all(&members.refusal(MEMBER_3)?, &[LOST])
    }

    /// Checks that three members resume from the format 2 files in `packed`, with their data and
    /// their records of each other.
    ///
    /// The directory also holds `read.script`, and in `read.expected` its output at the time the
    /// files were written.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn opens_format_2(&self, packed: &Path) -> Outcome {
        let dir = unpack(packed)?;
        let file = |name: &str| dir.path().join(name);
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        if let Some(name) = self.derived_name {
            contains_all(&members.refusal(MEMBER_1)?, &[name, "--rename-cluster"])?;
            members = members.named(name);
        }

        let witness = members.start_with(MEMBER_1, &["--start-alone"])?;
        fs::rename(file("3.redb"), file("latest"))?;
        contains_all(&members.refusal(MEMBER_3)?, &[LOST])?;
        fs::rename(file("latest"), file("3.redb"))?;
        drop(witness);

        members.restart_all()?;
        let script = fs::read_to_string(packed.join("read.script"))?;
        let expected = fs::read_to_string(packed.join("read.expected"))?;
        self.client(dir.path(), &members, &script, &expected)?;
        self.client(dir.path(), &members, self.write, "")
    }

    /// Checks that member 1, upgraded from the file in `packed`, accepts members that it has never
    /// met.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn accepts_unknown_members(&self, packed: &Path) -> Outcome {
        let dir = unpack(packed)?;
        let mut members = Processes::on_sockets(self.binary, dir.path(), 5);
        let fourth = members.start_with(MEMBER_4, &["--found-alone"])?;
        members.restart(MEMBER_1)?;
        let fifth = members.start_with(MEMBER_5, &["--found-alone"])?;
        drop(fourth);
        members.restart(MEMBER_4)?;

        // Having met member 5, member 1 is a witness for it.
        members.kill(MEMBER_4)?;
        drop(fifth);
        fs::remove_file(dir.path().join("5.redb"))?;
        contains_all(
            &members.refusal(MEMBER_5)?,
            &["member 1 has seen a later state"],
        )
    }

    /// Checks that `--new` admits an empty member, even to a witness that is down, and that a later
    /// loss is still detected.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn accepts_a_member_declared_new(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let file = dir.path().join("3.redb");
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;

        members.kill(MEMBER_2)?;
        members.kill(MEMBER_3)?;
        fs::remove_file(&file)?;
        members.start_with(MEMBER_3, &["--new", "--found-alone"])?;

        members.kill(MEMBER_1)?;
        members.restart_together(MEMBER_2..MEMBER_4)?;
        self.client(dir.path(), &members, self.write, "")?;

        members.kill(MEMBER_3)?;
        fs::remove_file(&file)?;
        contains_all(&members.refusal(MEMBER_3)?, &[LOST, "--new"])
    }

    /// Checks that the members refuse a client with another name, and a member with other founders.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn keeps_clusters_apart(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let all = Processes::on_sockets(self.binary, dir.path(), 4).named("prod");
        let mut founders = all.first(3);
        founders.restart_all()?;
        self.client(dir.path(), &founders, self.write, "")?;

        let peers = peer::argument(founders.peers());
        let error_of = |flags: &[&str]| {
            let arguments = [&["client", "--peers", &peers], flags].concat();
            let output = run_in(dir.path(), self.binary, &arguments, self.write)?;
            Ok::<_, Box<dyn Error>>(String::from_utf8(output.stderr)?)
        };
        contains_all(
            &error_of(&["--cluster", "test"])?,
            &[r#""prod""#, r#""test""#],
        )?;
        contains_all(&error_of(&[])?, &["needs --cluster"])?;

        let mut stranger = all.watch(MEMBER_4)?;
        contains_all(stranger.waiting()?, &["founders are", ":1,2,3,4"])
    }

    /// Checks that a rejected start leaves no record that would later reject the right file.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn forgets_a_rejected_start(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let file = |name: &str| dir.path().join(name);
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);

        // Member 1 meets member 3, and member 2 does not.
        let _first = members.start_with(MEMBER_1, &["--found-alone"])?;
        members.start_with(MEMBER_3, &["--found-alone"])?;
        let _second = members.start_with(MEMBER_2, &["--found-alone"])?;

        fs::rename(file("3.redb"), file("latest"))?;
        contains_all(&members.refusal(MEMBER_3)?, &[LOST])?;

        fs::rename(file("latest"), file("3.redb"))?;
        Ok(members.restart(MEMBER_3)?)
    }

    /// Checks that no quorum serves an empty state while one member after another loses its
    /// volume, and a supervisor restarts those that exit.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn survives_a_rollout_without_volumes(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let file = |id: u32| dir.path().join(format!("{id}.redb"));
        let volume = |id: u32| dir.path().join(format!("volume-{id}"));
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;
        self.client(dir.path(), &members, self.write, "")?;

        let rejected = [(1, MEMBER_1), (2, MEMBER_2)];
        for (id, member) in rejected {
            members.kill(member)?;
            fs::rename(file(id), volume(id))?;
            contains_all(&members.refusal(member)?, &["is not the latest state"])?;
        }

        // The last member has no witness, and the others must not become its witnesses.
        members.kill(MEMBER_3)?;
        fs::rename(file(3), volume(3))?;
        let last = members.watch(MEMBER_3)?;
        for (_, member) in rejected.repeat(2) {
            let parts = ["file_rejected_before", "is not the latest state"];
            contains_all(&members.refusal(member)?, &parts)?;
        }

        drop(last);
        for id in 1..=3 {
            fs::rename(volume(id), file(id))?;
        }
        members.restart_all()?;
        self.client(dir.path(), &members, self.read, self.value())
    }

    /// Checks that two empty members serve nothing, and exit once they meet the third.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn keeps_an_empty_majority_out(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let members = Processes::on_sockets(self.binary, dir.path(), 3);
        self.write_once(dir.path(), members.first(3))?;
        for name in ["1.redb", "2.redb"] {
            fs::remove_file(dir.path().join(name))?;
        }

        let mut empty = [members.watch(MEMBER_1)?, members.watch(MEMBER_2)?];
        for member in &mut empty {
            contains_all(member.waiting()?, &["new_file_waits", "missing members: 3"])?;
        }
        let peers = peer::argument(members.peers());
        let arguments = [
            "client",
            "--peers",
            &peers,
            "--cluster",
            members.cluster(),
            "--timeout",
            "500",
        ];
        let script = format!("{}{}", self.read, self.write);
        let output = run_in(dir.path(), self.binary, &arguments, &script)?;
        if output.status.success() || !output.stdout.is_empty() {
            return Err(format!("two empty members have answered: {output:?}").into());
        }

        let _witness = members.watch(MEMBER_3)?;
        for member in empty {
            contains_all(&member.refusal()?, &["member 3 has seen a later state"])?;
        }
        Ok(())
    }

    /// Checks that a member does not restart alone, and that `--found-alone` cannot stay in its
    /// command.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn restarts_only_with_another_member(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        self.write_once(dir.path(), members.first(3))?;

        if !self.has_views {
            let founder = Watched::spawn(members.command(MEMBER_1, &["--found-alone"]))?;
            contains_all(&founder.refusal()?, &["start without --found-alone"])?;
        }

        let mut first = members.watch(MEMBER_1)?;
        contains_all(first.waiting()?, &["start_waits"])?;
        members.restart(MEMBER_2)?;
        first.serving()?;
        self.client(dir.path(), &members, self.read, self.value())
    }

    /// Checks that the other members and `restore` notice a copy of a running member's file.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn notices_a_snapshot(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let copies = tempfile::tempdir()?;
        let copy = |name: &str| fs::copy(dir.path().join(name), copies.path().join(name));
        let restore = |flags: &[&str]| {
            let arguments = [&["restore", "1.redb", "2.redb", "3.redb"], flags].concat();
            let output = run_in(copies.path(), self.binary, &arguments, "")?;
            Ok::<_, Box<dyn Error>>(String::from_utf8(output.stderr)?)
        };
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;
        self.found(&members)?;

        // A copy that overlaps a write can be damaged, unlike a snapshot of the volume.
        eventually("restore refuses the files of running members", || {
            ["1.redb", "2.redb", "3.redb"]
                .into_iter()
                .try_for_each(|name| copy(name).map(drop))?;
            Ok(restore(&[])?.contains("--accept-unclosed"))
        })?;

        // A restore that comes too early succeeds, and changes its files.
        let snapshot = copies.path().join("snapshot");
        fs::rename(copies.path().join("3.redb"), &snapshot)?;

        self.client(dir.path(), &members, self.write, "")?;
        eventually("a witness has recorded the write of member 3", || {
            fs::copy(&snapshot, copies.path().join("3.redb"))?;
            copy("1.redb")?;
            copy("2.redb")?;
            Ok(restore(&["--accept-unclosed"])?.contains("a later state of member 3"))
        })?;

        members.kill(MEMBER_3)?;
        fs::copy(&snapshot, dir.path().join("3.redb"))?;
        contains_all(&members.refusal(MEMBER_3)?, &[LOST])
    }

    /// Checks that members whose directory is deleted exit, and then restart with their data. Also
    /// checks that their files are private.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn survives_the_deletion_of_all_files(&self) -> Outcome {
        let root = tempfile::tempdir()?;
        let dir = root.path().join("state");
        let members = Processes::on_sockets(self.binary, root.path(), 3);
        let start_all = |awaits_init: bool| {
            let spawn = |at| Watched::spawn(members.command_in(&dir, at, &[]));
            let mut running = [spawn(MEMBER_1)?, spawn(MEMBER_2)?, spawn(MEMBER_3)?];
            for member in &mut running {
                if awaits_init {
                    member.wait_for("does not count yet")?;
                } else {
                    member.serving()?;
                }
            }

            for (path, expected) in [(dir.clone(), 0o700), (dir.join("1.redb"), 0o600)] {
                let mode = fs::metadata(&path)?.permissions().mode() & 0o777;
                if mode != expected {
                    return Err(format!("{} has the mode {mode:o}", path.display()).into());
                }
            }
            Ok::<_, Box<dyn Error>>(running)
        };

        let running = start_all(self.has_views)?;
        self.found(&members)?;
        self.client(root.path(), &members, self.write, "")?;
        // The rename keeps the removal from racing with the members' copies.
        fs::rename(&dir, root.path().join("deleted"))?;
        fs::remove_dir_all(root.path().join("deleted"))?;
        for member in running {
            contains_all(
                &member.failure()?,
                &["created the empty file /", "copied it back"],
            )?;
        }

        let _running = start_all(false)?;
        self.client(root.path(), &members, self.read, self.value())
    }

    /// Starts `members`, writes the value, and kills them.
    fn write_once(&self, dir: &Path, mut members: Processes) -> Outcome {
        members.restart_all()?;
        self.found(&members)?;
        self.client(dir, &members, self.write, "")
    }

    /// Makes the first view of the running `members`, if the program has views.
    fn found(&self, members: &Processes) -> io::Result<()> {
        if self.has_views {
            members.init()
        } else {
            Ok(())
        }
    }

    /// Returns the value that `write` writes.
    fn value(&self) -> &str {
        self.write.split_whitespace().last().unwrap_or_default()
    }

    /// Checks that a member that cannot write its file reports the I/O error, and starts once the
    /// cause is gone.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn reports_io_errors(&self, packed: &Path) -> Outcome {
        let dir = unpack(packed)?;
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);

        let output = Command::new("sh")
            .args([
                "-c",
                r#"trap '' XFSZ; ulimit -f 0; exec "$0" "$@""#,
                self.binary,
            ])
            .args(members.command(MEMBER_1, &[]).get_args())
            .current_dir(dir.path())
            .output()?;
        contains_all(
            &String::from_utf8(output.stderr)?,
            &["cannot open", "File too large"],
        )?;

        Ok(members.restart_all()?)
    }

    /// Checks that a member starts after being killed while it created its file.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn survives_a_kill_while_it_begins(&self) -> Outcome {
        for kill in 0..KILLS {
            let dir = tempfile::tempdir()?;
            let members = Processes::on_sockets(self.binary, dir.path(), 3);
            let file = dir.path().join("1.redb");
            let mut child = members
                .command(MEMBER_1, &[])
                .stderr(Stdio::null())
                .spawn()?;

            // Alternate between killing after and before the file gets its final name.
            if kill % 2 == 0 {
                wait_for_file(&mut child, || Ok(file.exists()))?;
                if !fs::read(&file)?.starts_with(b"redb") {
                    return Err("an incomplete file has the final name".into());
                }
            } else {
                wait_for_file(&mut child, || Ok(fs::read_dir(&dir)?.next().is_some()))?;
            }
            child.kill()?;
            child.wait()?;

            let alone = if self.has_views {
                "--start-alone"
            } else {
                "--found-alone"
            };
            members.start_with(MEMBER_1, &[alone])?;
        }
        Ok(())
    }

    /// Checks that a member with a missing, outdated or damaged file is rejected while the others
    /// keep serving. Each message must contain `remedy`. With views, a missing file is no error.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn notices_lost_state(&self, remedy: &str) -> Outcome {
        let dir = tempfile::tempdir()?;
        let file = |name: &str| dir.path().join(name);
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;
        self.found(&members)?;
        self.client(dir.path(), &members, self.write, "")?;

        members.kill(MEMBER_3)?;
        fs::copy(file("3.redb"), file("old"))?;
        members.restart(MEMBER_3)?;
        members.kill(MEMBER_3)?;
        fs::copy(file("3.redb"), file("latest"))?;

        let lost = [LOST, remedy];
        if !self.has_views {
            fs::remove_file(file("3.redb"))?;
            contains_all(&members.refusal(MEMBER_3)?, &lost)?;
        }
        fs::copy(file("old"), file("3.redb"))?;
        // Retrying must not erase the evidence.
        for _ in 0..3 {
            contains_all(&members.refusal(MEMBER_3)?, &lost)?;
        }

        fs::write(file("3.redb"), &fs::read(file("latest"))?[1..])?;
        contains_all(
            &members.refusal(MEMBER_3)?,
            &["3.redb is damaged", "keep this member stopped", remedy],
        )?;

        self.client(dir.path(), &members, self.write, "")?;
        fs::copy(file("latest"), file("3.redb"))?;
        members.restart(MEMBER_3)?;
        members.kill(MEMBER_1)?;
        self.client(dir.path(), &members, self.write, "")
    }

    /// Runs a client command in `dir`.
    ///
    /// # Errors
    ///
    /// Fails if the command fails, or if its output lacks `expected`.
    pub fn client(
        &self,
        dir: &Path,
        members: &Processes,
        command: &str,
        expected: &str,
    ) -> Outcome {
        let peers = peer::argument(members.peers());
        let cluster = members.cluster();
        let arguments = [
            "client",
            "--peers",
            &peers,
            "--cluster",
            cluster,
            "--timeout",
            "10000",
        ];
        let output = run_in(dir, self.binary, &arguments, command)?;

        contains_all(std::str::from_utf8(&output.stdout)?, &[expected])?;
        if !output.status.success() {
            return Err(String::from_utf8(output.stderr)?.into());
        }
        Ok(())
    }
}

/// Decompresses the files of three members into a temporary directory.
///
/// # Errors
///
/// Fails on an I/O error.
pub fn unpack(packed: &Path) -> io::Result<TempDir> {
    let dir = tempfile::tempdir()?;
    for id in 1..=3 {
        let compressed = fs::File::open(packed.join(format!("{id}.redb.gz")))?;
        let mut file = fs::File::create(dir.path().join(format!("{id}.redb")))?;
        io::copy(&mut GzDecoder::new(compressed), &mut file)?;
    }
    Ok(dir)
}

/// Waits until `exists` finds the file that `child` creates. Fails if the child exits first, or
/// takes longer than [`START_TIMEOUT`].
fn wait_for_file(child: &mut Child, exists: impl Fn() -> io::Result<bool>) -> Outcome {
    let deadline = Instant::now() + START_TIMEOUT;
    while !exists()? {
        if let Some(status) = child.try_wait()? {
            return Err(format!("the member exited before it created its file ({status})").into());
        }
        if Instant::now() >= deadline {
            child.kill()?;
            child.wait()?;
            return Err(format!("the member created no file within {START_TIMEOUT:?}").into());
        }

        // A sleep could miss the short time in which the file is incomplete.
        std::hint::spin_loop();
    }
    Ok(())
}

/// Repeats `has_happened` until it returns `true`, for at most [`START_TIMEOUT`].
fn eventually(event: &str, has_happened: impl Fn() -> Result<bool, Box<dyn Error>>) -> Outcome {
    let deadline = Instant::now() + START_TIMEOUT;
    while !has_happened()? {
        if Instant::now() >= deadline {
            return Err(format!("waited in vain until {event}").into());
        }
    }
    Ok(())
}

fn contains_all(text: &str, parts: &[&str]) -> Outcome {
    match parts.iter().find(|part| !text.contains(**part)) {
        Some(part) => Err(format!("{part:?} is not in {text:?}").into()),
        None => Ok(()),
    }
}
