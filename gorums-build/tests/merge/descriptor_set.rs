//! Calls that write one descriptor set.

use std::fs;

use crate::project::{NUMBER_ID, Project};

#[test]
fn descriptor_set_declares_no_type_twice() {
    let project = Project::new(&[
        ("d/types.proto", NUMBER_ID),
        ("a.proto", "import 'd/types.proto';"),
    ]);
    let compile = |out_dir, proto: &str, include: &str| {
        let builder = project
            .builder("include_file=mod.rs", out_dir)
            .descriptor_set_out("set");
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
fn descriptor_set_covers_only_the_merged_calls_that_write_it() {
    let project = Project::new(&[
        ("a.proto", "package p; message A {}"),
        ("b.proto", "package p; message B {}"),
        ("c.proto", "package p; message C {}"),
        ("q.proto", "package q; message Q {}"),
    ]);
    let compile = |out_dir: &str, set, protos: &[&str]| {
        let builder = project.builder("", out_dir).descriptor_set_out(set);
        builder.compile_protos(protos, &[project.0.path()]).unwrap();
        fs::read(project.path(out_dir).join(set)).unwrap()
    };
    for (out_dir, set, proto, expected) in [
        ("out", "set", "a.proto", &["a.proto"][..]),
        ("out", "set", "q.proto", &["q.proto"]),
        ("out", "other", "c.proto", &["c.proto"]),
        ("out", "../out/set", "b.proto", &["a.proto", "b.proto"]),
        ("apart", "../out/set", "c.proto", &["c.proto"]),
    ] {
        let one_call = compile(&format!("{out_dir}-{proto}"), "set", expected);
        assert!(compile(out_dir, set, &[proto]) == one_call, "{proto}");
    }
}

#[test]
fn scratch_descriptor_set_does_not_undo_earlier_parameters() {
    let project = Project::new(&[
        ("a.proto", "package a; message A { bytes x = 1; }"),
        ("b.proto", "package b; message B {}"),
    ]);
    for (proto, parameters) in [("a.proto", "bytes=."), ("b.proto", "")] {
        let writer = project
            .builder("include_file=mod.rs", "tmp")
            .descriptor_set_out("set");
        writer
            .compile_protos(&[proto], &[project.0.path()])
            .unwrap();
        let copy = project.path(&format!("{proto}.set"));
        fs::copy(project.path("tmp/set"), &copy).unwrap();
        let reader = project.builder(parameters, "out").descriptor_set(copy);
        reader.compile_protos(&[""; 0], &[""; 0]).unwrap();
    }
    assert!(project.code("a.rs").contains("::Bytes"));
    assert!(project.code("b.rs").contains("struct B"));
}
