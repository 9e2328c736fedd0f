//! Parsing of quorum expressions from the command line.

use gorums_quorum::Quorums;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::failure::CliError;

/// The maximum length of an expression, which bounds the analysis time.
const MAX_EXPRESSION_CHARS: usize = 10_000;

/// The number of characters shown on each side of an error.
const CONTEXT_CHARS: usize = 35;

/// Parses an expression. `of` is "reads" or "writes", for error messages.
pub(crate) fn parse(of: &'static str, text: &str) -> Result<Quorums<String>, CliError> {
    let characters = without_byte_order_mark(text).chars().count();
    if characters > MAX_EXPRESSION_CHARS {
        return Err(CliError::TooLong {
            of,
            characters,
            max: MAX_EXPRESSION_CHARS,
        });
    }

    text.parse().map_err(|error| CliError::Expression {
        of,
        text: text.into(),
        error,
    })
}

/// Returns whether a node name may contain `char`.
pub(crate) fn is_name_character(char: char) -> bool {
    // The only expression of one character is a name, so the parser decides.
    char.to_string().parse::<Quorums<String>>().is_ok()
}

/// Removes a leading byte-order mark, as the parser does.
pub(crate) fn without_byte_order_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

/// Returns the text around `column` with a caret below that column. A leading byte-order mark has no
/// column.
pub(crate) fn snippet_with_caret(text: &str, column: usize) -> String {
    let text = without_byte_order_mark(text);
    let caret = column.saturating_sub(1);
    let start = caret.saturating_sub(CONTEXT_CHARS);
    let length = 2 * CONTEXT_CHARS;

    let shown: String = text.chars().skip(start).take(length).map(visible).collect();
    let before = if start > 0 { "..." } else { "" };
    let is_truncated = text.chars().nth(start + length).is_some();
    let after = if is_truncated { "..." } else { "" };

    let left_of_caret: String = shown.chars().take(caret - start).collect();
    let indent = " ".repeat(before.len() + left_of_caret.width());
    format!("  {before}{shown}{after}\n  {indent}^")
}

/// Replaces a character that would misalign the caret, or leave nothing above the caret.
fn visible(char: char) -> char {
    let has_no_width = matches!(char.width(), None | Some(0));
    if char.is_whitespace() {
        ' '
    } else if has_no_width && !is_name_character(char) {
        char::REPLACEMENT_CHARACTER
    } else {
        char
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caret_is_below_the_column() {
        assert_eq!(snippet_with_caret("a & & b", 5), "  a & & b\n      ^");
        assert_eq!(snippet_with_caret("a &", 4), "  a &\n     ^");
        assert_eq!(snippet_with_caret("ä\t& )", 5), "  ä & )\n      ^");
    }

    #[test]
    fn the_caret_follows_the_display_width() {
        assert_eq!(snippet_with_caret("東京;", 3), "  東京;\n      ^");
        assert_eq!(snippet_with_caret("e\u{301};", 3), "  e\u{301};\n   ^");
        assert_eq!(snippet_with_caret("\u{feff}a;", 2), "  a;\n   ^");
    }

    #[test]
    fn a_zero_width_character_is_made_visible() {
        assert_eq!(snippet_with_caret("a\u{200b}b", 2), "  a\u{fffd}b\n   ^");
    }

    #[test]
    fn long_expressions_are_truncated_around_the_error() {
        let text = "a & ".repeat(100) + "& b" + &" & c".repeat(100);
        let shown = snippet_with_caret(&text, 401);
        let lines: Vec<&str> = shown.lines().collect();
        assert!(lines[0].starts_with("  ...") && lines[0].ends_with("..."));
        assert_eq!(lines[0].chars().nth(lines[1].len() - 1), Some('&'));
    }
}
