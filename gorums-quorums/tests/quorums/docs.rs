//! Checks that the commands in the documentation produce the output shown there.

use std::error::Error;
use std::process::Command;

type Outcome = Result<(), Box<dyn Error>>;

/// Extracts each command of a page together with its documented output.
fn examples(page: &str) -> Result<Vec<(&str, &str)>, String> {
    let mut examples = Vec::new();
    let mut rest = page;
    while let Some((_, block)) = rest.split_once("```sh\ngorums-quorums ") {
        let (command, after) = block.split_once("\n```\n").ok_or("a block has no end")?;
        let output = after.trim_start().strip_prefix("```text\n");
        let output = output.and_then(|output| output.split_once("```"));
        let (output, after) = output.ok_or_else(|| format!("no output of: {command}"))?;
        examples.push((command, output));
        rest = after;
    }
    Ok(examples)
}

/// Removes trailing whitespace from each line and from the whole text.
fn trimmed(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    lines.join("\n").trim_end().to_string()
}

/// Runs the commands of a page.
fn check(page: &str) -> Outcome {
    let examples = examples(page)?;
    assert!(!examples.is_empty(), "there is no command");
    for (command, output) in examples {
        let run = Command::new(env!("CARGO_BIN_EXE_gorums-quorums"))
            .args(shell_words::split(command)?)
            .output()?;
        let errors = String::from_utf8(run.stderr)?;
        let ended = (run.status.code(), errors.as_str());
        assert_eq!(ended, (Some(0), ""), "gorums-quorums {command}");
        let printed = String::from_utf8(run.stdout)?;
        let (printed, output) = (trimmed(&printed), trimmed(output));
        assert_eq!(printed, output, "gorums-quorums {command}");
    }
    Ok(())
}

#[test]
fn readme_output_is_up_to_date() -> Outcome {
    check(include_str!("../../README.md"))
}
