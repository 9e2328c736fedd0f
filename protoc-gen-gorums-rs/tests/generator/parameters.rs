//! Tests for the generator's parameters.

use std::collections::BTreeMap;

use crate::support::{generate, generate_with_warnings, golden};

fn register(parameter: &str) -> BTreeMap<String, String> {
    generate(&golden(), &["register.proto"], parameter).expect("a good proto")
}

#[test]
fn messages_false_writes_a_separate_file() {
    let files = register("messages=false");
    let code = &files["register.gorums.rs"];
    assert_eq!(files.len(), 1);
    assert!(!code.contains("pub struct State"));
    assert!(code.contains("= super::State;"));
    assert!(code.contains("pub mod register_client"));
    assert!(code.contains("pub mod register_gorums"));
}

#[test]
fn each_part_of_the_output_can_be_toggled() {
    let parts = [
        ("client", "pub mod register_client", true),
        ("server", "pub mod register_server", false),
        ("replica", "pub trait RegisterReplica", true),
        ("calls_trait", "pub trait RegisterCalls", false),
    ];
    for (parameter, _, _) in parts {
        for on in [false, true] {
            let files = register(&format!("{parameter}={on}"));
            let code = &files["register.rs"];
            assert!(code.contains("pub mod register_gorums"));
            for (name, part, by_default) in parts {
                let expected = if name == parameter { on } else { by_default };
                assert_eq!(code.contains(part), expected, "{parameter}={on}: {part}");
            }
        }
    }
}

#[test]
fn extern_client_uses_a_client_without_generating_it() {
    for (parameter, generated, used) in [
        ("client=true", true, true),
        ("client=false", false, false),
        ("extern_client", false, true),
        ("extern_client,client=false", false, true),
    ] {
        let code = &register(parameter)["register.rs"];
        let has = |text: &str| code.contains(text);
        assert_eq!(has("pub mod register_client"), generated, "{parameter}");
        let function = "super::register_client::RegisterClient::new(";
        assert_eq!(has(function), used, "{parameter}");
        assert!(has("pub trait RegisterReplica"), "{parameter}");
    }
}

#[test]
fn files_may_be_in_the_directories_of_their_packages() {
    let protos = ["imports.proto", "imports_types.proto"];
    let parameter = "flat_output_dir=false,include_file=modules/mod.rs";
    let files = generate(&golden(), &protos, parameter).expect("good protos");
    let names: Vec<_> = files.keys().map(String::as_str).collect();
    let expected = [
        "imports/imports.rs",
        "imports/types/imports.types.rs",
        "modules/mod.rs",
    ];
    assert_eq!(names, expected);
    let tree = &files["modules/mod.rs"];
    let path = "../imports/types/imports.types.rs";
    assert!(tree.contains(&format!("include!({path:?});")), "{tree}");
}

#[test]
fn insert_include_requires_prost_in_the_same_run() {
    let parameter = "messages=false,flat_output_dir=false,insert_include";
    let error = generate(&golden(), &["register.proto"], parameter).expect_err("no file of prost");
    assert!(
        error.contains("register/register.rs: Tried to insert"),
        "{error}"
    );
}

#[test]
fn a_type_attribute_may_have_a_comma() {
    let files = register(r"type_attribute=.register.State=#[derive(PartialOrd\, Ord)]");
    assert!(files["register.rs"].contains("#[derive(PartialOrd, Ord)]"));
}

#[test]
fn tonic_attribute_paths_match_by_prefix_and_suffix() {
    for (parameter, paths, module) in [
        ("client_attribute", [".register.Register", "Register"], ""),
        ("server_attribute", [".register", "register.Register"], ""),
        (
            "client_mod_attribute",
            [".register", "register"],
            "pub mod register_client",
        ),
        (
            "server_mod_attribute",
            [".register", "register"],
            "pub mod register_server",
        ),
    ] {
        for path in paths {
            let files = register(&format!("server=true,{parameter}={path}=#[cfg(all())]"));
            let code = &files["register.rs"];
            let expected = format!("#[cfg(all())]\n{module}");
            assert!(code.contains(&expected), "{parameter} {path}");
        }
        let unmatched = format!("server=true,{parameter}=.other=#[cfg(all())]");
        let (other, _) = generate_with_warnings(&golden(), &["register.proto"], &unmatched)
            .expect("a good proto");
        assert!(!other["register.rs"].contains("cfg(all())"), "{parameter}");
    }
}

