//! Follows the operators' procedures with real processes. The shell commands come from
//! `docs/backup.md`.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::process::{Command, Output};

use gorums_faults::Failure;
use gorums_faults::processes::{Process, start_all};
use tempfile::TempDir;

use crate::run::run_in;
use crate::watched::Watched;

const PAGE: &str = include_str!("../../../docs/backup.md");

const IDS: [u32; 3] = [1, 2, 3];

const PEERS: &str = "1=unix:1.sock,2=unix:2.sock,3=unix:3.sock";

const DRILL_PEERS: &str = "1=unix:drill-1.sock,2=unix:drill-2.sock,3=unix:drill-3.sock";

const DRILL_DIR: &str = r#"DIR="drill dir $ID""#;

const CLUSTER: &str = "prod";

const INIT: &str =
    r#""$PROGRAM" members init --peers "$PEERS" --cluster "$CLUSTER" --timeout 10000"#;

/// A program under test, and the client commands that exercise its state.
#[derive(Clone, Copy, Debug)]
pub struct Runbook<'a> {
    /// The path of the executable.
    pub binary: &'a str,
    /// A command that writes the value that follows it.
    pub write: &'a str,
    /// A command that prints that value.
    pub read: &'a str,
    /// Whether the program has views, and so needs `members init`.
    pub has_views: bool,
}

