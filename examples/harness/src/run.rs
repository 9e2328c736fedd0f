//! Runs an example's executable in a test.

use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// Runs a program with `script` on its standard input, and waits for it to exit.
///
/// # Errors
///
/// Fails if the program cannot be spawned, or exits before the script is written.
pub fn run(binary: impl AsRef<Path>, arguments: &[&str], script: &str) -> io::Result<Output> {
    run_in(Path::new("."), binary, arguments, script)
}

/// Like [`run`], but with `dir` as the working directory.
///
/// # Errors
///
/// See [`run`].
pub fn run_in(
    dir: &Path,
    binary: impl AsRef<Path>,
    arguments: &[&str],
    script: &str,
) -> io::Result<Output> {
    let mut child = Command::new(binary.as_ref())
        .current_dir(dir)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let mut stdin = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    stdin.write_all(script.as_bytes())?;
    drop(stdin);
    child.wait_with_output()
}
