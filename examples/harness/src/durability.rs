//! Durability checks for the examples' tests: state on disk survives, or its loss is detected.

use std::error::Error;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use flate2::read::GzDecoder;
use gorums_faults::processes::Process;
use tempfile::TempDir;

use crate::peer;
use crate::processes::Processes;
use crate::run::run_in;

/// The number of times that a process is killed while it creates its file.
const KILLS: u32 = 20;

const LOST: &str = "3.redb is not the latest state of member 3";

/// A program under test, and the client commands that exercise its state.
#[derive(Clone, Copy, Debug)]
pub struct DurabilityChecks<'a> {
    /// The path of the executable.
    pub binary: &'a str,
    /// A command that writes a value other than "hello again".
    pub write: &'a str,
    /// A command that prints that value.
    pub read: &'a str,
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
        members.kill(2)?;
        self.client(dir.path(), &members, self.write, "")?;
        fs::remove_file(dir.path().join("3.redb"))?;
        contains_all(&members.refusal(2)?, &[LOST])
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
        members.restart(0)?;
        fs::rename(file("3.redb"), file("latest"))?;
        contains_all(&members.refusal(2)?, &[LOST])?;
        fs::rename(file("latest"), file("3.redb"))?;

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
        for at in [3, 0, 4] {
            members.restart(at)?;
        }
        members.kill(3)?;
        members.restart(3)?;

        // Having met member 5, member 1 is a witness for it.
        members.kill(3)?;
        members.kill(4)?;
        fs::remove_file(dir.path().join("5.redb"))?;
        contains_all(&members.refusal(4)?, &["member 1 has seen a later state"])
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
        members.kill(1)?;
        members.kill(2)?;
        fs::remove_file(&file)?;
        Process::new(members.command(2, &["--new"])).start()?;

        members.kill(0)?;
        members.restart(1)?;
        members.restart(2)?;
        self.client(dir.path(), &members, self.write, "")?;
        members.kill(2)?;
        fs::remove_file(&file)?;
        contains_all(&members.refusal(2)?, &[LOST, "--new"])
    }

    /// Checks that the members remember their cluster's name, and refuse a client with another name
    /// and a member with other founders.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn keeps_clusters_apart(&self) -> Outcome {
        let dir = tempfile::tempdir()?;
        let all = Processes::on_sockets(self.binary, dir.path(), 4);
        let mut founders = all.first(3);
        for at in 0..3 {
            Process::new(founders.command(at, &["--cluster", "prod"])).start()?;
        }
        founders.restart_all()?;
        self.client(dir.path(), &founders, self.write, "")?;
        let peers = peer::argument(founders.peers());
        let arguments = ["client", "--peers", &peers, "--cluster", "test"];
        let output = run_in(dir.path(), self.binary, &arguments, self.write)?;
        contains_all(
            &String::from_utf8(output.stderr)?,
            &[r#""prod""#, r#""test""#],
        )?;

        founders.kill(2)?;
        let mut stranger = all.command(3, &["--cluster", "prod"]);
        let mut stranger = stranger.stderr(Stdio::piped()).spawn()?;
        let (log, mut warning) = (stranger.stderr.take().ok_or("no pipe")?, String::new());
        // Member 3 is down, so there is a warning even if the others accept the stranger.
        BufReader::new(log).read_line(&mut warning)?;
        stranger.kill()?;
        stranger.wait()?;
        contains_all(&warning, &["founders are", ":1,2,3,4"])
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
        members.restart(0)?;
        members.restart(2)?;
        members.kill(2)?;
        members.restart(1)?;
        fs::rename(file("3.redb"), file("latest"))?;
        contains_all(&members.refusal(2)?, &[LOST])?;
        fs::rename(file("latest"), file("3.redb"))?;
        Ok(members.restart(2)?)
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
            .args(members.command(0, &[]).get_args())
            .current_dir(dir.path())
            .output()?;
        contains_all(
            &String::from_utf8(output.stderr)?,
            &["cannot open", "File too large"],
        )?;
        Ok(members.restart(0)?)
    }

    /// Checks that a member starts after being killed while it created its file.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn survives_a_kill_while_it_begins(&self) -> Outcome {
        for kill in 0..KILLS {
            let dir = tempfile::tempdir()?;
            let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
            let mut first = members.command(0, &[]).spawn()?;
            // Alternate between killing after and before the file is renamed.
            let name = if kill % 2 == 0 { "1.redb" } else { "" };
            while !dir.path().join(name).exists() || fs::read_dir(dir.path())?.next().is_none() {
                std::hint::spin_loop();
            }
            if kill % 2 == 0 && !fs::read(dir.path().join(name))?.starts_with(b"redb") {
                return Err("an incomplete file has the final name".into());
            }
            first.kill()?;
            first.wait()?;
            members.restart(0)?;
        }
        Ok(())
    }

    /// Checks that a member with a missing, outdated or damaged file is rejected while the others
    /// keep serving. The message for lost state must contain `remedy`.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn notices_lost_state(&self, remedy: &str) -> Outcome {
        let dir = tempfile::tempdir()?;
        let file = |name: &str| dir.path().join(name);
        let mut members = Processes::on_sockets(self.binary, dir.path(), 3);
        members.restart_all()?;
        self.client(dir.path(), &members, self.write, "")?;

        members.kill(2)?;
        fs::copy(file("3.redb"), file("old"))?;
        members.restart(2)?;
        members.kill(2)?;
        fs::copy(file("3.redb"), file("latest"))?;

        let lost = [LOST, remedy];
        fs::remove_file(file("3.redb"))?;
        contains_all(&members.refusal(2)?, &lost)?;
        fs::copy(file("old"), file("3.redb"))?;
        // Retrying must not erase the evidence.
        for _ in 0..3 {
            contains_all(&members.refusal(2)?, &lost)?;
        }
        fs::write(file("3.redb"), &fs::read(file("latest"))?[1..])?;
        contains_all(&members.refusal(2)?, &["3.redb is damaged", "move it away"])?;

        self.client(dir.path(), &members, self.write, "")?;
        fs::copy(file("latest"), file("3.redb"))?;
        members.restart(2)?;
        members.kill(0)?;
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
        let arguments = ["client", "--peers", &peers, "--timeout", "10000"];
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
        let packed = fs::File::open(packed.join(format!("{id}.redb.gz")))?;
        let mut file = fs::File::create(dir.path().join(format!("{id}.redb")))?;
        io::copy(&mut GzDecoder::new(packed), &mut file)?;
    }
    Ok(dir)
}

fn contains_all(text: &str, parts: &[&str]) -> Outcome {
    match parts.iter().find(|part| !text.contains(**part)) {
        Some(part) => Err(format!("{part:?} is not in {text:?}").into()),
        None => Ok(()),
    }
}
