//! Turns each Rust example in the guide into a test, named after its chapter and line.
//!
//! Doctests would need hidden lines, which Markdown viewers display. Instead, every example gets
//! the same imports and in-memory cluster. HTML comments above an example add any further code:
//!
//! * `<!-- before: CODE -->` and `<!-- after: CODE -->` run before and after it.
//! * `<!-- omitted: CODE -->` replaces its `// ...` line.
//! * `<!-- continues -->` puts the previous example in front of it.
//!
//! An example that uses the cluster also runs with each node down, and with each node hung. It must
//! succeed then too, or at least end if it is marked `<!-- may-fail -->`.
//!
//! As in rustdoc, an example may define `main`, `rust,no_run` is only compiled, and `rust,ignore`
//! is skipped.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

const GUIDE: &str = "../../../gorums-runtime/guide";

/// The names that an example for the reader's first service has in scope.
const REGISTER_SETUP: &str =
    "use crate::tour::{ReadRequest, State}; let register = crate::tour::handle(&manager);";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={GUIDE}");
    gorums_build::compile_protos("../tour/proto/register.proto")?;

    let mut tests = String::new();
    for entry in fs::read_dir(GUIDE)? {
        let entry = entry?;
        if let Some(chapter) = entry.file_name().to_string_lossy().strip_suffix(".md") {
            tests += &chapter_tests(chapter, &fs::read_to_string(entry.path())?);
        }
    }
    assert!(!tests.is_empty(), "{GUIDE} has no examples");
    fs::write(Path::new(&env::var("OUT_DIR")?).join("examples.rs"), tests)?;
    Ok(())
}

/// Returns a module for each example in a chapter.
fn chapter_tests(chapter: &str, markdown: &str) -> String {
    let service = if chapter == "peers" { "log" } else { "storage" };
    let parts: Vec<&str> = markdown.split("```").collect();
    let mut tests = String::new();
    let mut listing = String::new();
    for index in (1..parts.len()).step_by(2) {
        let (language, code) = parts[index].split_once('\n').expect("a code block");
        let attribute = match language.trim() {
            "rust" => "#[test]",
            "rust,no_run" => "",
            _ => continue,
        };
        let [before, omitted, after] =
            ["before", "omitted", "after"].map(|kind| hidden_code(parts[index - 1], kind));
        if !parts[index - 1].contains("<!-- continues -->") {
            listing.clear();
        }
        listing += &code.replace("// ...", &omitted);
        let setup = match listing.contains("register.") {
            true => REGISTER_SETUP,
            false => "",
        };
        let mut code = format!("{setup}{before}\n{listing}{after}");
        let has = |words: &[&str]| words.iter().any(|word| code.contains(word));
        if has(&["storage.", "manager.", "register."])
            && !has(&["bind(", "Servers::", "builder()", "\"storage.", "fn main("])
        {
            let may_fail = parts[index - 1].contains("<!-- may-fail -->");
            code = format!(
                "fn main() -> crate::Result {{
crate::with_each_fault({may_fail}, async |replicas, manager, storage| {{\n{code}\nOk(())\n}})\n}}"
            );
        } else if !has(&["fn main("]) {
            let clock = match has(&["bind(", "connect"]) && !has(&["Servers::"]) {
                true => "",
                false => r#"(flavor = "current_thread", start_paused = true)"#,
            };
            code = format!(
                "#[tokio::main{clock}]\nasync fn main() -> crate::Result {{\n{code}\nOk(())\n}}"
            );
        }
        let line = parts[..index].concat().lines().count() + 1;
        tests += &format!(
            "mod {chapter}_line_{line} {{
use gorums_runtime::guide::example::{service}::*;
{code}
{attribute} fn example() -> crate::Result {{ main() }}
}}\n"
        );
    }
    tests
}

/// Returns the code in the `<!-- KIND: CODE -->` comments of `prose`.
fn hidden_code(prose: &str, kind: &str) -> String {
    let prefix = format!("<!-- {kind}:");
    prose
        .lines()
        .filter_map(|line| line.strip_prefix(&prefix)?.strip_suffix("-->"))
        .collect()
}
