//! Compiler diagnostics for common mistakes.

use std::env::{current_exe, var_os};
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const CALLER: &str = "
    use tests::gorums_runtime::{Configuration, System, Thrifty};
    use tests::register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
    use tests::register::register_gorums::{RegisterReplica, RegisterReplicaServer};
    use tests::register::{ReadRequest, State};

    pub fn spawn(_: impl Future<Output: Send> + Send + 'static) {}

    pub async fn caller(
        configuration: Configuration,
        register: RegisterConfiguration<impl RegisterQuorumSpec>,
        system: System,
        replica: impl RegisterReplica,
        thrifty: Thrifty,
    ) {
        let _ = LINE;
    }
";

/// The directory of the crates that this test was built with.
fn built() -> PathBuf {
    let test = current_exe().expect("a test has a path");
    test.parent().expect("in a directory").to_owned()
}

/// Returns the newest rlib of the `tests` crate. Older ones may have different features.
fn library() -> PathBuf {
    let files = fs::read_dir(built()).expect("a directory");
    let files = files.map(|file| file.expect("a file").path());
    let builds = files.filter(|file| {
        let name = file.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| name.starts_with("libtests-") && name.ends_with(".rlib"))
    });
    let age = |path: &PathBuf| path.metadata().and_then(|data: Metadata| data.modified());
    let newest = builds.max_by_key(|path| age(path).expect("a time"));
    newest.expect("a build of the crate")
}

/// Compiles a crate that uses the crates of this test.
fn compile(directory: &Path, code: &str) -> Output {
    let file = directory.join("caller.rs");
    fs::write(&file, code).expect("a writable directory");
    let rustc = var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    Command::new(rustc)
        .args(["--edition=2024", "--crate-type=lib", "--emit=metadata"])
        .arg(format!("-Ldependency={}", built().display()))
        .args(["--extern", &format!("tests={}", library().display())])
        .arg("--out-dir")
        .args([directory, &file])
        .output()
        .expect("rustc runs")
}

/// Checks that `right` compiles and that `wrong` fails with a message containing all `parts`.
fn assert_says(wrong: &str, right: &str, parts: &[&str]) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let output = compile(directory.path(), &CALLER.replace("LINE", right));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");

    let output = compile(directory.path(), &CALLER.replace("LINE", wrong));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    for part in parts {
        assert!(printed.contains(part), "{part} is missing: {printed}");
    }
}

#[test]
fn missing_quorum_spec_suggests_with_spec() {
    assert_says(
        "RegisterConfiguration::new(configuration).read(ReadRequest {})",
        "RegisterConfiguration::new(configuration).with_spec(tests::spec::Count(2)).read(ReadRequest {})",
        &[
            "`()` has no quorum functions for the service `register.Register`",
            "this needs a `RegisterQuorumSpec`",
            "add one with `with_spec`: `RegisterConfiguration::new(members).with_spec(spec)`",
        ],
    );
}

#[test]
fn spawning_an_unstarted_call_suggests_start() {
    assert_says(
        "spawn(register.read(ReadRequest {}))",
        "spawn(register.read(ReadRequest {}).into_future())",
        &["is a call that has not started", "write `call.start()`"],
    );
}

#[test]
fn serving_a_bare_replica_suggests_the_generated_server() {
    assert_says(
        "system.serve(replica)",
        "system.serve(RegisterReplicaServer::new(replica))",
        &[
            "cannot be served as it is",
            "`StorageReplicaServer::new(replica)`",
        ],
    );
}

#[test]
fn a_thrifty_call_needs_an_idempotent_method() {
    assert_says(
        "register.write(State::default()).with_thrifty(&thrifty)",
        "register.read(ReadRequest {}).with_thrifty(&thrifty)",
        &[
            "Write` cannot be thrifty",
            "add `option idempotency_level = IDEMPOTENT;`",
        ],
    );
}
