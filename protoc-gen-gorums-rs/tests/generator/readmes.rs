//! Runs the protoc commands of the READMEs and the manual.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use tempfile::TempDir;

const FRONT_PAGE: &str = include_str!("../../../README.md");
const CODE_GENERATION: &str = include_str!("../../../docs/code-generation.md");
const PLUGIN_README: &str = include_str!("../../README.md");

/// Returns the blocks of code in `language`.
fn blocks<'a>(page: &'a str, language: &str) -> impl Iterator<Item = &'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(move |block| block.strip_prefix(language))
}

/// Creates a project that has the front page's proto.
fn project() -> TempDir {
    let project = tempfile::tempdir().expect("a temporary directory");
    let protos = project.path().join("proto");
    let proto = blocks(FRONT_PAGE, "proto").next().expect("a proto");
    fs::create_dir(&protos).expect("a writable directory");
    fs::write(protos.join("register.proto"), proto).expect("a writable directory");
    project
}

/// Runs the shell commands of `page`, except those of cargo.
fn run_commands(project: &TempDir, page: &str) {
    let protoc = protoc_bin_vendored::protoc_bin_path().expect("a protoc for this machine");
    let plugin = Path::new(env!("CARGO_BIN_EXE_protoc-gen-rust-gorums"));
    let path = format!(
        "{}:{}:{}",
        protoc.parent().expect("a directory").display(),
        plugin.parent().expect("a directory").display(),
        env::var("PATH").expect("a PATH"),
    );

    let page = page.replace("\\\n", "");
    let commands = blocks(&page, "sh").flat_map(str::lines);
    for command in commands.filter(|command| !command.starts_with("cargo ")) {
        let output = Command::new("sh")
            .args(["-c", command])
            .env("PATH", &path)
            .current_dir(project)
            .output()
            .expect("a shell");
        assert!(output.status.success(), "{command}: {output:?}");
        assert!(output.stderr.is_empty(), "{command}: {output:?}");
    }
}

fn assert_contains(project: &TempDir, file: &str, text: &str) {
    let contents = fs::read_to_string(project.path().join(file)).expect(file);
    assert!(contents.contains(text), "{file} lacks {text}");
}

#[test]
fn readmes_generate_a_file() {
    for page in [FRONT_PAGE, PLUGIN_README] {
        let project = project();
        run_commands(&project, page);
        assert_contains(&project, "src/gen/register.rs", "fn read_qf");
    }
}

#[test]
fn manual_generates_a_crate_from_its_template() {
    let mut sections = CODE_GENERATION.split("\n## ");
    let section = sections.find(|section| section.starts_with("A crate of generated code"));
    let section = section.expect("the section");
    let template = blocks(section, "toml").find(|block| block.contains("[package]"));

    let project = project();
    let folder = project.path().join("register-proto");
    fs::create_dir(&folder).expect("a writable directory");
    fs::write(folder.join("Cargo.toml"), template.expect("a template")).expect("a file");

    run_commands(&project, FRONT_PAGE);
    run_commands(&project, section);
    assert_contains(&project, "register-proto/src/register.rs", "fn read_qf");
    assert_contains(
        &project,
        "register-proto/Cargo.toml",
        "gorums-runtime = { path",
    );
}
