//! Tests for several `compile_protos` calls that share an output directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use gorums_build::{Builder, Compiler, Error, Parameters};
use tempfile::TempDir;

struct Project(TempDir);

impl Project {
    /// Creates a project with these names and bodies of protos.
    fn new(protos: &[(&str, &str)]) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        for (name, body) in protos {
            project.write(name, body);
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, body: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("syntax = 'proto3';\n{body}")).unwrap();
    }

    fn builder(&self, parameters: &str, out_dir: &str) -> Builder {
        gorums_build::configure()
            .compiler(Compiler::Protox)
            .parameters(Parameters::parse(parameters).unwrap())
            .out_dir(self.path(out_dir))
            .emit_rerun_if_changed(false)
    }

    /// Compiles one proto into `out`, with its own directory as the include path.
    fn compile(&self, parameters: &str, name: &str) -> Result<(), Error> {
        let proto = self.path(name);
        let builder = self.builder(parameters, "out");
        builder.compile_protos(&[&proto], &[proto.parent().unwrap()])
    }

    fn code(&self, name: &str) -> String {
        fs::read_to_string(self.path("out").join(name)).unwrap()
    }

    fn all_code(&self) -> String {
        let contents = files(&self.path("out")).into_values();
        String::from_utf8(contents.flatten().collect()).unwrap()
    }
}

/// Returns the contents of all files below `directory`, by their relative paths.
fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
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

/// Writes protos that import earlier ones at random, and returns their names.
fn random_protos(project: &Project, rng: &mut fastrand::Rng) -> Vec<String> {
    let packages = [(); 5].map(|()| rng.choice(["p", "p.inner", "q"]).unwrap());
    let mut names = Vec::new();
    for (index, package) in packages.iter().enumerate() {
        let (mut body, mut fields) = (format!("package {package};\n"), String::new());
        for other in (0..index).filter(|_| rng.u8(..3) == 0) {
            body += &format!("import '{other}.proto';\n");
            fields += &format!(".{}.M{other} m{other} = {};", packages[other], other + 2);
        }
        if rng.u8(..3) == 0 {
            fields += "option deprecated = true;";
        }
        let name = format!("M{index}");
        body += &format!("// About {name}.\nmessage {name} {{ bytes data = 1; {fields} }}\n");
        if rng.bool() {
            body += &format!("service S{index} {{ rpc Get({name}) returns ({name}); }}");
        }
        names.push(format!("{index}.proto"));
        project.write(&names[index], &body);
    }
    names
}

#[test]
fn several_calls_give_the_output_of_one() {
    const PARAMETERS: [&str; 5] = [
        "",
        "bytes=.",
        "include_file=mod.rs",
        "include_file=mod.rs,flat_output_dir=false",
        "gen_crate=protos",
    ];
    for seed in 0..40 {
        let (project, mut rng) = (Project::new(&[]), fastrand::Rng::with_seed(seed));
        let mut names = random_protos(&project, &mut rng);
        rng.shuffle(&mut names);
        let parameters = rng.choice(PARAMETERS).unwrap();
        let compile = |names: &[String], out_dir| {
            let builder = project
                .builder(parameters, out_dir)
                .descriptor_set_out("set");
            builder.compile_protos(names, &[project.0.path()]).unwrap();
        };
        compile(&names, "one");
        for names in names.chunks(rng.usize(1..=2)) {
            compile(names, "several");
        }
        let output = |out_dir| files(&project.path(out_dir));
        assert!(output("one") == output("several"), "seed {seed}");

        // A repeated call moves to the end of the descriptor set, and changes nothing else.
        compile(&names[..1], "several");
        let [one, repeated] = ["one", "several"].map(|out_dir| {
            let mut output = output(out_dir);
            (output.remove(Path::new("set")).unwrap().len(), output)
        });
        assert!(one == repeated, "seed {seed}");
    }
}

const A: &str = "package p; import 'types.proto'; service A { rpc Get(Id) returns (Id); }";
const B: &str = "package p; import 'types.proto'; service B { rpc Get(Id) returns (Id); }";
const NUMBER_ID: &str = "package p; message Id { uint64 number = 1; }";
const TEXT_ID: &str = "package p; message Id { string text = 1; }";

#[test]
fn two_declarations_of_one_name_are_refused() {
    let other_package = "package q; import 'types.proto'; message M { p.Id id = 1; }";
    for (a, parameters) in [
        (A, ""),
        (other_package, ""),
        (other_package, "client=false"),
    ] {
        let project = Project::new(&[
            ("a/a.proto", a),
            ("a/types.proto", NUMBER_ID),
            ("b/b.proto", B),
            ("b/types.proto", TEXT_ID),
        ]);
        project.compile(parameters, "a/a.proto").unwrap();
        let before = files(&project.path("out"));
        let error = project.compile("", "b/b.proto").unwrap_err().to_string();
        assert!(
            error.contains("`p.Id`") && error.contains("out_dir"),
            "{error}"
        );
        assert!(files(&project.path("out")) == before);
    }
}

