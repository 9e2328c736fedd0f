//! Detects file encodings that both compilers misread, or reject without naming the cause.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::lexer::{Kind, Token, tokens};
use crate::source::{below, located};

/// Checks `protos` and their transitive imports. Unreadable files are left to the compiler.
pub(crate) fn check(protos: &[&Path], includes: &[&Path]) -> Result<(), Error> {
    let mut pending: Vec<PathBuf> = protos
        .iter()
        .map(|proto| located(proto, includes))
        .collect();
    let mut seen = HashSet::new();
    while let Some(path) = pending.pop() {
        if seen.insert(path.clone())
            && let Ok(source) = fs::read(&path)
        {
            if let Some(problem) = diagnose(&source) {
                return Err(Error::input(&path, problem));
            }
            pending.extend(imports(&source).filter_map(|name| below(includes, name.as_ref())));
        }
    }
    Ok(())
}

fn diagnose(source: &[u8]) -> Option<&'static str> {
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, ..] | [_, 0, ..] = source {
        return Some("the file is encoded as UTF-16 or UTF-32; save it as UTF-8");
    }
    let has_line_feeds = source.trim_ascii_end().contains(&b'\n');
    (!has_line_feeds && tokens(source).any(hides_code)).then_some(
        "the file has CR-only line endings, so its first `//` comment hides the rest of it; save it with LF or CRLF \
         line endings",
    )
}

/// Returns whether `token` is a line comment that continues past a CR into code.
fn hides_code(token: Token<'_>) -> bool {
    let mut lines = token.text.split(|byte| *byte == b'\r');
    token.text.starts_with(b"//")
        && lines.any(|line| tokens(line).any(|token| token.is_significant()))
}

fn imports(source: &[u8]) -> impl Iterator<Item = &str> {
    let mut previous: &[u8] = b"";
    tokens(source)
        .filter(Token::is_significant)
        .filter_map(move |token| {
            let is_import = token.kind == Kind::String
                && matches!(previous, b"import" | b"public" | b"weak" | b"option");
            previous = token.text;
            let literal = str::from_utf8(token.text).ok().filter(|_| is_import)?;
            Some(literal.trim_matches(['"', '\'']))
        })
}
