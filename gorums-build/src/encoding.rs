//! Detects file encodings that both compilers misread, or reject without naming the cause.

use crate::error::Error;
use crate::lexer::{Token, tokens};
use crate::proto_file::ProtoFile;

pub(crate) fn check(files: &[ProtoFile]) -> Result<(), Error> {
    for file in files {
        if let Some(problem) = diagnose(&file.source) {
            return Err(Error::input(&file.path, problem));
        }
    }
    Ok(())
}

fn diagnose(source: &[u8]) -> Option<&'static str> {
    // A byte-order mark, or a zero byte from a wide encoding of the first character.
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, ..] | [_, 0, ..] = source {
        return Some("the file is encoded as UTF-16 or UTF-32; save it as UTF-8");
    }

    let has_line_feeds = source.trim_ascii_end().contains(&b'\n');
    if !has_line_feeds && tokens(source).any(hides_code) {
        return Some(
            "the file has CR-only line endings, so its first `//` comment hides the rest of it; \
             save it with LF or CRLF line endings",
        );
    }

    None
}

/// Returns whether `token` is a line comment that continues past a CR into code.
fn hides_code(token: Token<'_>) -> bool {
    let mut lines = token.text.split(|byte| *byte == b'\r');
    token.text.starts_with(b"//")
        && lines.any(|line| tokens(line).any(|token| token.is_significant()))
}
