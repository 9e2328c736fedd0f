//! Helpers for formatting, truncating and parsing text.

use std::borrow::Cow;

/// Implements `Debug` as `Display`, so that an error returned from `main` prints its message and
/// remedy.
macro_rules! debug_is_text {
    ($($error:ty),*) => {
        $(
            impl std::fmt::Debug for $error {
                fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                    std::fmt::Display::fmt(self, f)
                }
            }
        )*
    };
}
pub(crate) use debug_is_text;

/// The length to which a decode error's text is truncated.
pub(crate) const MAX_DECODE_ERROR_BYTES: usize = 512;

/// The fraction of a truncated text that comes from its start. The end is kept too, because errors
/// often name their cause last.
const HEAD_FRACTION: f64 = 0.75;

/// Returns the truncated text of a decode error. The full text grows with the nesting depth, which
/// the peer controls.
pub(crate) fn decode_error(error: &prost::DecodeError) -> String {
    truncate(error.to_string(), MAX_DECODE_ERROR_BYTES)
}

/// Truncates `text` to `max_bytes` by replacing its middle with a marker that counts the removed
/// bytes. The marker itself is never truncated.
pub(crate) fn truncate(text: String, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text;
    }

    // Reserve space for the longest possible marker.
    let kept_bytes = max_bytes.saturating_sub(marker(text.len()).len());

    let max_head_end = (kept_bytes as f64 * HEAD_FRACTION) as usize;
    let head_end = (0..=max_head_end)
        .rfind(|&index| text.is_char_boundary(index))
        .unwrap_or(0);

    let min_tail_start = text.len() - (kept_bytes - head_end);
    let tail_start = (min_tail_start..text.len())
        .find(|&index| text.is_char_boundary(index))
        .unwrap_or(text.len());

    let head = &text[..head_end];
    let tail = &text[tail_start..];
    format!("{head}{}{tail}", marker(tail_start - head_end))
}

fn marker(bytes: usize) -> String {
    format!(" [{bytes} bytes cut] ")
}

/// Escapes the characters with which a peer's text could forge a log line or control a terminal.
///
/// Backslashes and quotes stay, so that an error does not change when further nodes pass it on.
pub(crate) fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if needs_escape(character) {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    Cow::Owned(escaped)
}

fn needs_escape(character: char) -> bool {
    // Unicode's line and paragraph separators, and its bidirectional controls.
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Implements `Debug` from a list of expressions: `{ name: value }` for a struct, or `(value)` for
/// a tuple.
macro_rules! debug_fields {
    ($([$($parameter:tt)*])? $name:ident$(<$($argument:tt),+>)?, |$this:pat_param| $fields:tt) => {
        impl$(<$($parameter)*>)? std::fmt::Debug for $name$(<$($argument),+>)? {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let $this = self;
                crate::util::debug_fields!(@f, stringify!($name), $fields)
            }
        }
    };
    (@$f:ident, $name:expr, {$($field:ident: $value:expr),* $(,)?}) => {
        $f.debug_struct($name)
            $(.field(stringify!($field), &$value))*
            .finish_non_exhaustive()
    };
    (@$f:ident, $name:expr, ($value:expr)) => {
        $f.debug_tuple($name).field(&$value).finish()
    };
}

pub(crate) use debug_fields;

/// Returns the part of metadata that `Debug` may show: its keys. Values may be secrets.
pub(crate) fn metadata_keys(metadata: &http::HeaderMap) -> Vec<&http::HeaderName> {
    metadata.keys().collect()
}

/// Parses an integer that consists only of decimal digits. `str::parse` would also accept a leading
/// `+`.
pub(crate) fn parse_decimal<T: std::str::FromStr>(text: &str) -> Option<T> {
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    text.parse().ok()
}

/// Formats items as `1, 2, 3`.
pub(crate) fn comma_separated(items: impl IntoIterator<Item: ToString>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_text_is_unchanged() {
        assert_eq!(truncate("ä".repeat(50), 100), "ä".repeat(50));
        assert_eq!(truncate(String::new(), 0), "");
    }

    #[test]
    fn truncation_keeps_start_and_end() {
        let text = format!("begin {} end", "x".repeat(1000));
        let short = truncate(text, 60);
        assert!(short.len() <= 60, "{short}");
        assert!(short.starts_with("begin xxx"), "{short}");
        assert!(short.ends_with("x end"), "{short}");
        assert!(short.contains(" bytes cut] "), "{short}");
    }

    #[test]
    fn truncation_respects_char_boundaries() {
        for max_bytes in 20..60 {
            let short = truncate("€".repeat(1000), max_bytes);
            assert!(short.len() <= max_bytes.max(marker(3000).len()), "{short}");
            assert_eq!(truncate(short.clone(), max_bytes.max(short.len())), short);
        }
    }
}
