//! Temporary projects, and protos that several tests use.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, thread};

use gorums_build::{Builder, Compiler, Error, Parameters};
use tempfile::TempDir;

pub(crate) const A: &str =
    "package p; import 'types.proto'; service A { rpc Get(Id) returns (Id); }";
pub(crate) const B: &str =
    "package p; import 'types.proto'; service B { rpc Get(Id) returns (Id); }";
pub(crate) const USES_ID: &str = "package x; import 'types.proto'; message M { p.Id id = 1; }";
pub(crate) const NUMBER_ID: &str = "package p; message Id { uint64 number = 1; }";
pub(crate) const TEXT_ID: &str = "package p; message Id { string text = 1; }";

pub(crate) struct Project(pub(crate) TempDir);

impl Project {
    /// Creates a project with these names and bodies of protos.
    pub(crate) fn new(protos: &[(&str, &str)]) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        for (name, body) in protos {
            project.write(name, body);
        }
        project
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, body: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("syntax = 'proto3';\n{body}")).unwrap();
    }

    pub(crate) fn builder(&self, parameters: &str, out_dir: &str) -> Builder {
        gorums_build::configure()
            .compiler(Compiler::Protox)
            .parameters(Parameters::parse(parameters).unwrap())
            .out_dir(self.path(out_dir))
            .emit_rerun_if_changed(false)
    }

    /// Compiles one proto into `out`, with its own directory as the include path.
    pub(crate) fn compile(&self, parameters: &str, name: &str) -> Result<(), Error> {
        let proto = self.path(name);
        let builder = self.builder(parameters, "out");
        builder.compile_protos(&[&proto], &[proto.parent().unwrap()])
    }

    pub(crate) fn code(&self, name: &str) -> String {
        fs::read_to_string(self.path("out").join(name)).unwrap()
    }

    pub(crate) fn all_code(&self) -> String {
        let contents = files(&self.path("out")).into_values();
        String::from_utf8(contents.flatten().collect()).unwrap()
    }

    /// Returns whether rustc would refuse `file` beside the other files in `out`.
    pub(crate) fn is_refused(&self, file: &str) -> bool {
        let (code, all) = (self.code(file), self.all_code());
        let conditions = code.lines().filter_map(|it| it.trim().strip_prefix('!'));
        let mut checks = conditions.filter_map(|it| it.trim_end_matches(',').rsplit_once("::"));
        checks.any(|(_, name)| all.contains(&format!("const {name}: bool = true")))
    }
}

/// Returns the contents of all files below `directory`, by their relative paths.
pub(crate) fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            all.extend(
                (files(&entry.path()).into_iter()).map(|(it, bytes)| (name.join(it), bytes)),
            );
        } else {
            all.insert(name, fs::read(entry.path()).unwrap());
        }
    }
    all
}

/// Runs a script that compiles each proto with its parameters.
pub(crate) fn compile_all(project: &Project, calls: &[(&str, &str)]) {
    run_script(|| {
        for (parameters, name) in calls {
            project.compile(parameters, name).unwrap();
        }
    });
}

/// Runs `script` as a build script. The test harness does not run tests on the main thread.
pub(crate) fn run_script(script: impl FnOnce() + Send) {
    thread::scope(|scope| {
        let main = thread::Builder::new().name("main".to_owned());
        // Unlike the end of the scope, `join` waits for the thread's destructors.
        main.spawn_scoped(scope, script).unwrap().join().unwrap();
    });
}

/// Runs `script` as a build script, in a child process that repeats `test`. Returns its output, or
/// `None` in the child.
pub(crate) fn in_child(test: &str, script: fn(), protoc_include: Option<&Path>) -> Option<String> {
    const CHILD: &str = "GORUMS_TEST_BUILD_SCRIPT";
    if env::var_os(CHILD).is_some() {
        run_script(script);
        return None;
    }

    let output = Command::new(env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture"])
        .envs([(CHILD, "1"), ("OUT_DIR", "unused")])
        .envs(protoc_include.map(|it| ("PROTOC_INCLUDE", it)))
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{output:?}");
    assert!(stdout.contains("running 1 test"), "{output:?}");
    Some(stdout)
}

/// Copies a file in `out`.
pub(crate) fn copy(project: &Project, from: &str, to: &str) {
    fs::write(project.path("out").join(to), project.code(from)).unwrap();
}

/// Compiles a program that has each file of `out` in the module with the given path. Returns the
/// errors.
pub(crate) fn rustc(project: &Project, modules: &[(&str, &str)]) -> Result<(), String> {
    let mut code = "//! A program.
        #![deny(warnings, missing_docs)]
        extern crate self as gorums_runtime;
        pub use prost;"
        .to_owned();
    for (module, file) in modules {
        let file = project.path("out").join(file);
        code += &format!("#[doc = \"Code.\"] pub mod {module} {{ include!({file:?}); }}");
    }
    fs::write(project.path("lib.rs"), code).unwrap();

    let output = crate::linked::rustc_with("prost")
        .arg("--emit=metadata")
        .arg("--out-dir")
        .args([project.0.path(), &project.path("lib.rs")])
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    output.status.success().then_some(()).ok_or(errors)
}
