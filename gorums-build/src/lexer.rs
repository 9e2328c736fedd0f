//! A minimal lexer for .proto files in any ASCII-compatible encoding. It never fails: syntax errors
//! are left to the compiler.

use std::iter;

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Space,
    Comment,
    String,
    /// A word, or one byte of punctuation.
    Code,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'a> {
    pub(crate) kind: Kind,
    pub(crate) text: &'a [u8],
    /// The 1-based line on which the token starts.
    #[cfg_attr(not(feature = "protox"), expect(dead_code))]
    pub(crate) line: usize,
}

impl Token<'_> {
    pub(crate) fn is_significant(&self) -> bool {
        matches!(self.kind, Kind::String | Kind::Code)
    }
}

/// Splits `source` into tokens that cover all of it, except for a byte-order mark.
pub(crate) fn tokens(source: &[u8]) -> impl Iterator<Item = Token<'_>> {
    let mut rest = source.strip_prefix(UTF8_BOM).unwrap_or(source);
    let mut line = 1;
    iter::from_fn(move || {
        let (kind, len) = first_token(rest)?;
        let (text, after) = rest.split_at(len);
        let token = Token { kind, text, line };

        rest = after;
        line += text.iter().filter(|byte| **byte == b'\n').count();
        Some(token)
    })
}

/// Returns the kind and length of the token at the start of `text`, or `None` if `text` is empty.
fn first_token(text: &[u8]) -> Option<(Kind, usize)> {
    let (kind, end) = match text {
        [] => return None,
        // Option values in text format also allow `#` comments.
        [b'/', b'/', ..] | [b'#', ..] => {
            (Kind::Comment, text.iter().position(|byte| *byte == b'\n'))
        }
        [b'/', b'*', body @ ..] => {
            let body_len = body.windows(2).position(|pair| pair == b"*/");
            (Kind::Comment, body_len.map(|len| len + "/**/".len()))
        }
        [b'"' | b'\'', ..] => (Kind::String, string_len(text)),
        [byte, ..] if byte.is_ascii_whitespace() => (Kind::Space, Some(1)),
        [byte, ..] if is_word(*byte) => (Kind::Code, text.iter().position(|byte| !is_word(*byte))),
        _ => (Kind::Code, Some(1)),
    };

    // A token without an end takes the rest of the text.
    Some((kind, end.unwrap_or(text.len())))
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

/// Returns the length of the leading string literal. An unterminated literal ends with its line.
fn string_len(text: &[u8]) -> Option<usize> {
    let mut len = 1;
    loop {
        match *text.get(len)? {
            b'\n' => return Some(len),
            b'\\' if text.get(len + 1) != Some(&b'\n') => len += 2,
            byte if byte == text[0] => return Some(len + 1),
            _ => len += 1,
        }
    }
}