#[test]
fn client_function_has_only_the_conditions_of_its_own_client() {
    for (parameter, is_conditional) in [
        ("client_mod_attribute=register=#[cfg(a)]", true),
        ("client_attribute=Register=#[cfg(a)]", true),
        ("extern_client,client_mod_attribute=.=#[cfg(a)]", false),
        ("client_mod_attribute=.imports=#[cfg(a)]", false),
        ("client_attribute=.imports=#[cfg(a)]", false),
        ("client_mod_attribute=.=#[doc(cfg(a))]", false),
    ] {
        let files = generate(&golden(), &["register.proto", "imports.proto"], parameter);
        let code = &files.expect("good protos")["register.rs"];
        let (before, _) = code.split_once("pub fn client(").expect("the function");
        assert_eq!(before.contains("cfg"), is_conditional, "{parameter}");
    }
}

#[test]
fn prost_path_applies_to_messages() {
    let usual = &register("")["register.rs"];
    assert!(usual.contains("::gorums_runtime::prost::Message"));
    assert!(usual.contains(r#"#[prost(prost_path = "::gorums_runtime::prost")]"#));
    assert!(!usual.contains(" ::prost::"));

    let elsewhere = &register("prost_path=crate::vendor::prost")["register.rs"];
    assert!(elsewhere.contains(r#"#[prost(prost_path = "crate::vendor::prost")]"#));
    assert!(elsewhere.contains("crate::vendor::prost::alloc::string::String"));

    let own = &register("prost_path=::prost")["register.rs"];
    assert!(own.contains("::prost::Message") && !own.contains("prost_path"));

    for wrong in ["prost_path=prost", "prost_path=", "prost_path"] {
        let error = generate(&golden(), &["register.proto"], wrong).expect_err("no path");
        let expected = "expected a Rust path that starts with `::` or `crate`";
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn types_of_an_extern_path_are_referred_to_and_not_generated() {
    let protos = ["imports.proto"];
    let files = generate(
        &golden(),
        &protos,
        "extern_path=.imports.types=::types_crate",
    );
    let files = files.expect("good protos");
    assert_eq!(files.keys().collect::<Vec<_>>(), ["imports.rs"]);
    let code = &files["imports.rs"];
    assert!(code.contains("::types_crate::Value"));
    assert!(
        code.contains("Option<::types_crate::Summary>"),
        "custom_return_type, too"
    );
}

#[test]
fn an_include_file_has_the_modules_of_all_packages() {
    let protos = ["imports.proto", "imports_types.proto"];
    let files = generate(&golden(), &protos, "include_file=mod.rs").expect("good protos");
    let tree = &files["mod.rs"];
    let module = tree.find("pub mod imports").expect("the outer module");
    let inner = tree.find("pub mod types").expect("the inner module");
    assert!(module < inner);
    assert!(tree.contains(r#"include!("imports.types.rs")"#));
    let first_line = tree.lines().next();
    let warns = first_line.is_some_and(|line| line.contains("only the packages of the latest run"));
    assert!(warns, "{tree}");
}

#[test]
fn include_file_requires_all_imported_packages() {
    let error = generate(&golden(), &["imports.proto"], "include_file=mod.rs").expect_err("half");
    assert!(
        error.contains("imports.proto:9: package `imports.types` is imported but not generated"),
        "{error}"
    );
    for remedy_for_buf in ["`strategy: all`", "`include_imports: true`"] {
        assert!(error.contains(remedy_for_buf), "{error}");
    }

    let elsewhere = "include_file=mod.rs,extern_path=.imports.types=::types_crate";
    generate(&golden(), &["imports.proto"], elsewhere).expect("the package is elsewhere");
    generate(&golden(), &["kitchen_sink.proto"], "include_file=mod.rs").expect("prost-types");
}

#[test]
fn only_imported_well_known_types_are_generated() {
    let parameter = "compile_well_known_types=true,include_file=mod.rs";
    let files = generate(&golden(), &["kitchen_sink.proto"], parameter).expect("a good proto");
    assert_eq!(
        files.keys().collect::<Vec<_>>(),
        ["google.protobuf.rs", "kitchen_sink.rs", "mod.rs"]
    );
    let types = &files["google.protobuf.rs"];
    assert!(types.contains("pub struct Timestamp"), "{types}");
    assert!(!types.contains("pub struct FileDescriptorProto"), "{types}");
    assert!(files["kitchen_sink.rs"].contains("super::google::protobuf::Timestamp"));
}

#[test]
fn services_may_have_their_messages_in_another_crate() {
    let files = register("extern_path=.register=::messages");
    let code = &files["register.rs"];
    assert!(!code.contains("pub struct State"));
    assert!(code.contains("Option<::messages::AgreedState>"));
    assert!(code.contains("pub trait RegisterReplica"));
}

fn warnings(parameters: &str) -> String {
    generate_with_warnings(&golden(), &["derives.proto"], parameters)
        .expect("a good proto")
        .1
}

#[test]
fn every_path_parameter_warns_if_it_matches_nothing() {
    let help = protoc_gen_gorums_rs::Parameters::help();
    let usages = help
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    let usages: Vec<_> = usages.filter(|usage| usage.contains("=PATH")).collect();
    assert!(usages.len() > 10, "{help}");
    let parameters = usages
        .join(",")
        .replace("PATH", ".derives.Mesage")
        .replace("ATTR", "#[a]")
        .replace("RUST", "::a")
        .replace("TRAITS", "none");
    let warnings = warnings(&parameters);
    for usage in usages {
        let (name, _) = usage.split_once('=').expect("a value");
        let expected = format!("warning: parameter `{name}`: `.derives.Mesage` matches no ");
        assert!(warnings.contains(&expected), "{name}: {warnings}");
    }
}

#[test]
fn path_warns_exactly_if_it_has_no_effect() {
    let run = |parameter: &str| {
        generate_with_warnings(&golden(), &["derives.proto"], parameter).expect(parameter)
    };
    let (plain, _) = run("");
    for parameter in [
        "bytes=PATH",
        "boxed=PATH",
        "hash_map=PATH",
        "enum_attribute=PATH=#[a]",
        "field_attribute=PATH=#[a]",
    ] {
        for path in [
            "derives",
            ".derives.Small",
            "Choice.small",
            "Choice.kind",
            "kind.small",
            "Blobs.by_name",
            "Blobs.value",
        ] {
            let parameter = parameter.replace("PATH", path);
            let (files, warnings) = run(&parameter);
            assert_eq!(
                files == plain,
                !warnings.is_empty(),
                "{parameter}: {warnings}"
            );
        }
    }
    let warning = warnings("boxed=.derives.Choice.small");
    assert!(
        warning.contains("did you mean `.derives.Choice.kind.small`?"),
        "{warning}"
    );
}

#[test]
fn invalid_extern_types_are_rejected() {
    for (parameter, expected) in [
        (
            "extern_path=.derives=()",
            "can only replace a single message",
        ),
        (
            "extern_path=.derives.Role=i32",
            "can only replace a single message",
        ),
        ("extern_traits=.derives=Ord", "`none`, `Copy`, `Eq+Hash`"),
    ] {
        let error = generate(&golden(), &["derives.proto"], parameter).expect_err(parameter);
        assert!(error.contains(expected), "{error}");
    }
}