#[test]
fn call_never_gets_another_wire_type_from_a_shadowed_import() {
    // A package, its declarations, and the encoding of `Id` in prost's attributes.
    const TYPES: [(&str, &str, &str); 7] = [
        ("p", "message Id { uint64 n = 1; }", "uint64, tag = \"1\""),
        ("p", "message Id { uint64 n = 2; }", "uint64, tag = \"2\""),
        ("p", "message Id { string n = 1; }", "string, tag = \"1\""),
        (
            "p",
            "message Id { uint64 n = 1; } message More {}",
            "uint64, tag = \"1\"",
        ),
        ("p", "enum Id { ZERO = 0; }", "enumeration"),
        ("p.a", "message Id { float n = 1; }", "float, tag = \"1\""),
        ("p.a", "message Id { double n = 1; }", "double, tag = \"1\""),
    ];
    for (ours, theirs) in TYPES.iter().flat_map(|it| TYPES.map(|other| (it, other))) {
        let types = |(package, body, _): &(_, _, _)| format!("package {package}; {body}");
        let project = Project::new(&[
            (
                "a/a.proto",
                "package p.a; import 'types.proto'; message Uses { Id id = 9; }",
            ),
            ("a/types.proto", &types(ours)),
            (
                "b/b.proto",
                "package p.a; import 'types.proto'; message Other {}",
            ),
            ("b/types.proto", &types(&theirs)),
        ]);
        project.compile("", "a/a.proto").unwrap();
        let before = project.all_code();
        let is_merged = project.compile("", "b/b.proto").is_ok();
        assert_eq!(is_merged, ours.2 == theirs.2, "{ours:?} {theirs:?}");
        let code = project.all_code();
        assert_eq!(code == before, !is_merged);
        assert!(
            code.contains("struct Uses") && code.contains(ours.2),
            "{code}"
        );
    }
}

#[test]
fn later_declaration_wins_if_the_earlier_call_is_unharmed() {
    let types = |id: &str, unused: &str| {
        format!("package p; message Id {{ {id} }} message Unused {{ {unused} }}")
    };
    let first = types("uint64 n = 1; string s = 2;", "bool b = 1;");
    for (second, expected) in [
        (
            types("string s = 2; uint64 n = 1; reserved 3;", "bool b = 1;"),
            Some("pub n: u64"),
        ),
        (
            types("uint64 n = 1; string s = 2; bool new = 3;", "bool b = 1;"),
            Some("pub new: bool"),
        ),
        (
            types("uint64 n = 1; string s = 2;", "float b = 1;"),
            Some("pub b: f32"),
        ),
        (
            types("uint64 renamed = 1; string s = 2;", "bool b = 1;"),
            Some("pub renamed: u64"),
        ),
        (types("uint64 n = 1;", "bool b = 1;"), Some("pub n: u64")),
        (
            types(
                "uint64 other = 1; string s = 2; uint64 n = 3;",
                "bool b = 1;",
            ),
            None,
        ),
        (types("uint64 n = 3; string s = 2;", "bool b = 1;"), None),
        (
            types("repeated uint64 n = 1; string s = 2;", "bool b = 1;"),
            None,
        ),
    ] {
        let project = Project::new(&[
            ("a/a.proto", A),
            ("a/types.proto", &first),
            ("b/b.proto", B),
            ("b/types.proto", &second),
        ]);
        project.compile("", "a/a.proto").unwrap();
        assert_eq!(
            project.compile("", "b/b.proto").is_ok(),
            expected.is_some(),
            "{second}"
        );
        let code = project.code("p.rs");
        assert!(
            code.contains("a_gorums") && code.contains(expected.unwrap_or("pub s:")),
            "{code}"
        );
    }
}

#[test]
fn changed_type_is_refused_only_if_its_encoding_changes() {
    // `x.proto` uses `Id` and `Outer.Kind`.
    const OUTER: &str = "message Outer { enum Kind { K = 0; } }";
    let id = |body: &str| format!("message Id {{ {body} }} {OUTER}");
    let meta = |name: &str, body: &str| {
        id(&format!(
            "{name} meta = 1; message {name} {{ {name} next = 1; {body} }}"
        ))
    };
    let part = |seconds: &str, rest: &str| {
        id(&format!("message Part {{ {seconds} seconds = 1; }} {rest}"))
    };
    let types = |body: &str| format!("package p; import 'google/protobuf/duration.proto'; {body}");
    let outer = |body: &str| format!("message Id {{}} message Outer {{ {body} }}");
    for (first, second, is_accepted) in [
        (
            id("map<bool, bool> a = 1;"),
            id("map<bool, bool> b = 1;"),
            true,
        ),
        (
            id("map<bool, bool> a = 1;"),
            id("map<bool, float> b = 1;"),
            false,
        ),
        (meta("Old", "bool b = 2;"), meta("New", "bool b = 2;"), true),
        (
            meta("Old", "bool b = 2;"),
            meta("New", "bool b = 3;"),
            false,
        ),
        (
            meta("Old", "bool b = 2;"),
            meta("Old", "float b = 2;"),
            false,
        ),
        (
            id("message Unused { bool b = 1; }"),
            id("message Unused { float b = 1; }"),
            true,
        ),
        (
            outer("enum Kind { K = 0; } bool b = 1;"),
            outer("enum Kind { K = 0; } float b = 1;"),
            true,
        ),
        (
            outer("enum Kind { K = 0; L = 1; }"),
            outer("enum Kind { K = 0; L = 2; }"),
            false,
        ),
        (id("int32 n = 1;"), id("Outer.Kind n = 1;"), true),
        (id("Outer.Kind n = 1;"), id("int32 n = 1;"), true),
        (id("Outer n = 1;"), id("bytes n = 1;"), true),
        (id("bytes n = 1;"), id("Outer n = 1;"), false),
        (
            part("int64", "Part p = 1;"),
            id("google.protobuf.Duration p = 1;"),
            true,
        ),
        (
            part("float", "Part p = 1;"),
            id("google.protobuf.Duration p = 1;"),
            false,
        ),
        (
            part("float", "Part p = 1;"),
            part("int64", "reserved 1;"),
            true,
        ),
        (
            part("float", "Part p = 1;"),
            part("int64", "Part q = 1;"),
            false,
        ),
        (id("string s = 1;"), id("repeated string s = 1;"), true),
        (id("repeated string s = 1;"), id("string s = 1;"), false),
        (id("uint32 n = 1;"), id("uint64 n = 1;"), true),
        (id("uint64 n = 1;"), id("uint32 n = 1;"), false),
        (id("int32 n = 1;"), id("sint64 n = 1;"), false),
    ] {
        for parameters in ["", "include_file=mod.rs"] {
            let user = "package x; import 'types.proto';
                message M { p.Id id = 1; p.Outer.Kind kind = 2; }";
            let project = Project::new(&[
                ("a/x.proto", user),
                ("a/types.proto", &types(&first)),
                ("b/types.proto", &types(&second)),
            ]);
            let calls = ["a/x.proto", "b/types.proto"].map(|it| (parameters, it));
            let result = compile_all(&project, &calls);
            assert_eq!(result.is_ok(), is_accepted, "{first} {second} {result:?}");
        }
    }
}

