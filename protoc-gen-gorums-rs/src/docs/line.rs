//! Classifies single lines of a comment.

// The limits that CommonMark sets for the markers of blocks.
pub(super) const MIN_FENCE_MARKS: usize = 3;
const MIN_RULE_MARKS: usize = 3;
const MAX_HEADING_MARKS: usize = 6;
const MAX_ITEM_DIGITS: usize = 9;

/// The width of a list marker without its number: one punctuation mark and a space.
const BULLET_WIDTH: usize = 2;

/// Removes control and bidirectional override characters, which rustc rejects in comments, and
/// expands tabs for clippy.
pub(super) fn printable(line: &str) -> String {
    let mut printable = String::with_capacity(line.len());
    for letter in line.chars() {
        match letter {
            '\t' => printable.push_str("    "),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {}
            letter if letter.is_control() => printable.push(' '),
            letter => printable.push(letter),
        }
    }
    printable
}

/// Returns the fence if `text` opens a fenced code block.
pub(super) fn fence(text: &str) -> Option<&str> {
    let mark = text.chars().next().filter(|c| "`~".contains(*c))?;
    let language = text.trim_start_matches(mark);
    let fence = &text[..text.len() - language.len()];
    let is_fence = fence.len() >= MIN_FENCE_MARKS && !(mark == '`' && language.contains('`'));
    is_fence.then_some(fence)
}

/// Returns whether `text` closes a code block opened by `fence`.
pub(super) fn closes(text: &str, fence: &str) -> bool {
    text.starts_with(fence) && text.trim_start_matches(&fence[..1]).is_empty()
}

/// Returns the width of the list marker if `text` is a list item.
pub(super) fn item_width(text: &str) -> Option<usize> {
    if ["- ", "* ", "+ "].iter().any(|mark| text.starts_with(mark)) {
        return Some(BULLET_WIDTH);
    }

    let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let is_numbered = (1..=MAX_ITEM_DIGITS).contains(&digits)
        && [". ", ") "]
            .iter()
            .any(|mark| text[digits..].starts_with(mark));
    is_numbered.then_some(digits + BULLET_WIDTH)
}

/// Returns whether `item` can interrupt a paragraph to start a list.
pub(super) fn begins_list(item: &str) -> bool {
    let number = item.split_once(['.', ')']).map(|(number, _)| number);
    !item.starts_with(|c: char| c.is_ascii_digit()) || number == Some("1")
}

/// Returns whether `text` is a horizontal rule or a heading underline.
pub(super) fn is_rule(text: &str) -> bool {
    let marks = text.replace(' ', "");
    marks.len() >= MIN_RULE_MARKS
        && ['-', '*', '_']
            .into_iter()
            .any(|mark| is_made_of(&marks, mark))
}

/// Returns whether `text` is the delimiter row of a table.
fn is_delimiter_row(text: &str) -> bool {
    text.contains('-')
        && text.contains(['|', ':'])
        && text.trim_matches(['|', '-', ':', ' ']).is_empty()
}

fn is_made_of(text: &str, letter: char) -> bool {
    text.trim_start_matches(letter).is_empty()
}

pub(super) fn is_heading(text: &str) -> bool {
    let rest = text.trim_start_matches('#');
    let marks = text.len() - rest.len();
    (1..=MAX_HEADING_MARKS).contains(&marks) && (rest.is_empty() || rest.starts_with(' '))
}

/// Escapes a leading block quote, heading, table or list marker, which would change how the
/// following lines parse.
pub(super) fn protect(text: &str) -> String {
    if text.starts_with('>') || text == "--" || is_delimiter_row(text) || is_made_of(text, '=') {
        return format!("\\{text}");
    }

    // An item may also be empty.
    match item_width(&format!("{text} ")) {
        Some(width) if begins_list(text) || text.len() < width => {
            let (number, rest) = text.split_at(width - BULLET_WIDTH);
            format!("{number}\\{rest}")
        }
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fences_follow_commonmark() {
        assert_eq!(fence("```rust"), Some("```"));
        assert_eq!(fence("~~~~ `a`"), Some("~~~~"));
        for text in ["``", "``` a `", "a ```", ""] {
            assert_eq!(fence(text), None, "{text}");
        }
        assert!(closes("````", "```") && !closes("```", "````") && !closes("``` a", "```"));
    }

    #[test]
    fn block_markers_are_escaped() {
        for (text, expected) in [
            ("> a", "\\> a"),
            ("- a", "\\- a"),
            ("1. a", "1\\. a"),
            ("2. a", "2. a"),
            ("-", "\\-"),
            ("2)", "2\\)"),
            ("==", "\\=="),
            ("|-|", "\\|-|"),
            ("a - b", "a - b"),
        ] {
            assert_eq!(protect(text), expected);
        }
    }
}