impl Runbook<'_> {
    /// Checks the backup, the restore and its undoing, that a failed step can be repeated, and that
    /// no step overwrites a file.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn restores_a_backup(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let members = site.found()?;
        site.write("saved")?;
        for (step, last_line) in [
            (site.back_up_running, "the backup is complete"),
            (site.copy, ""),
            (site.restore, "the files are ready"),
        ] {
            contains(
                &site.run(&format!("BACKUP=running WORK=check; {step}"), 1)?,
                last_line,
            )?;
        }

        stop_all(members)?;
        for id in IDS {
            failure(site.run(&format!("DIR=wrong; {}", site.back_up), id))?;
            site.run(site.back_up, id)?;
        }
        site.run(r#"chmod a-w "$BACKUP"/*/*"#, 1)?;
        let members = site.start_all()?;
        site.write("discarded")?;
        failure(site.run(&format!("BACKUP=wrong; {}", site.copy), 1))?;
        site.run(site.copy, 1)?;
        for dir in ["backup dir", "backup dir/1", "work dir"] {
            site.assert_private(dir)?;
        }
        // Root could open a read-only file.
        if fs::metadata(site.root.path().join("work dir/1.redb"))?
            .permissions()
            .readonly()
        {
            return Err("the copy is read-only".into());
        }
        contains(
            &site.restore("")?,
            "the files cover members 1, 2, 3\nthe files are ready",
        )?;
        drop(members);
        let members = site.install_and_start()?;
        site.expect("saved")?;
        site.write("continued")?;
        drop(members);

        for step in [site.back_up, site.copy, site.set_aside, site.install] {
            contains(&failure(site.run(step, 1))?, "exists")?;
        }

        let rename_back = r#"mv "$DIR/$ID.redb.before-$STAMP" "$DIR/$ID.redb""#;
        for id in IDS {
            site.run(&format!("STAMP=undo; {}", site.set_aside), id)?;
            site.run(rename_back, id)?;
        }
        let _members = site.start_all()?;
        site.expect("discarded")
    }

    /// Checks that a drill leaves a running original alone.
    ///
    /// `store_addresses` is a client command that puts the original's addresses into its state.
    /// The copy must serve if there is none, and must not serve otherwise.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn drills_beside_the_original(self, store_addresses: Option<&str>) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let originals = site.found()?;
        site.write("saved")?;
        if let Some(command) = store_addresses {
            site.client(&format!("{command}\n"))?;
        }
        stop_all(originals)?;
        for id in IDS {
            site.run(site.back_up, id)?;
        }

        let mut originals = site.start_all()?;
        site.run(site.copy, 1)?;
        site.restore(if self.has_views {
            r#"--peers "$DRILL_PEERS""#
        } else {
            ""
        })?;
        let install_copy = format!("{DRILL_DIR}; {}", site.install);
        let start_copy = format!("{DRILL_DIR}; exec {}", site.drill);
        let mut copies = Vec::new();
        for id in IDS {
            site.run(&install_copy, id)?;
            copies.push(Watched::spawn(site.shell(&start_copy, id))?);
        }
        site.assert_private("drill dir 1")?;
        for copy in &mut copies {
            match store_addresses {
                Some(_) => contains(copy.waiting()?, "belongs to the cluster")?,
                None => drop(copy.serving()?),
            }
        }
        for original in &mut originals {
            original.kill()?;
            original.start()?;
        }

        let script = format!("{}\n{} drilled\n", self.read, self.write);
        let drill = |timeout_millis| {
            let arguments = [
                "client",
                "--peers",
                DRILL_PEERS,
                "--cluster",
                "drill",
                "--timeout",
                timeout_millis,
            ];
            stdout(run_in(site.root.path(), self.binary, &arguments, &script)?)
        };
        if store_addresses.is_some() {
            failure(drill("500"))?;
        } else {
            contains(&drill("10000")?, "saved")?;
        }
        site.expect("saved")?;

        if copies.iter_mut().any(Watched::has_exited) {
            return Err("a copy has exited".into());
        }

        // An original that had recorded a copy's run would now report lost state.
        drop(originals);
        let _originals = site.start_all()?;
        site.expect("saved")
    }

    /// Checks that a member without a file must be named, and keeps no file that a start would find.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn refuses_an_incomplete_backup(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let members = site.found()?;
        site.write("saved")?;
        stop_all(members)?;
        site.run(site.back_up, 1)?;
        site.run(site.back_up, 2)?;
        site.run(site.copy, 1)?;
        let minority = r#""$PROGRAM" restore "$WORK/1.redb" --without 2 --without 3"#;
        contains(&site.run(minority, 1)?, "not a majority")?;
        contains(&failure(site.restore(""))?, "no file for member 3")?;
        contains(&site.restore("--without 3")?, "member 3 has no file")?;
        for id in IDS {
            site.run(site.set_aside, id)?;
        }
        failure(site.run(site.install, 3))?;
        site.run(r#"test ! -e "$DIR/$ID.redb""#, 3)?;
        let mut members = [1, 2].map(|id| site.member(id));
        site.run(site.install, 1)?;
        site.run(site.install, 2)?;
        start_all(&mut members)?;
        site.expect("saved")
    }

    /// Checks the symptom and the remedy when a member starts with its old file after a restore.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn recovers_from_a_start_with_an_old_file(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let members = site.found()?;
        site.write("saved")?;
        stop_all(members)?;
        for id in IDS {
            site.run(site.back_up, id)?;
        }
        let members = site.start_all()?;
        site.write("discarded")?;
        drop(members);
        site.run(site.copy, 1)?;
        site.restore("")?;
        site.replace_file(1)?;
        site.replace_file(2)?;

        let mut restored = [site.watch("", 1)?, site.watch("", 2)?];
        for member in &mut restored {
            member.serving()?;
        }
        let mut stray = site.watch("", 3)?;
        if self.has_views {
            stray.wait_for("files of another `init` or `restore`")?;
            site.expect("saved")?;
            drop(restored);
        } else {
            for member in restored {
                contains(&member.failure()?, "and member 3 use their restored files")?;
            }
        }
        drop(stray);
        site.replace_file(3)?;
        let _members = site.start_all()?;
        site.expect("saved")
    }

    /// Checks that copies from different times are accepted only on request, and that a later loss
    /// of state is still detected.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn restores_copies_made_one_at_a_time(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let mut members = site.found()?;
        // Member 1 misses the only write, so a register's first copy is empty.
        members[0].kill()?;
        site.write("saved")?;
        members[0].start()?;
        for (id, member) in IDS.into_iter().zip(&mut members) {
            member.stop()?;
            site.run(site.back_up, id)?;
            member.start()?;
        }
        site.run(site.copy, 1)?;
        contains(&failure(site.restore(""))?, "--accept-outdated")?;
        let output = site.restore("--accept-outdated")?;
        contains(&output, "members 2, 3 had seen a later state of member 1")?;
        drop(members);
        let mut members = site.install_and_start()?;
        site.expect("saved")?;
        site.write("continued")?;

        members[0].kill()?;
        for dir in ["empty", "backup dir/1"] {
            // With views, an empty member starts, and counts for nothing.
            if self.has_views && dir == "empty" {
                continue;
            }

            let mut member = site.shell(&format!("exec {}", site.serve), 1);
            member.env("DIR", dir);
            if Process::new(member).start().is_ok() {
                return Err(format!("member 1 started in {dir}").into());
            }
        }
        site.expect("continued")
    }

    /// Checks that reading through every member keeps a register's late copy from overwriting a new
    /// write.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn repairs_registers_from_different_times(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        let mut members = site.found()?;
        for (id, member) in IDS.into_iter().zip(&mut members) {
            for _ in 0..3 {
                site.write(&format!("before-copy-{id}"))?;
            }
            member.stop()?;
            site.run(site.back_up, id)?;
            member.start()?;
        }
        drop(members);
        site.run(site.copy, 1)?;
        site.restore("--accept-outdated")?;
        let mut members = site.install_and_start()?;
        for member in &mut members {
            member.kill()?;
            site.expect("before-copy")?;
            member.start()?;
        }

        members[2].kill()?;
        site.write("continued")?;
        members[2].start()?;
        members[0].kill()?;
        site.expect("continued")
    }

    /// Checks that a member exits with the cause when a write fails, and starts with the same file
    /// once the cause is gone.
    ///
    /// # Errors
    ///
    /// Describes the step that failed.
    pub fn exits_after_a_failed_write(self) -> Result<(), Failure> {
        let site = Site::new(self)?;
        // Member 3 stays down, so every write reaches member 1.
        stop_all(site.found()?)?;
        let mut other = site.watch("", 2)?;
        // 4 MiB, in blocks of 512 bytes. With the signal ignored, growing the file fails as on a
        // full disk.
        let mut member = site.watch("trap '' XFSZ; ulimit -f 8192;", 1)?;
        member.serving()?;
        other.serving()?;

        let first = site.write("saved");
        // A log outgrows the limit with the first values, and a register with the last. Some
        // protocols limit a value to 1 MiB.
        let sizes = [900_000, 900_000, 900_000, 900_000, 2_200_000];
        let _ = sizes
            .iter()
            .try_for_each(|size| site.write(&"x".repeat(*size)));
        let stderr = member.failure();
        first?;
        let stderr = stderr?;
        contains(&stderr, "1.redb: the disk has failed")?;
        contains(&stderr, "I/O error: File too large")?;
        let mut member = site.member(1);
        member.start()?;
        site.write("continued")
    }
}