#[test]
fn merge_keeps_a_compatible_newer_import() {
    let user =
        |package| format!("package {package}; import 'types.proto'; message M {{ p.Id id = 1; }}");
    for order in [
        ["old/x.proto", "new/y.proto"],
        ["new/y.proto", "old/x.proto"],
    ] {
        let project = Project::new(&[
            ("old/x.proto", &user("x")),
            ("old/types.proto", NUMBER_ID),
            ("new/y.proto", &user("y")),
            (
                "new/types.proto",
                "package p; message Id { uint64 number = 1; string shard = 2; }",
            ),
            ("new/more.proto", "package x; message More {}"),
        ]);
        let calls = [order[0], order[1], "new/more.proto"].map(|it| ("", it));
        compile_all(&project, &calls).unwrap();
        assert!(project.code("p.rs").contains("pub shard"), "{order:?}");
    }
}

#[test]
fn incompatible_file_that_a_call_does_not_import_shadows_nothing() {
    for order in [
        ["a/user.proto", "b/other.proto"],
        ["b/other.proto", "a/user.proto"],
    ] {
        let project = Project::new(&[
            ("a/user.proto", USES_ID),
            ("a/types.proto", NUMBER_ID),
            ("b/other.proto", "package y; message N {}"),
            ("b/types.proto", TEXT_ID),
        ]);
        compile_all(&project, &order.map(|it| ("include_file=mod.rs", it))).unwrap();
        assert_eq!(project.code("mod.rs").matches("include!").count(), 3);
        assert!(project.code("p.rs").contains("pub number: u64"));
    }
}

#[test]
fn unchanged_file_keeps_protecting_its_first_call() {
    let user =
        |package| format!("package {package}; import 'types.proto'; message M {{ p.Id id = 1; }}");
    let project = Project::new(&[
        ("x.proto", &user("x")),
        ("y.proto", &user("y")),
        ("types.proto", NUMBER_ID),
    ]);
    project.compile("", "x.proto").unwrap();
    project.compile("", "y.proto").unwrap();
    project.write("types.proto", TEXT_ID);
    let result = project.compile("", "y.proto");
    assert!(matches!(result, Err(Error::Overwrite { .. })), "{result:?}");
}

/// Compiles each proto with its parameters, and returns the result of the last call.
fn compile_all(project: &Project, calls: &[(&str, &str)]) -> Result<(), Error> {
    let ((parameters, name), earlier) = calls.split_last().unwrap();
    for (parameters, name) in earlier {
        project.compile(parameters, name).unwrap();
    }
    project.compile(parameters, name)
}

const USES_ID: &str = "package x; import 'types.proto'; message M { p.Id id = 1; }";

#[test]
fn call_with_other_parameters_does_not_stop_later_merges() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [
        ("client=false", "x.proto"),
        ("", "types.proto"),
        ("", "tag.proto"),
    ];
    compile_all(&project, &calls).unwrap();
    let code = project.code("p.rs");
    assert!(
        code.contains("struct Id") && code.contains("struct Tag"),
        "{code}"
    );
}

#[test]
fn restored_call_gets_back_the_files_that_its_code_needs() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", "package p; message Id { bytes data = 1; }"),
        ("tag.proto", "package p; message Tag {}"),
        ("more.proto", "package x; message More {}"),
    ]);
    for between in ["types.proto", "tag.proto"] {
        let calls = [("", "x.proto"), ("bytes=.", between), ("", "more.proto")];
        compile_all(&project, &calls).unwrap();
        assert!(project.code("x.rs").contains("struct M "));
        assert!(project.code("p.rs").contains("Vec<u8>"), "{between}");
    }
}

