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

#[test]
fn descriptor_set_starts_afresh_once_it_is_read() {
    let project = Project::new(&[
        ("a.proto", "package a; message A { bytes x = 1; }"),
        ("b.proto", "package b; message B {}"),
    ]);
    for (proto, parameters) in [("a.proto", "bytes=."), ("b.proto", "")] {
        let writer = project.builder("", "tmp").descriptor_set_out("set");
        writer
            .compile_protos(&[proto], &[project.0.path()])
            .unwrap();
        let reader = project.builder(parameters, "out");
        let reader = reader.descriptor_set(project.path("tmp/../tmp/set"));
        reader.compile_protos(&[""; 0], &[""; 0]).unwrap();
    }
    assert!(project.code("a.rs").contains("::Bytes"));
    assert!(project.code("b.rs").contains("struct B"));
}
