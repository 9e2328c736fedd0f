//! Calls that write one descriptor set.

use std::fs;

use gorums_build::Builder;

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
            .merge_descriptor_sets(true)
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
fn descriptor_set_covers_earlier_calls_only_on_request() {
    let project = Project::new(&[("a.proto", "message A {}"), ("b.proto", "message B {}")]);
    let compile = |builder: Builder, set: &str, protos: &[&str]| {
        let builder = builder.descriptor_set_out(project.path(set));
        builder.compile_protos(protos, &[project.0.path()]).unwrap();
        fs::read(project.path(set)).unwrap()
    };
    let last = compile(project.builder("", "last"), "last/set", &["b.proto"]);
    let both = compile(
        project.builder("", "both"),
        "both/set",
        &["a.proto", "b.proto"],
    );

    let builder = project.builder("", "out");
    compile(builder.clone(), "out/set", &["a.proto"]);
    assert_eq!(compile(builder.clone(), "out/set", &["b.proto"]), last);
    assert!(project.code("_.rs").contains("struct A"));
    let merging = builder.merge_descriptor_sets(true);
    assert_eq!(compile(merging, "out/../out/set", &["b.proto"]), both);
}