#[test]
fn call_is_not_restored_if_one_call_cannot_have_both_inputs() {
    let project = Project::new(&[
        ("a/api.proto", USES_ID),
        ("a/types.proto", "package p; message Id { bytes data = 1; }"),
        ("b/api.proto", "package x; message More {}"),
    ]);
    let (a, set) = (project.path("a/api.proto"), project.path("sets/set"));
    let writer = project.builder("", "sets").descriptor_set_out(&set);
    writer.compile_protos(&[a], &[project.path("a")]).unwrap();
    for reads_set in [false, true] {
        if reads_set {
            let reader = project.builder("", "out").descriptor_set(&set);
            reader.compile_protos(&["api.proto"], &[""; 0]).unwrap();
        } else {
            project.compile("", "a/api.proto").unwrap();
        }
        compile_all(
            &project,
            &[("bytes=.", "a/types.proto"), ("", "b/api.proto")],
        )
        .unwrap();
        let has = |item| project.all_code().contains(item);
        assert_eq!(
            ["::Bytes", "struct M "].map(has),
            [true, false],
            "{reads_set}"
        );
    }
}

#[test]
fn call_is_not_restored_at_the_cost_of_a_service() {
    let service = "package p; message Tag {} service S { rpc Get(Tag) returns (Tag); }";
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("service.proto", service),
        ("more.proto", "package x; message More {}"),
    ]);
    let calls = [
        ("", "x.proto"),
        ("server=true", "service.proto"),
        ("", "more.proto"),
    ];
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["s_gorums", "struct More", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn nothing_is_merged_after_a_service_is_lost() {
    let project = Project::new(&[
        ("a.proto", A),
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        (
            "tag.proto",
            "package p; import 'types.proto'; message Tag {}",
        ),
        ("more.proto", "package x; message More {}"),
    ]);
    let calls = [
        ("bytes=.", "a.proto"),
        ("", "x.proto"),
        ("bytes=.", "tag.proto"),
        ("", "more.proto"),
    ];
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Tag", "struct More", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn rereading_a_descriptor_set_is_a_repetition() {
    let project = Project::new(&[
        ("v1.proto", "package d; service Old {}"),
        ("v2.proto", "package d; service New {}"),
        ("a.proto", A),
        ("b.proto", B),
        ("types.proto", NUMBER_ID),
    ]);
    let set = project.path("set");
    for version in ["v1", "v2"] {
        let writer = project.builder("", version).descriptor_set_out(&set);
        writer
            .compile_protos(&[format!("{version}.proto")], &[project.0.path()])
            .unwrap();
        let reader = project.builder("", "out").descriptor_set(&set);
        reader.compile_protos(&[""; 0], &[""; 0]).unwrap();
    }
    compile_all(&project, &[("", "a.proto"), ("", "b.proto")]).unwrap();
    assert!(project.code("p.rs").contains("a_gorums"));
}

#[test]
fn overwritten_call_is_not_restored_if_it_would_lose_nothing_more() {
    let first = "package x; import 'types.proto'; import 'd.proto'; message M { p.Id id = 1; }";
    let project = Project::new(&[
        ("first.proto", first),
        (
            "second.proto",
            "package x; import 'tag.proto'; message N {}",
        ),
        ("third.proto", "package x; import 'e.proto'; message O {}"),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
        ("d.proto", "package d; message D {}"),
        ("e.proto", "package d; import 'd.proto'; message E {}"),
    ]);
    let calls = [
        ("", "first.proto"),
        ("bytes=.", "second.proto"),
        ("", "third.proto"),
    ];
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Tag", "struct O ", "struct M "].map(has),
        [true, true, false]
    );
}

#[test]
fn overwritten_call_is_not_restored_if_another_one_has_the_lost_item() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("types.proto", NUMBER_ID),
        ("more.proto", "package x; message More {}"),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [
        ("", "x.proto"),
        ("", "types.proto"),
        ("bytes=.", "more.proto"),
        ("", "tag.proto"),
    ];
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["struct Id", "struct Tag", "struct More"].map(has),
        [true; 3]
    );
}

#[test]
fn call_in_between_does_not_hide_a_conflict() {
    let project = Project::new(&[
        ("x.proto", USES_ID),
        ("y.proto", "package y; import 'types.proto'; message M {}"),
        ("types.proto", NUMBER_ID),
        ("ids.proto", TEXT_ID),
    ]);
    let result = compile_all(
        &project,
        &[("", "x.proto"), ("", "y.proto"), ("", "ids.proto")],
    );
    assert!(matches!(result, Err(Error::Overwrite { .. })), "{result:?}");
}

#[test]
fn changed_type_is_accepted_if_no_remaining_code_sends_it() {
    let own = |field: &str, service: &str| {
        format!(
            "import 'types.proto'; message R {{ {field} n = 1; }}
             service {service} {{ rpc Get(R) returns (R); }}"
        )
    };
    let (own_a, own_b) = (own("uint64", "A"), own("string", "B"));
    let unused = "message Old { Detail detail = 1; } message Detail { bool b = 1; }";
    let (with_unused, changed_unused) = (
        format!("{NUMBER_ID} {unused}"),
        format!("{NUMBER_ID} message Detail {{ string s = 2; }}"),
    );
    let with_more = format!("{NUMBER_ID} message More {{}}");
    for (parameters, [a, a_types, b, b_types], keeps_a) in [
        ("", [A, &with_unused, B, &changed_unused], true),
        ("client=false", [A, NUMBER_ID, B, TEXT_ID], false),
        ("", [&own_a, NUMBER_ID, &own_b, NUMBER_ID], false),
        (
            "default_package_filename=a",
            [&own_a, NUMBER_ID, &own_b, &with_more],
            true,
        ),
    ] {
        let project = Project::new(&[
            ("a/a.proto", a),
            ("a/types.proto", a_types),
            ("b/b.proto", b),
            ("b/types.proto", b_types),
        ]);
        compile_all(&project, &[(parameters, "a/a.proto"), ("", "b/b.proto")]).unwrap();
        let has = ["mod a_gorums", "mod b_gorums"].map(|it| project.all_code().contains(it));
        assert_eq!(has, [keeps_a, true], "{parameters}: {a}");
    }
}

