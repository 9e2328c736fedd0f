//! Escapes accidental Markdown.

/// Escapes HTML tags and intra-doc links, and wraps bare URLs in angle brackets.
///
/// Code spans, URL links and existing escapes are preserved.
pub(super) fn escape(prose: &str) -> String {
    let mut escaped = String::with_capacity(prose.len());
    let mut rest = prose;
    while let Some(letter) = rest.chars().next() {
        let kept_len = match letter {
            '\\' => rest.chars().take(2).map(char::len_utf8).sum(),
            '`' => code_span(rest),
            '[' => url_link(rest),
            '<' => bracketed_url(rest),
            _ => 0,
        };
        if kept_len > 0 {
            let (kept, after) = rest.split_at(kept_len);
            escaped.push_str(kept);
            rest = after;
            continue;
        }

        let url_len = bare_url(rest);
        if url_len > 0 && !escaped.ends_with(char::is_alphanumeric) {
            let (url, after) = rest.split_at(url_len);
            escaped.extend(["<", url, ">"]);
            rest = after;
            continue;
        }

        let after = &rest[letter.len_utf8()..];
        if is_markup(letter, after) {
            escaped.push('\\');
        }
        escaped.push(letter);
        rest = after;
    }
    escaped
}

fn is_markup(letter: char, after: &str) -> bool {
    match letter {
        '[' | ']' => true,
        '<' => after.starts_with(|c: char| c.is_ascii_alphabetic() || "/!?".contains(c)),
        _ => false,
    }
}

/// Returns the length of the leading code span, or of its opening backticks if it is unclosed.
fn code_span(text: &str) -> usize {
    let opening = leading_backticks(text);
    let mut end = opening;
    while let Some(next) = text[end..].find('`') {
        end += next;
        let closing = leading_backticks(&text[end..]);
        end += closing;
        if closing == opening {
            return end;
        }
    }
    opening
}

pub(super) fn leading_backticks(text: &str) -> usize {
    text.len() - text.trim_start_matches('`').len()
}

/// Returns the length of the leading URL without trailing punctuation, or 0.
fn bare_url(text: &str) -> usize {
    if !is_url(text) {
        return 0;
    }

    let word = text
        .split(|c: char| c.is_whitespace() || "()<>\"`\\".contains(c))
        .next()
        .unwrap_or_default();
    let url = word
        .trim_end_matches(|c: char| ".,;:!?'*_~|".contains(c) || (c == ']' && !word.contains('[')));
    if is_url(url) { url.len() } else { 0 }
}

/// Returns the length of a leading `[text](https://...)`, or 0.
fn url_link(text: &str) -> usize {
    let Some(end) = text.find(')') else { return 0 };
    let link = &text[..=end];
    match link[1..end].split_once("](") {
        Some((name, target)) if !name.contains(['[', ']']) && is_whole_url(target) => link.len(),
        _ => 0,
    }
}

/// Returns the length of a leading `<https://...>`, or 0.
fn bracketed_url(text: &str) -> usize {
    match text.find('>') {
        Some(end) if is_url(&text[1..end]) && !text[..end].contains(char::is_whitespace) => end + 1,
        _ => 0,
    }
}

fn is_whole_url(text: &str) -> bool {
    is_url(text) && bare_url(text) == text.len()
}

fn is_url(text: &str) -> bool {
    let rest = text
        .strip_prefix("http://")
        .or_else(|| text.strip_prefix("https://"));
    rest.is_some_and(|rest| rest.starts_with(char::is_alphanumeric))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn html_tags_are_escaped() {
        assert_eq!(
            escape("map<string, int> and 1 < 2"),
            "map\\<string, int> and 1 < 2"
        );
        assert_eq!(escape("see <https://a.b/c>."), "see <https://a.b/c>.");
    }

    #[test]
    fn intra_doc_links_are_escaped() {
        assert_eq!(
            escape("[a], [b][] and [c](d)"),
            "\\[a\\], \\[b\\]\\[\\] and \\[c\\](d)"
        );
        assert_eq!(escape("[a](https://b.c)"), "[a](https://b.c)");
    }

    #[test]
    fn code_spans_and_escapes_are_preserved() {
        assert_eq!(escape("`a<b>` and ``c`<d>``"), "`a<b>` and ``c`<d>``");
        assert_eq!(escape("\\<a> \\[b\\]"), "\\<a> \\[b\\]");
    }

    #[test]
    fn code_spans_need_matching_backticks() {
        assert_eq!(escape("` <a>"), "` \\<a>");
        assert_eq!(escape("`a``<b>`[c]"), "`a``<b>`\\[c\\]");
        assert_eq!(escape("`` `<a>"), "`` `\\<a>");
        assert_eq!(escape("`a\n<b>`"), "`a\n<b>`");
    }

    #[test]
    fn bare_urls_exclude_trailing_punctuation() {
        assert_eq!(
            escape("See https://a.b/c_d, (http://e)."),
            "See <https://a.b/c_d>, (<http://e>)."
        );
        assert_eq!(
            escape("`https://a.b`, https://!"),
            "`https://a.b`, https://!"
        );
        assert_eq!(escape("xhttps://a.b"), "xhttps://a.b");
    }

    #[test]
    fn non_ascii_text_is_preserved() {
        assert_eq!(escape("größer \\"), "größer \\");
    }
}
