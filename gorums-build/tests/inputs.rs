//! Tests for unusual input files, and for several calls that share an output directory.

use std::fs;
use std::process::Command;

use gorums_build::{Builder, Compiler, Error, Parameters};
use tempfile::TempDir;

const HEADER: &str = "syntax = 'proto2'; package p;\n";

const OPTIONS: &str = "import 'google/protobuf/descriptor.proto';
    message Tree { optional Tree t = 1; optional int32 n = 2; }
    enum Level { inf = 0; }
    extend google.protobuf.FileOptions {
        repeated double bound = 50100; optional Tree tree = 50101; optional Level level = 50102;
    }\n";

/// A directory that holds both the protos and the generated code.
struct Project(TempDir);

impl Project {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn raw(self, name: &str, content: &[u8]) -> Self {
        fs::write(self.0.path().join(name), content).unwrap();
        self
    }

    fn proto(self, name: &str, body: impl AsRef<[u8]>) -> Self {
        self.raw(name, &[HEADER.as_bytes(), body.as_ref()].concat())
    }

    /// Compiles one file and returns the code of package `p`.
    fn compile(&self, builder: Builder, name: &str) -> Result<String, Error> {
        builder
            .out_dir(self.0.path())
            .emit_rerun_if_changed(false)
            .compile_protos(&[name], &[self.0.path()])?;
        Ok(fs::read_to_string(self.0.path().join("p.rs")).unwrap())
    }

    /// Compiles `a.proto` with both compilers, which must agree.
    fn code(&self) -> String {
        let [one, other] = compilers().map(|builder| self.compile(builder, "a.proto").unwrap());
        assert_eq!(one, other);
        one
    }

    #[track_caller]
    fn assert_error(&self, builder: Builder, expected: &str) {
        let error = self.compile(builder, "a.proto").unwrap_err().to_string();
        assert!(
            error.to_lowercase().contains(&expected.to_lowercase()),
            "{error}"
        );
    }
}

fn protox() -> Builder {
    gorums_build::configure().compiler(Compiler::Protox)
}

fn compilers() -> [Builder; 2] {
    let protoc = Compiler::Protoc(protoc_bin_vendored::protoc_bin_path().unwrap());
    [protox(), gorums_build::configure().compiler(protoc)]
}

#[test]
fn latin_1_bytes_do_not_affect_other_text() {
    let proto = b"// Bj\xf8rn's \xc3\xb8\nmessage M {
        optional string city = 1 [default = 'Troms\xc3\xb8'];
        /* \" */
        optional bytes raw = 2 [default = '\\'//\xf81'];
    }";
    let code = Project::new().proto("a.proto", proto).code();
    for expected in ["Bjørn's ø", r#""Troms\u{f8}""#, r"//\\xf81"] {
        assert!(code.contains(expected), "{expected}: {code}");
    }
}

#[test]
fn unreadable_files_and_imports_name_the_cause() {
    let utf_16 = |text: &str| {
        text.encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>()
    };
    for (content, cause) in [
        (utf_16("\u{feff}message M {}"), "UTF-16"),
        (utf_16("message M {}"), "UTF-16"),
        (b"// A comment.\rmessage M {}\r".to_vec(), "CR-only"),
        (
            b"message M { optional string s = 1 [default = '\xf8']; }".to_vec(),
            "UTF-8",
        ),
    ] {
        let direct = Project::new().raw("a.proto", &content);
        let imported = Project::new()
            .raw("b.proto", &content)
            .proto("a.proto", "import public 'b.proto';");
        for builder in compilers() {
            direct.assert_error(builder.clone(), cause);
            imported.assert_error(builder, cause);
        }
    }
    for builder in compilers() {
        Project::new().assert_error(builder, "a.proto: file not found");
    }
}

#[test]
fn cr_line_endings_are_accepted_if_they_hide_no_code() {
    let project = Project::new().raw("a.proto", b"package p;\rmessage M {}\r// One.\r// Two.\r");
    for builder in compilers() {
        assert!(
            project
                .compile(builder, "a.proto")
                .unwrap()
                .contains("pub struct M")
        );
    }
}