/// A directory with three members, and the commands of the page.
struct Site<'a> {
    runbook: Runbook<'a>,
    root: TempDir,
    user_id: u32,
    back_up_running: &'static str,
    back_up: &'static str,
    copy: &'static str,
    restore: &'static str,
    set_aside: &'static str,
    install: &'static str,
    serve: &'static str,
    drill: &'static str,
}

impl<'a> Site<'a> {
    fn new(runbook: Runbook<'a>) -> Result<Self, Failure> {
        let blocks = PAGE.split("```sh").skip(1);
        let blocks = blocks.filter_map(|block| Some(block.split_once("```")?.0.trim()));
        let blocks: Vec<&str> = blocks.collect();
        let [
            back_up_running,
            back_up,
            copy,
            restore,
            set_aside,
            install,
            serve,
            drill,
        ] = blocks[..]
        else {
            return Err(format!("expected eight shell blocks, not {}", blocks.len()).into());
        };

        let root = tempfile::tempdir()?;
        Ok(Self {
            runbook,
            user_id: root.path().metadata()?.uid(),
            root,
            back_up_running,
            back_up,
            copy,
            restore,
            set_aside,
            install,
            serve,
            drill,
        })
    }

    /// Returns a shell with the page's variables for member `id`. The spaces in them test the
    /// quoting.
    fn shell(&self, script: &str, id: u32) -> Command {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", script])
            .current_dir(self.root.path())
            .env("LC_ALL", "C")
            .env("PROGRAM", self.runbook.binary)
            .env("ID", id.to_string())
            .env("PEERS", PEERS)
            .env("CLUSTER", CLUSTER)
            .env("DRILL_PEERS", DRILL_PEERS)
            .env("DIR", format!("state dir {id}"))
            .env("BACKUP", "backup dir")
            .env("WORK", "work dir")
            .env("OWNER", self.user_id.to_string())
            .env("STAMP", "the restore");
        shell
    }

