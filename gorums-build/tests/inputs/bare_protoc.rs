//! Tests for a protoc on the `PATH` that lacks its include files.

use std::fs;
use std::path::Path;

use gorums_build::{Error, configure};

use crate::{Project, protox, with_path};

/// An import that needs the include files indirectly, and one that needs them directly.
const IMPORTS: [&str; 2] = ["gorums.proto", "google/protobuf/timestamp.proto"];

/// Runs `script` in a child process that repeats `test`, with only such a protoc on the `PATH`.
fn with_bare_protoc(test: &str, script: fn()) {
    // protoc looks for its include files beside its real path, so a link would not do.
    let install = |directory: &Path| {
        let protoc = protoc_bin_vendored::protoc_bin_path().unwrap();
        fs::copy(&protoc, directory.join(protoc.file_name().unwrap())).unwrap();
    };
    with_path(&format!("bare_protoc::{test}"), install, script);
}

#[test]
fn protox_compiles_the_protos_that_need_include_files() {
    with_bare_protoc("protox_compiles_the_protos_that_need_include_files", || {
        for import in IMPORTS {
            let body = format!("import '{import}'; message M {{}}");
            let project = Project::new().proto("a.proto", body);
            let expected = project.compile(protox(), "a.proto").unwrap();
            assert_eq!(project.compile(configure(), "a.proto").unwrap(), expected);
        }

        let project = Project::new().proto("a.proto", "message M {}");
        let builder = configure().out_dir(project.0.path());
        let protos = ["a.proto", "google/protobuf/empty.proto"];
        builder
            .compile_protos(&protos, &[project.0.path()])
            .unwrap();
    });
}

#[test]
fn protoc_still_compiles_the_other_protos() {
    with_bare_protoc("protoc_still_compiles_the_other_protos", || {
        let project = Project::new().raw("a.proto", b"edition = '2023'; package p; message M {}");
        project.compile(configure(), "a.proto").unwrap();

        let project = Project::new().proto("a.proto", "import 'missing.proto';");
        let error = project.compile(configure(), "a.proto").unwrap_err();
        assert!(
            matches!(&error, Error::Compile { compiler, .. } if compiler == "protoc"),
            "{error}"
        );
    });
}

#[test]
fn errors_name_the_real_cause() {
    with_bare_protoc("errors_name_the_real_cause", || {
        let body = "import 'gorums.proto'; message M { optional Unknown field = 1; }";
        let project = Project::new().proto("a.proto", body);
        project.assert_error(configure(), "'Unknown' is not defined");

        for import in IMPORTS {
            let source = format!("edition = '2023'; import '{import}';");
            let project = Project::new().raw("a.proto", source.as_bytes());
            project.assert_error(configure(), "libprotobuf-dev");
        }
    });
}