#[test]
fn conflict_counts_only_if_the_remaining_code_leads_to_it() {
    const LINK: &str = "package m; import 'types.proto'; message Link { p.Id id = 1; }";
    for (parameters, between, is_accepted) in [
        ("", "a/link.proto", false),
        ("", "b/link.proto", true),
        ("extern_path=.m=::m", "a/link.proto", true),
    ] {
        let project = Project::new(&[
            (
                "a/x.proto",
                "package x; import 'link.proto'; message M { m.Link link = 1; }",
            ),
            ("a/link.proto", LINK),
            ("a/types.proto", NUMBER_ID),
            ("b/link.proto", "package m; message Link {}"),
            ("b/types.proto", TEXT_ID),
        ]);
        let calls = ["a/x.proto", between, "b/types.proto"].map(|it| (parameters, it));
        let result = compile_all(&project, &calls);
        assert_eq!(result.is_ok(), is_accepted, "{parameters} {between}");
    }
}

#[test]
fn calls_are_not_merged_if_only_the_merge_causes_a_conflict() {
    let project = Project::new(&[
        (
            "a/x.proto",
            "package c; import 'types.proto'; message Old {}",
        ),
        ("a/types.proto", NUMBER_ID),
        ("b/y.proto", USES_ID),
        ("b/types.proto", TEXT_ID),
        ("c/z.proto", "package c; message New {}"),
    ]);
    let calls = ["a/x.proto", "b/y.proto", "c/z.proto"].map(|it| ("", it));
    compile_all(&project, &calls).unwrap();
    let has = |item| project.all_code().contains(item);
    assert_eq!(
        ["pub text", "struct New", "struct Old"].map(has),
        [true, true, false]
    );
}

#[test]
fn replaced_service_does_not_stop_a_third_call() {
    const API: &str =
        "package api; import 'types.proto'; service S { rpc Get(p.Id) returns (p.Id); }";
    // Two listed versions of `api.proto` overwrite each other, and two imported ones are merged.
    for (first, second) in [
        ("v1/api.proto", "v2/api.proto"),
        ("v1/a.proto", "v2/b.proto"),
    ] {
        for parameters in ["", "include_file=mod.rs"] {
            let project = Project::new(&[
                ("v1/api.proto", API),
                ("v1/a.proto", "package a; import 'api.proto'; message M {}"),
                ("v1/types.proto", NUMBER_ID),
                ("v2/api.proto", API),
                ("v2/b.proto", "package b; import 'api.proto'; message M {}"),
                ("v2/types.proto", TEXT_ID),
                (
                    "v2/tag.proto",
                    "package p; import 'types.proto'; message Tag {}",
                ),
            ]);
            let calls = [first, second, "v2/tag.proto"].map(|it| (parameters, it));
            compile_all(&project, &calls).unwrap();
            assert!(project.code("p.rs").contains("pub text"));
        }
    }
}

#[test]
fn third_call_does_not_restore_a_message_with_another_field() {
    let proto = |field: &str, name: &str| {
        format!(
            "package x; import 'types.proto'; message R {{ {field} n = 1; }}
             message {name} {{ R r = 1; p.Id id = 2; }}"
        )
    };
    let project = Project::new(&[
        ("a.proto", &proto("uint64", "A")),
        ("b.proto", &proto("string", "B")),
        ("types.proto", NUMBER_ID),
        ("tag.proto", "package p; message Tag {}"),
    ]);
    let calls = [("", "a.proto"), ("", "b.proto"), ("", "tag.proto")];
    compile_all(&project, &calls).unwrap();
    let has = |item| (project.code("x.rs") + &project.code("p.rs")).contains(item);
    assert_eq!(
        ["struct A ", "struct B ", "struct Id", "struct Tag"].map(has),
        [false, true, true, true]
    );
}

#[test]
fn output_that_the_script_has_moved_or_copied_is_not_merged() {
    let service = |name: &str| {
        format!(
            "package p; import 'types.proto'; import 'shared.proto';
             service {name} {{ rpc Get(Id) returns (Id); }}"
        )
    };
    for (is_moved, second) in [(true, "b/other.proto"), (false, "b/api.proto")] {
        let project = Project::new(&[
            ("a/api.proto", &service("A")),
            ("a/types.proto", NUMBER_ID),
            ("a/shared.proto", "package c; message Old {}"),
            (second, &service("B")),
            ("b/types.proto", TEXT_ID),
            ("b/shared.proto", "package c; message Old {} message New {}"),
        ]);
        project.compile("", "a/api.proto").unwrap();
        if is_moved {
            fs::rename(project.path("out/p.rs"), project.path("out/a.rs")).unwrap();
        }
        project.compile("", second).unwrap();
        let has = |item| project.code("p.rs").contains(item);
        assert_eq!(["a_gorums", "b_gorums"].map(has), [false, true]);
    }
}

