//! Golden tests for generated code. `UPDATE_EXPECT=1 cargo test -p protoc-gen-gorums-rs` updates
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use expect_test::expect_file;

use crate::support::{generate, golden, names};

/// Reads the `// Parameters:` line of a golden proto.
fn parameters(proto: &Path) -> String {
    let text = fs::read_to_string(proto).expect("a golden proto");
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("// Parameters: "));
    line.unwrap_or_default().to_owned()
}

/// Generates `protos` and compares each (output file, golden file) pair in `outputs`.
fn pin(protos: &[&str], outputs: &[(&str, &str)]) {
    let parameter = parameters(&golden().join(protos[0]));
    let files = generate(&golden(), protos, &parameter).expect("good protos");
    let names: Vec<&str> = files.keys().map(String::as_str).collect();
    let expected: Vec<&str> = outputs.iter().map(|(file, _)| *file).collect();
    assert_eq!(names, expected);
    for (file, golden_file) in outputs {
        expect_file![golden().join(golden_file)].assert_eq(&files[*file]);
    }
    let again = generate(&golden(), protos, &parameter).expect("good protos");
    assert!(files == again, "two runs give the same bytes");
}

#[test]
fn output_matches_the_golden_files() {
    let mut protos = names(&golden(), "proto");
    // These have tests of their own.
    protos.retain(|name| !["imports", "imports_types", "no_package"].contains(&name.as_str()));
    for name in protos {
        let code = format!("{name}.rs");
        pin(&[&format!("{name}.proto")], &[(&code, &code)]);
    }
}

#[test]
fn packages_that_import_each_other() {
    pin(
        &["imports.proto", "imports_types.proto"],
        &[
            ("imports.rs", "imports.rs"),
            ("imports.types.rs", "imports.types.rs"),
        ],
    );
}

/// The runtime's doctests need a copy of the code inside their own package.
#[test]
fn service_of_doctests() {
    let protos = golden().join("../tests/manual/tour/proto");
    let parameter = parameters(&protos.join("register.proto"));
    let files = generate(&protos, &["register.proto"], &parameter).expect("a good proto");

    let copy = golden().join("../gorums-runtime/doctests/first_service.rs");
    expect_file![copy].assert_eq(&files["register.rs"]);
}

#[test]
fn services_of_the_guide() {
    let folder = golden().join("../gorums-runtime/guide/example");
    for name in ["log", "paxos", "storage", "zyzzyva"] {
        let proto = format!("{name}.proto");
        let parameter = parameters(&folder.join(&proto));
        let files = generate(&folder, &[&proto], &parameter).expect("a good proto");
        for (file, code) in files {
            expect_file![folder.join("generated").join(file)].assert_eq(&code);
        }
    }
}

#[test]
fn messages_of_another_crate() {
    let parameter = parameters(&golden().join("imports.proto"))
        + ",extern_path=.imports.types=::shared_messages";
    let files = generate(&golden(), &["imports.proto"], &parameter).expect("a good proto");
    assert_eq!(files.keys().collect::<Vec<_>>(), ["imports.rs"]);
    expect_file![golden().join("shared_messages.rs")].assert_eq(&files["imports.rs"]);
}

#[test]
fn messages_with_a_direct_prost_dependency() {
    let files = generate(&golden(), &["imports_types.proto"], "prost_path=::prost");
    let code = &files.expect("a good proto")["imports.types.rs"];
    assert!(!code.contains("gorums_runtime"), "{code}");
    expect_file![golden().join("shared_types.rs")].assert_eq(code);
}

#[test]
fn migrating_from_proto2_to_an_edition_changes_no_code() {
    let [original, migrated] = [golden().join("before_migration"), golden()].map(|directory| {
        generate(&directory, &["edition_migrated.proto"], "").expect("a good proto")
    });
    assert_eq!(original, migrated);
}

#[test]
fn no_package() {
    pin(&["no_package.proto"], &[("_.rs", "no_package.rs")]);
}

#[test]
fn the_order_of_the_files_does_not_matter() {
    let there = generate(&golden(), &["imports.proto", "imports_types.proto"], "");
    let back = generate(&golden(), &["imports_types.proto", "imports.proto"], "");
    assert!(there.expect("good protos") == back.expect("good protos"));
}

/// A method's options and streaming directions, such as `qc per_node_arg` or `multicast <request`.
type Combination = BTreeSet<String>;

/// Returns each method's combination, keyed by method name.
fn combinations(proto: &str) -> BTreeMap<String, Combination> {
    let methods = proto.split("rpc ").skip(1);
    let read = |method: &str| {
        let (name, rest) = method.split_once('(').expect("a name");
        let (types, body) = rest.split_once("returns").expect("a reply");
        let mut parts = Combination::new();
        if types.starts_with("stream ") {
            parts.insert("<request".to_owned());
        }
        if body.trim_start().starts_with("(stream ") {
            parts.insert(">reply".to_owned());
        }
        let end = body.find("rpc ").unwrap_or(body.len());
        for option in body[..end].split("option (gorums.").skip(1) {
            parts.insert(option.split(')').next().expect("a name").to_owned());
        }
        (name.to_owned(), parts)
    };
    methods.map(read).collect()
}

