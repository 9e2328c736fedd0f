//! The program, as scripts use it.

use std::fs;
use std::io;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use gorums_faults::processes::Process;
use harness::run::run_in;

use crate::{Failure, KV};

const PEERS: &str = "1=unix:1.sock,2=unix:2.sock,3=unix:3.sock";

fn command(dir: &Path, arguments: &str) -> Command {
    let mut command = Command::new(KV);
    command
        .args(arguments.split_whitespace())
        .env("KV_PEERS", format!("{PEERS},"))
        .env("KV_CLUSTER", "test")
        .current_dir(dir);
    command
}

fn serve(dir: &Path) -> io::Result<Process> {
    let mut serve = command(dir, "serve");
    serve.stderr(Stdio::null());
    let mut members = Process::new(serve);
    members.start()?;
    Ok(members)
}

#[track_caller]
fn assert_fails(output: &Output, code: i32, reason: &str) {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    assert!(
        String::from_utf8_lossy(&output.stderr).contains(reason),
        "{output:?}"
    );
}

#[test]
fn commands_have_their_output_and_exit_codes() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut members = serve(dir.path())?;
    let put = ["put", "b", "--peers", PEERS, "--cluster", "test"];
    assert!(run_in(dir.path(), KV, &put, "\0ø\n")?.status.success());

    for (arguments, code, printed) in [
        ("get a", 3, ""),
        ("cas a 1", 0, ""),
        ("cas a 2", 3, ""),
        ("cas a 2 --expected 1", 0, ""),
        ("get b", 0, "\0ø\n"),
        ("list", 0, "a\t2\nb\t\\x00\\xc3\\xb8\\n\n"),
        ("put a 3", 0, ""),
        ("list a", 0, "a\t3\n"),
        ("delete a", 0, ""),
        ("delete a", 3, ""),
    ] {
        let output = command(dir.path(), arguments).output()?;
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        assert_eq!(output.stdout, printed.as_bytes(), "{arguments}");
    }

    members.stop()?;
    assert_fails(
        &command(dir.path(), "put a 4").output()?,
        1,
        "nothing has changed",
    );
    Ok(())
}

#[test]
fn invalid_variables_are_usage_errors() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    for (name, value) in [
        ("KV_PEERS", "1=a:1 2=b:1"),
        ("KV_PEERS", ""),
        ("KV_CLUSTER", ""),
        ("KV_TLS", ""),
        ("KV_INSECURE", "flase"),
    ] {
        assert_fails(
            &command(dir.path(), "serve").env(name, value).output()?,
            2,
            name,
        );
    }

    let unnamed = command(dir.path(), "get a")
        .env_remove("KV_CLUSTER")
        .output()?;
    assert_fails(&unnamed, 2, "--peers needs --cluster NAME (KV_CLUSTER)");
    assert_eq!(fs::read_dir(dir.path())?.count(), 0);
    Ok(())
}

#[test]
fn backup_to_a_full_disk_leaves_nothing() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let _members = serve(dir.path())?;

    let mut limited = Command::new("sh");
    limited
        .args(["-c", r#"trap '' XFSZ; ulimit -f 64; exec "$0" "$@""#, KV])
        .args(["backup", "copy", "--peers", PEERS, "--cluster", "test"])
        .current_dir(dir.path());
    assert_fails(&limited.output()?, 1, "File too large");
    assert!(!dir.path().join("copy").exists());

    let output = command(dir.path(), "backup copy").output()?;
    assert!(
        output.stdout.ends_with(b"the backup is complete\n"),
        "{output:?}"
    );
    assert_fails(
        &command(dir.path(), "backup copy").output()?,
        1,
        "is not empty",
    );
    assert_eq!(fs::read_dir(dir.path().join("copy"))?.count(), 2);
    Ok(())
}

/// Starts a backup into `copy`, and returns once its download has begun.
fn start_download(dir: &Path, copy: &str) -> Result<Child, Failure> {
    let mut backup = command(dir, &format!("backup {copy}"));
    let mut backup = backup.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;

    let entries = || fs::read_dir(dir.join(copy)).map_or(0, Iterator::count);
    while entries() < 2 && backup.try_wait()?.is_none() {
        std::thread::yield_now();
    }
    Ok(backup)
}

#[test]
fn killed_operator_or_member_leaves_nothing_that_looks_complete() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let mut members = serve(dir.path())?;
    for key in 0..8 {
        let put = [
            "put",
            &key.to_string(),
            "--peers",
            PEERS,
            "--cluster",
            "test",
        ];
        assert!(
            run_in(dir.path(), KV, &put, &"v".repeat(1 << 20))?
                .status
                .success()
        );
    }
    let restores = |copy: &str| {
        let files = fs::read_dir(dir.path().join(copy))
            .into_iter()
            .flatten()
            .flatten();
        let files = files
            .map(|entry| entry.path())
            .filter(|path| path.extension() == Some("redb".as_ref()));
        Ok::<_, Failure>(
            command(dir.path(), "restore")
                .args(files)
                .output()?
                .status
                .success(),
        )
    };

    // On a busy machine, a backup can finish before the kill.
    let mut operator = start_download(dir.path(), "first")?;
    operator.kill()?;
    operator.wait()?;
    assert!(dir.path().join("first/incomplete").exists() || restores("first")?);

    assert!(start_download(dir.path(), "second")?.wait()?.success());
    assert!(restores("second")?);

    let mut operator = start_download(dir.path(), "third")?;
    members.kill()?;
    let has_succeeded = operator.wait()?.success();
    assert_eq!(dir.path().join("third").exists(), has_succeeded);
    assert_eq!(restores("third")?, has_succeeded);
    Ok(())
}