#[test]
fn alternatives_are_not_merged_so_a_script_can_copy_each() {
    for (second, a_extra, b_extra, reads_sets) in [
        ("b/api.proto", "", "", false),
        ("b/api.proto", "service S {}", "", false),
        (
            "b/other.proto",
            "message Empty {}",
            "message Empty {}",
            false,
        ),
        ("b/other.proto", "", "", true),
    ] {
        let project = Project::new(&[
            (
                "a/api.proto",
                &format!("package p; message A {{}} {a_extra}"),
            ),
            (second, &format!("package p; message B {{}} {b_extra}")),
        ]);
        for proto in ["a/api.proto", second].map(|it| project.path(it)) {
            let (name, includes) = ([proto.file_name().unwrap()], [proto.parent().unwrap()]);
            let mut builder = project.builder("", "out");
            if reads_sets {
                let set = proto.with_extension("set");
                let writer = project.builder("", "sets").descriptor_set_out(&set);
                writer.compile_protos(&name, &includes).unwrap();
                builder = builder.descriptor_set(set);
            }
            builder.compile_protos(&name, &includes).unwrap();
        }
        let has = |item| project.code("p.rs").contains(item);
        assert_eq!(
            ["struct A ", "struct B "].map(has),
            [false, true],
            "{second} {a_extra}"
        );
    }
}

#[test]
fn calls_are_not_merged_if_one_call_cannot_compile_their_protos() {
    let (uses_id, uses_tag) = (
        "import 'types.proto'; message Uses { ids.Id id = 1; }",
        "import 'types.proto'; message Uses { tags.Tag tag = 1; }",
    );
    for (a, b, [a_root, b_root]) in [
        // Two files with one name.
        (uses_id, uses_tag, ["a", "b"]),
        // One file with two names.
        (
            "import 'types.proto';",
            "import 'a/types.proto';",
            ["a", ""],
        ),
        // The remaining calls have one include directory.
        ("message inner {}", "import 'inner.proto';", ["", ""]),
        ("import 'a/types.proto';", "import 'copy.proto';", ["", ""]),
    ] {
        let project = Project::new(&[
            ("a/a.proto", &format!("package a; {a} message A {{}}")),
            ("a/types.proto", "package ids; message Id {}"),
            ("b/b.proto", &format!("package b; {b} message B {{}}")),
            ("b/types.proto", "package tags; message Tag {}"),
            ("inner.proto", "package a.inner; message Inner {}"),
            ("copy.proto", "package ids; message Id {}"),
        ]);
        let compile = |out_dir, proto, root| {
            let builder = project.builder("include_file=mod.rs", out_dir);
            let (protos, includes) = ([project.path(proto)], [project.path(root)]);
            builder.compile_protos(&protos, &includes).unwrap();
            fs::read_to_string(project.path(out_dir).join("mod.rs")).unwrap()
        };
        compile("both", "a/a.proto", a_root);
        assert_eq!(
            compile("both", "b/b.proto", b_root),
            compile("last", "b/b.proto", b_root),
            "{a}"
        );
    }
}

#[test]
fn call_is_not_merged_once_its_files_are_gone() {
    for removed in ["a.proto", "types.proto"] {
        let b = "package p; message Other {}";
        let project = Project::new(&[("a.proto", A), ("types.proto", NUMBER_ID), ("b.proto", b)]);
        project.compile("", "a.proto").unwrap();
        fs::remove_file(project.path(removed)).unwrap();
        project.compile("", "b.proto").unwrap();
        assert!(!project.code("p.rs").contains("a_gorums"), "{removed}");
    }
}

#[test]
fn protos_of_one_name_are_alternatives_whatever_they_declare() {
    const IMPORT: &str = "import public 'types.proto';";
    let (a, b) = ("package a; message M {}", "package b; message M {}");
    for (a_api, b_api) in [(a, b), (IMPORT, IMPORT)] {
        let project = Project::new(&[
            ("a/api.proto", a_api),
            ("a/types.proto", a),
            ("b/api.proto", b_api),
            ("b/types.proto", b),
        ]);
        let calls = ["a/api.proto", "b/api.proto"].map(|it| ("include_file=mod.rs", it));
        compile_all(&project, &calls).unwrap();
        let has = |item| project.code("mod.rs").contains(item);
        assert_eq!(["mod a", "mod b"].map(has), [false, true], "{a_api}");
    }
}

#[test]
fn file_is_overwritten_as_a_whole_if_one_of_its_calls_cannot_be_merged() {
    let project = Project::new(&[
        ("s/s.proto", "package p; message S {}"),
        ("a/api.proto", "package p; message A {}"),
        ("a/same.proto", "package q; import 's.proto';"),
        ("a/s.proto", "package p; message S {}"),
        ("b/api.proto", "package p; message B {}"),
    ]);
    for between in [("", "a/api.proto"), ("bytes=.", "a/same.proto")] {
        compile_all(&project, &[("", "s/s.proto"), between, ("", "b/api.proto")]).unwrap();
        let has = |item| project.code("p.rs").contains(item);
        assert_eq!(
            ["struct S ", "struct B "].map(has),
            [false, true],
            "{between:?}"
        );
    }
}

