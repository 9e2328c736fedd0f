//! Parsing of quorum expressions from the command line.

use gorums_quorum::Quorums;

use crate::failure::CliError;

/// The maximum length of an expression, which bounds the analysis time.
const MAX_EXPRESSION_CHARS: usize = 10_000;

/// The number of characters shown on each side of an error.
const CONTEXT_CHARS: usize = 35;

/// Parses an expression. `of` is "reads" or "writes", for error messages.
pub(crate) fn parse(of: &'static str, text: &str) -> Result<Quorums<String>, CliError> {
    let characters = text.chars().count();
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

/// Returns the text around `column` with a caret below it.
pub(crate) fn snippet_with_caret(text: &str, column: usize) -> String {
    let caret = column.saturating_sub(1);
    let start = caret.saturating_sub(CONTEXT_CHARS);
    let width = 2 * CONTEXT_CHARS;

    // Control characters would misalign the caret.
    let shown: String = text
        .chars()
        .skip(start)
        .take(width)
        .map(|char| if char.is_control() { ' ' } else { char })
        .collect();

    let before = if start > 0 { "..." } else { "" };
    let is_truncated = text.chars().nth(start + width).is_some();
    let after = if is_truncated { "..." } else { "" };
    let indent = " ".repeat(before.len() + caret - start);
    format!("  {before}{shown}{after}\n  {indent}^")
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
    fn long_expressions_are_truncated_around_the_error() {
        let text = "a & ".repeat(100) + "& b" + &" & c".repeat(100);
        let shown = snippet_with_caret(&text, 401);
        let lines: Vec<&str> = shown.lines().collect();
        assert!(lines[0].starts_with("  ...") && lines[0].ends_with("..."));
        assert_eq!(lines[0].chars().nth(lines[1].len() - 1), Some('&'));
    }
}