    /// Runs a step, and returns its standard output.
    fn run(&self, script: &str, id: u32) -> Result<String, Failure> {
        stdout(self.shell(script, id).output()?)
    }

    fn member(&self, id: u32) -> Process {
        Process::new(self.shell(&format!("exec {}", self.serve), id))
    }

    /// Starts a member after the shell commands in `setup`.
    fn watch(&self, setup: &str, id: u32) -> io::Result<Watched> {
        Watched::spawn(self.shell(&format!("{setup} exec {}", self.serve), id))
    }

    /// Fails if other users can enter `dir`.
    fn assert_private(&self, dir: &str) -> Result<(), Failure> {
        let mode = fs::metadata(self.root.path().join(dir))?
            .permissions()
            .mode();
        if mode & 0o077 != 0 {
            return Err(format!("{dir} has the mode {mode:o}").into());
        }
        Ok(())
    }

    /// Runs the `restore` step with `flags` appended.
    fn restore(&self, flags: &str) -> Result<String, Failure> {
        self.run(&format!("{} {flags}", self.restore), 1)
    }

    /// Starts a new cluster.
    fn found(&self) -> Result<[Process; 3], Failure> {
        let members = self.start_all()?;
        if self.runbook.has_views {
            self.run(INIT, 1)?;
        }
        Ok(members)
    }

    fn start_all(&self) -> io::Result<[Process; 3]> {
        let mut members = IDS.map(|id| self.member(id));
        start_all(&mut members)?;
        Ok(members)
    }

    /// Puts the restored file of a member in the place of its old one.
    fn replace_file(&self, id: u32) -> Result<(), Failure> {
        self.run(self.set_aside, id)?;
        self.run(self.install, id).map(drop)
    }

    fn install_and_start(&self) -> Result<[Process; 3], Failure> {
        for id in IDS {
            self.replace_file(id)?;
        }
        Ok(self.start_all()?)
    }

    fn client(&self, command: &str) -> Result<String, Failure> {
        let arguments = [
            "client",
            "--peers",
            PEERS,
            "--cluster",
            CLUSTER,
            "--timeout",
            "10000",
        ];
        let binary = self.runbook.binary;
        stdout(run_in(self.root.path(), binary, &arguments, command)?)
    }

    fn write(&self, value: &str) -> Result<(), Failure> {
        let command = format!("{} {value}\n", self.runbook.write);
        self.client(&command).map(drop)
    }

    fn expect(&self, value: &str) -> Result<(), Failure> {
        let command = format!("{}\n", self.runbook.read);
        contains(&self.client(&command)?, value)
    }
}

/// Stops the members so that they close their files.
fn stop_all(mut members: [Process; 3]) -> io::Result<()> {
    members.iter_mut().try_for_each(Process::stop)
}

/// Returns the standard output of a process that succeeded, or its standard error as an error.
fn stdout(output: Output) -> Result<String, Failure> {
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr)?.into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn failure(result: Result<String, Failure>) -> Result<String, Failure> {
    match result {
        Ok(output) => Err(format!("a step succeeded unexpectedly: {output}").into()),
        Err(error) => Ok(error.to_string()),
    }
}

fn contains(text: &str, part: &str) -> Result<(), Failure> {
    if !text.contains(part) {
        return Err(format!("{part:?} is not in {text:?}").into());
    }
    Ok(())
}