#[test]
fn merge_keeps_the_scripts_edits_to_an_earlier_file() {
    for parameters in ["", "include_file=mod.rs"] {
        let project = Project::new(&[
            ("x.proto", USES_ID),
            ("types.proto", NUMBER_ID),
            ("tag.proto", "package p; message Tag {}"),
            ("more.proto", "package p; message More {}"),
        ]);
        project.compile(parameters, "x.proto").unwrap();
        let edited = project.code("x.rs") + "impl M {}\n";
        fs::write(project.path("out/x.rs"), &edited).unwrap();
        for name in ["tag.proto", "more.proto"] {
            project.compile(parameters, name).unwrap();
            assert_eq!(project.code("x.rs"), edited);
            assert!(project.code("p.rs").contains("struct Id"));
        }
    }
}

#[test]
fn calls_with_shadowed_imports_give_the_output_of_one() {
    let project = Project::new(&[
        ("a/a.proto", A),
        (
            "a/types.proto",
            "package p; import 'old.proto'; message Id {} message Unused { old.Old old = 1; }",
        ),
        ("a/old.proto", "package old; message Old {}"),
        ("b/b.proto", B),
        ("b/types.proto", NUMBER_ID),
    ]);
    let parameters = "include_file=mod.rs";
    compile_all(
        &project,
        &[(parameters, "a/a.proto"), (parameters, "b/b.proto")],
    )
    .unwrap();
    let includes = ["b", "a"].map(|it| project.path(it));
    let one = project.builder(parameters, "one");
    one.compile_protos(&["a.proto", "b.proto"], &includes)
        .unwrap();
    fs::remove_file(project.path("out/old.rs")).unwrap();
    assert!(files(&project.path("out")) == files(&project.path("one")));
}

#[test]
fn merge_drops_nothing_from_a_package_of_the_earlier_call() {
    for parameters in ["", "include_file=mod.rs,extern_path=.p=crate::common"] {
        let project = Project::new(&[
            ("a/a.proto", "package a; import 'event.proto';"),
            (
                "a/event.proto",
                "package e; import 'types.proto'; message Event { p.Id.Part part = 1; } message Other {}",
            ),
            ("a/types.proto", "package p; message Id { message Part {} }"),
            ("b/b.proto", USES_ID),
            ("b/types.proto", "package p; message Id {}"),
        ]);
        let calls = [(parameters, "a/a.proto"), (parameters, "b/b.proto")];
        compile_all(&project, &calls).unwrap();
        assert!(project.code("e.rs").contains("struct Event"));
    }
}

/// Compiles `x.proto` and edits its code. Then compiles another `Id`, with which `M` is no longer
/// `Copy`.
fn outdate_an_edited_file(parameters: &str) -> Project {
    let id = "package p; message Id { uint64 number = 1; string text = 2; }";
    let project = Project::new(&[
        ("a/x.proto", USES_ID),
        ("a/types.proto", NUMBER_ID),
        ("b/types.proto", id),
    ]);
    project.compile(parameters, "a/x.proto").unwrap();
    fs::write(project.path("out/x.rs"), "// Edited.").unwrap();
    project.compile(parameters, "b/types.proto").unwrap();
    project
}

#[test]
fn outdated_edited_file_is_regenerated_only_if_the_merge_saves_an_item() {
    for (parameters, is_regenerated) in [("", false), ("include_file=mod.rs", true)] {
        let project = outdate_an_edited_file(parameters);
        assert_eq!(project.code("x.rs") != "// Edited.", is_regenerated);
    }
}

#[test]
fn merge_drops_nothing_from_a_file_that_the_later_call_does_not_write() {
    let earlier = "package p; message Id { message Part {} }
        message Event { Id.Part part = 1; } message Other {}";
    let project = Project::new(&[
        ("a/a.proto", USES_ID),
        ("a/types.proto", earlier),
        ("b/b.proto", "package x; import 'types.proto'; message N {}"),
        ("b/types.proto", "package p; message Id {}"),
    ]);
    let calls = ["a/a.proto", "b/b.proto"].map(|it| ("extern_path=.p.Id=crate::Id", it));
    compile_all(&project, &calls).unwrap();
    assert!(project.code("p.rs").contains("struct Event"));
    assert!(project.code("x.rs").contains("struct M "));
}

#[test]
fn recompiling_an_edited_file_replaces_only_its_code() {
    let project = Project::new(&[("a.proto", A), ("b.proto", B), ("types.proto", NUMBER_ID)]);
    project.compile("", "a.proto").unwrap();
    project.compile("", "b.proto").unwrap();
    project.write("a.proto", "package p; message M {}");
    project.compile("", "a.proto").unwrap();
    let has = |item| project.code("p.rs").contains(item);
    assert_eq!(["a_gorums", "b_gorums"].map(has), [false, true]);
}

#[test]
fn descriptor_set_declares_no_type_twice() {
    let project = Project::new(&[
        ("d/types.proto", NUMBER_ID),
        ("a.proto", "import 'd/types.proto';"),
    ]);
    let compile = |out_dir, proto: &str, include: &str| {
        let builder = project.builder("", out_dir).descriptor_set_out("set");
        builder
            .compile_protos(&[proto], &[project.path(include)])
            .unwrap();
        fs::read(project.path(out_dir).join("set")).unwrap()
    };
    compile("both", "types.proto", "d");
    assert_eq!(
        compile("both", "a.proto", ""),
        compile("last", "a.proto", "")
    );
    project.write("colour.proto", "enum Colour { UNKNOWN = 0; }");
    project.write("shape.proto", "enum Shape { UNKNOWN = 0; }");
    compile("enums", "colour.proto", "");
    assert_eq!(
        compile("enums", "shape.proto", ""),
        compile("shape", "shape.proto", "")
    );
    for name in ["first", "second"] {
        let extension = format!(
            "package {name}; import 'google/protobuf/descriptor.proto';
             message M {{ extend google.protobuf.MethodOptions {{ bool flag = 50000; }} }}"
        );
        project.write(&format!("{name}.proto"), &extension);
    }
    compile("extensions", "first.proto", "");
    assert_eq!(
        compile("extensions", "second.proto", ""),
        compile("second", "second.proto", "")
    );
}