/// Returns each option in `gorums.proto`, and whether it is a bool.
fn options() -> Vec<(&'static str, bool)> {
    let declared = protoc_gen_gorums_rs::GORUMS_PROTO.lines();
    let declared = declared.filter_map(|line| {
        let (text, is_bool) = match line.strip_prefix("  bool ") {
            Some(text) => (text, true),
            None => (line.strip_prefix("  string ")?, false),
        };
        Some((text.split_whitespace().next()?, is_bool))
    });
    declared.collect()
}

/// Finds all combinations of call type, modifiers and streaming that the generator accepts.
/// `ordered`, `concurrent` and `lane` do not interact with other options, so they are checked
/// separately.
#[test]
fn golden_protos_cover_every_valid_option_combination() {
    const TOGETHER: [&str; 3] = ["ordered", "concurrent", "lane"];
    // gorums-build tests that these generate the same code as the options that they stand for.
    const ALIASES: [&str; 3] = ["remotecall", "scatter", "correctable_stream"];
    // It only adds an argument, which `progress.proto` pins for each call type.
    const PROGRESS: &str = "qf_with_progress";
    let mut options = options();
    options.retain(|(name, _)| *name != PROGRESS);
    assert!(options.len() > 10, "{options:?}");
    let others: Vec<_> = options
        .iter()
        .filter(|(name, _)| !TOGETHER.contains(name) && !ALIASES.contains(name))
        .collect();
    let mut candidates = Vec::new();
    for set in 0..1_u32 << others.len() {
        // No method has more than two call types and three qualifiers.
        if set.count_ones() > 5 {
            continue;
        }
        let chosen: Vec<_> = (0..others.len())
            .filter(|at| set & 1 << at > 0)
            .map(|at| *others[at])
            .collect();
        for streams in 0..4 {
            candidates.push((chosen.clone(), streams & 1 > 0, streams & 2 > 0));
        }
    }
    let mut proto =
        "syntax = \"proto3\";\npackage all;\nimport \"gorums.proto\";\nmessage M {}\nservice S {\n"
            .to_owned();
    for (number, (chosen, requests, replies)) in candidates.iter().enumerate() {
        let stream = |is: bool| if is { "stream " } else { "" };
        proto += &format!(
            "rpc Method{number}({}M) returns ({}M) {{\n",
            stream(*requests),
            stream(*replies)
        );
        for (option, is_bool) in chosen {
            let value = if *is_bool { "true" } else { "\"M\"" };
            proto += &format!("  option (gorums.{option}) = {value};\n");
        }
        proto += "}\n";
    }
    proto += "}\n";
    let directory = tempfile::tempdir().expect("a temporary directory");
    fs::write(directory.path().join("all.proto"), &proto).expect("a writable directory");
    let problems =
        generate(directory.path(), &["all.proto"], "").expect_err("most are not allowed");
    let refused: BTreeSet<&str> = problems
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| word.starts_with("Method"))
        .collect();
    let allowed = combinations(&proto)
        .into_iter()
        .filter(|(name, _)| !refused.contains(name.as_str()));
    let allowed: BTreeSet<Combination> = allowed.map(|(_, combination)| combination).collect();
    assert!(
        (50..200).contains(&allowed.len()),
        "{} are allowed",
        allowed.len()
    );

    let mut golden_combinations = BTreeSet::new();
    for name in names(&golden(), "proto") {
        let text = fs::read_to_string(golden().join(format!("{name}.proto"))).expect("a proto");
        golden_combinations.extend(combinations(&text).into_values());
    }
    let missing: Vec<_> = allowed.difference(&golden_combinations).collect();
    assert!(missing.is_empty(), "{missing:#?}");
    for option in TOGETHER {
        let has = |combination: &Combination| combination.contains(option);
        assert!(
            golden_combinations.iter().filter(|set| has(set)).count() > 10,
            "{option}"
        );
    }
}

#[test]
fn control_and_bidi_characters_are_removed_from_comments() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let comment = "// One\rtwo\u{b}three \u{1} \u{202e}four\u{2069} five \u{7f}.";
    let proto = format!(
        "syntax = \"proto3\";\npackage odd;\n{comment}\nmessage M {{\n  {comment}\n  int32 x = 1;\n}}\n\
         {comment}\nservice S {{\n  {comment}\n  rpc Get(M) returns (M);\n}}\n"
    );
    fs::write(directory.path().join("odd.proto"), proto).expect("a writable directory");
    let files = generate(directory.path(), &["odd.proto"], "").expect("a good proto");
    let code = &files["odd.rs"];
    syn::parse_file(code).expect("Rust code");
    assert!(
        code.contains("/// One two three   four five  .\n"),
        "{code}"
    );
    let is_odd = |c: char| (c.is_control() && c != '\n') || "\u{202e}\u{2069}".contains(c);
    assert!(!code.contains(is_odd), "{code}");
}