fn with_options(options: &str) -> Project {
    Project::new().proto("a.proto", format!("{OPTIONS}{options}"))
}

#[test]
fn options_accept_infinity() {
    let project = with_options("option (bound) = -inf; option (bound) = inf;");
    for builder in compilers() {
        project
            .compile(builder.descriptor_set_out("set"), "a.proto")
            .unwrap();
        let set = fs::read(project.0.path().join("set")).unwrap();
        for value in [f64::INFINITY, f64::NEG_INFINITY] {
            assert!(set.windows(8).any(|bytes| bytes == value.to_le_bytes()));
        }
    }
    with_options("option (level) = inf;").code();
    with_options("option (bound) = nan;")
        .assert_error(protox(), "a.proto:8: protox does not support `nan`");
}

#[test]
fn protox_limits_the_nesting_depth() {
    let nested = |depth: usize| {
        let nest = |open: &str, close: &str| open.repeat(depth - 1) + &close.repeat(depth - 1);
        [
            format!("option (tree) = {{ {} }};", nest("t {", "}")),
            format!("option (tree) = {{ {} }};", nest("t <", ">")),
            format!("option (tree){}.n = 1;", nest(".t", "")),
        ]
    };
    for option in nested(95) {
        with_options(&option).compile(protox(), "a.proto").unwrap();
    }
    let messages = |depth| "message M {".repeat(depth) + &"}".repeat(depth);
    with_options(&messages(31))
        .compile(protox(), "a.proto")
        .unwrap();
    for source in nested(96)
        .into_iter()
        .chain(nested(5000))
        .chain([messages(5000)])
    {
        with_options(&source).assert_error(
            protox(),
            "a.proto:8: nesting exceeds the limit of 95 levels",
        );
    }
}

fn three_services() -> Project {
    ["a", "b", "c"]
        .into_iter()
        .fold(Project::new(), |project, name| {
            let body = format!(
                "message M{name} {{}} service {name} {{ rpc Get(M{name}) returns (M{name}); }}"
            );
            project.proto(&format!("{name}.proto"), body)
        })
}

#[test]
fn calls_for_one_package_are_merged() {
    let imports = "import 'a.proto'; import 'b.proto'; import 'c.proto';";
    let together = three_services()
        .proto("all.proto", imports)
        .compile(protox(), "all.proto")
        .unwrap();
    for builder in compilers() {
        let project = three_services();
        let [.., third, repeated] = ["b.proto", "a.proto", "c.proto", "b.proto"]
            .map(|name| project.compile(builder.clone(), name).unwrap());
        assert_eq!(third, together);
        assert_eq!(repeated, together);
    }
}

#[test]
fn call_with_other_parameters_cannot_drop_a_service() {
    let project = three_services();
    let other = protox().parameters(Parameters::new().client(false));
    let first = project.compile(other, "b.proto").unwrap();
    project.assert_error(protox(), "drops `pub mod b_gorums`");
    assert_eq!(
        fs::read_to_string(project.0.path().join("p.rs")).unwrap(),
        first
    );
}

#[test]
fn recompiling_an_edited_file_replaces_its_code() {
    let project = three_services();
    assert!(project.code().contains("a_gorums"));
    assert!(
        !project
            .proto("a.proto", "message M {}")
            .code()
            .contains("a_gorums")
    );
}

#[test]
fn warnings_reach_cargo() {
    const CHILD: &str = "GORUMS_TEST_BUILD_SCRIPT";
    if std::env::var_os(CHILD).is_some() {
        let project = three_services().proto("types.proto", "message Lost {}");
        let typo = protox().parameters(Parameters::new().bytes(".p.Mesage"));
        project.compile(typo, "types.proto").unwrap();
        project.compile(protox(), "a.proto").unwrap();
        return;
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "warnings_reach_cargo", "--nocapture"])
        .envs([(CHILD, "1"), ("OUT_DIR", "unused")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let stdout = String::from_utf8_lossy(&output.stdout);
    for expected in [
        "cargo:warning=parameter `bytes`: `.p.Mesage` matches no bytes field",
        "cargo:warning=overwriting ",
        "drops `pub struct Lost`",
    ] {
        assert!(stdout.contains(expected), "{stdout}");
    }
}
