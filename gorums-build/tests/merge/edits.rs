//! Scripts that edit, move or delete files between two calls.

use std::fs;

use crate::project::{A, B, NUMBER_ID, Project, TEXT_ID, USES_ID, compile_all};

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

/// Compiles `x.proto` and edits its code. Then compiles another `Id`, with which `M` is no longer
/// `Copy`.
pub(crate) fn outdate_an_edited_file(parameters: &str) -> Project {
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
    compile_all(&project, &[("", "a.proto"), ("", "b.proto")]);
    assert!(project.code("p.rs").contains("a_gorums"));
}
