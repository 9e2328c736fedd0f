//! Makes text from the code under test safe to print.

/// Escapes control characters, which a terminal would interpret. The result is a single line.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        // XML forbids the last two.
        if c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}') {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Like [`escape`], but keeps line breaks.
pub(crate) fn escape_lines(text: &impl ToString) -> String {
    let lines: Vec<_> = text.to_string().split('\n').map(escape).collect();
    lines.join("\n")
}

/// Cuts `text` to `max_chars`, including an ellipsis.
pub(crate) fn shorten(text: &str, max_chars: usize) -> String {
    if text.chars().nth(max_chars).is_none() {
        return text.to_owned();
    }

    let kept = text.chars().take(max_chars.saturating_sub(1));
    // With a limit of 0, not even the ellipsis fits.
    kept.chain(['…']).take(max_chars).collect()
}