#[test]
fn descriptor_set_covers_the_calls_with_one_out_dir() {
    let project = Project::new(&[("a.proto", "message A {}"), ("b.proto", "message B {}")]);
    let compile = |out_dir, set, protos: &[&str]| {
        let builder = project.builder("", out_dir).descriptor_set_out(set);
        builder.compile_protos(protos, &[project.0.path()]).unwrap();
        fs::read(project.path(out_dir).join(set)).unwrap()
    };
    compile("out", "set", &["a.proto"]);
    assert_eq!(
        compile("out", "../out/set", &["b.proto"]),
        compile("both", "set", &["a.proto", "b.proto"])
    );
    assert_eq!(
        compile("other", "../out/set", &["b.proto"]),
        compile("last", "set", &["b.proto"])
    );
}

fn build_script() {
    let later = "package q; message Later { bytes data = 1; }";
    let project = Project::new(&[
        ("a.proto", A),
        ("b.proto", B),
        ("c.proto", later),
        ("types.proto", NUMBER_ID),
    ]);
    project
        .compile("bytes=.q.Later.data,bytes=.p.Mesage", "a.proto")
        .unwrap();
    project.compile("", "b.proto").unwrap();
    project.compile("bytes=.q.Later.data", "c.proto").unwrap();

    outdate_an_edited_file("include_file=mod.rs");

    // A single call's descriptor set gets no warning, whatever it holds.
    let extension = "import 'google/protobuf/descriptor.proto';
        extend google.protobuf.MethodOptions { bool flag = 50000; }";
    let [x, y] = ["x", "y"].map(|it| format!("package {it}; {extension}"));
    let project = Project::new(&[("x.proto", &x), ("y.proto", &y)]);
    let builder = project.builder("", "out").descriptor_set_out("set");
    builder
        .compile_protos(&["x.proto", "y.proto"], &[project.0.path()])
        .unwrap();

    let project = Project::new(&[
        ("a/a.proto", A),
        ("a/types.proto", NUMBER_ID),
        ("b/b.proto", B),
        ("b/types.proto", "package p; message Id {}"),
    ]);
    compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]).unwrap();
}

/// Runs `script` as a build script, in a child process that repeats `test`. Returns its output, or
/// `None` in the child.
fn in_child(test: &str, script: fn(), protoc_include: Option<&Path>) -> Option<String> {
    const CHILD: &str = "GORUMS_TEST_BUILD_SCRIPT";
    if std::env::var_os(CHILD).is_some() {
        // The test harness does not run tests on the main thread.
        let main = thread::Builder::new().name("main".to_owned());
        main.spawn(script).unwrap().join().unwrap();
        return None;
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture"])
        .envs([(CHILD, "1"), ("OUT_DIR", "unused")])
        .envs(protoc_include.map(|it| ("PROTOC_INCLUDE", it)))
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(stdout.contains("1 passed"), "{output:?}");
    Some(stdout)
}

#[test]
fn earlier_call_does_not_silently_shadow_protoc_include() {
    let script = || {
        let without_field = "package p; message Id {}";
        for (a, types, is_accepted) in [
            ("package p; message M {}", NUMBER_ID, true),
            (A, NUMBER_ID, false),
            (A, without_field, true),
        ] {
            let protos = [("a/a.proto", a), ("a/types.proto", types), ("b/b.proto", B)];
            let project = Project::new(&protos);
            let result = compile_all(&project, &[("", "a/a.proto"), ("", "b/b.proto")]);
            assert_eq!(result.is_ok(), is_accepted, "{result:?}");
            assert_eq!(project.code("p.rs").contains("pub text"), a != A);
        }
    };
    let shared = Project::new(&[("types.proto", TEXT_ID)]);
    let test = "earlier_call_does_not_silently_shadow_protoc_include";
    if let Some(stdout) = in_child(test, script, Some(shared.0.path())) {
        assert_eq!(stdout.matches("changes `p.Id`").count(), 1, "{stdout}");
    }
}

#[test]
fn warnings_reach_cargo_and_cover_all_calls() {
    let test = "warnings_reach_cargo_and_cover_all_calls";
    let Some(stdout) = in_child(test, build_script, None) else {
        return;
    };
    let warnings: Vec<_> = stdout.split("cargo:warning=").skip(1).collect();
    assert_eq!(warnings.len(), 4, "{stdout}");
    assert!(
        warnings[0].contains("drops or changes `pub mod a_gorums`"),
        "{stdout}"
    );
    assert!(warnings[1].contains("x.rs was edited"), "{stdout}");
    assert!(warnings[2].contains("changes `p.Id`"), "{stdout}");
    assert!(
        warnings[3].contains("`.p.Mesage` matches no bytes field"),
        "{stdout}"
    );
}
