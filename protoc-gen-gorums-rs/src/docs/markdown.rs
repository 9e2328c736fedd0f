//! Converts proto comments to Markdown that rustdoc and clippy accept.
//!
//! Without this, rustdoc would compile indented text as doctests and parse brackets as HTML or
//! links. The content of code blocks is preserved.

use super::escape::{escape, leading_backticks};
use super::line::{
    MIN_FENCE_MARKS, begins_list, closes, fence, is_heading, is_rule, item_width, printable,
    protect,
};

/// The indentation that makes a line a code block in CommonMark.
const CODE_INDENT_SPACES: usize = 4;

/// Returns the lines of `comment`, sanitized for rustdoc.
pub(super) fn clean(comment: &str) -> Vec<String> {
    let mut cleaner = Cleaner::default();
    for line in comment.lines() {
        let line = printable(line);
        cleaner.line(line.strip_prefix(' ').unwrap_or(&line).trim_end());
    }
    cleaner.finish()
}

#[derive(Default)]
struct Cleaner {
    lines: Vec<String>,
    /// The content column of each open list item, outermost first.
    items: Vec<usize>,
    block: Block,
}

/// The block that the previous line belongs to.
#[derive(Clone, Default, PartialEq)]
enum Block {
    /// No block is open.
    #[default]
    None,
    /// A paragraph that begins at output line `start`.
    Paragraph { start: usize },
    /// Indented code that begins at output line `start`. `indent` spaces are removed from each
    /// line.
    Code { start: usize, indent: usize },
    /// A fenced block with this indentation.
    Fence { fence: String, indent: usize },
}

impl Cleaner {
    fn line(&mut self, line: &str) {
        let text = line.trim_start_matches(' ');
        let indent = line.len() - text.len();

        match &self.block {
            Block::Fence {
                fence,
                indent: opened,
            } => {
                if indent < opened + CODE_INDENT_SPACES && closes(text, fence) {
                    let fence = fence.clone();
                    self.push(&fence);
                    self.block = Block::None;
                } else {
                    let cut = indent.min(*opened);
                    self.push(&line[cut..]);
                }
                return;
            }
            Block::Code { indent: cut, .. } if text.is_empty() || indent >= *cut => {
                let cut = (*cut).min(line.len());
                self.push(&line[cut..]);
                return;
            }
            _ => {}
        }

        if text.is_empty() {
            self.end_block();
            self.push("");
            return;
        }

        if matches!(self.block, Block::Code { .. }) {
            self.end_block();
        }
        self.block_line(line, text, indent);
    }

    /// Handles a non-empty line outside a code block.
    fn block_line(&mut self, line: &str, text: &str, indent: usize) {
        let depth = self.items.partition_point(|column| *column <= indent);
        let base = depth.checked_sub(1).map_or(0, |last| self.items[last]);
        let in_paragraph = matches!(self.block, Block::Paragraph { .. });

        if indent >= base + CODE_INDENT_SPACES && !in_paragraph {
            self.items.truncate(depth);
            self.block = Block::Code {
                start: self.lines.len(),
                indent: base + CODE_INDENT_SPACES,
            };
            self.push(&line[base + CODE_INDENT_SPACES..]);
        } else if let Some(fence) = fence(text) {
            self.end_block();
            self.items.truncate(depth);
            self.open_fence(fence, indent);
        } else if is_rule(text) || is_heading(text) {
            self.end_block();
            self.items.truncate(depth);
            self.push(&escape(text));
        } else if let Some(width) = item_width(text)
            && !(in_paragraph && depth == self.items.len() && !begins_list(text))
        {
            let (mark, rest) = text.split_at(width);
            let content = rest.trim_start();
            let content_indent = line.len() - content.len();

            self.end_block();
            self.items.truncate(depth);
            self.item(mark, content, indent - base, content_indent);
        } else if in_paragraph {
            self.continue_paragraph(text);
        } else {
            self.items.truncate(depth);
            self.block = Block::Paragraph {
                start: self.lines.len(),
            };
            self.push(&protect(text));
        }
    }

    fn continue_paragraph(&mut self, text: &str) {
        match self.lines.last_mut() {
            // At the beginning of a line, `<` would begin HTML even inside code.
            Some(line) if text.starts_with('<') => line.extend([" ", text]),
            _ => self.push(&protect(text)),
        }
    }

    /// Opens a list item. `indent` is relative to the parent item, and `text_indent` is the
    /// original content column.
    fn item(&mut self, mark: &str, mut text: &str, indent: usize, mut text_indent: usize) {
        // A larger margin would make it code.
        let margin = self.column() + indent.min(CODE_INDENT_SPACES - 1);
        let mut marks = mark.to_owned();
        let start = self.lines.len();
        self.items.push(margin + marks.len());

        // One line can open several nested items, as in `- 1. text`.
        while let Some(width) = item_width(text)
            && !is_rule(text)
        {
            let (mark, item) = text.split_at(width);
            text = item.trim_start();
            text_indent += width + item.len() - text.len();
            marks.push_str(mark);
            self.items.push(margin + marks.len());
        }

        let padding = " ".repeat(margin);
        if let Some(fence) = fence(text) {
            // An empty item cannot follow a paragraph.
            self.push("");
            let marks = match marks.trim_end() {
                // Several of these would be a horizontal rule.
                several if several.contains(' ') => several.replace(['-', '*'], "+"),
                mark => mark.to_owned(),
            };
            self.lines.push(format!("{padding}{marks}"));
            self.open_fence(fence, text_indent);
        } else if is_heading(text) || is_rule(text) {
            self.lines.push(format!("{padding}{marks}{}", escape(text)));
        } else {
            self.lines
                .push(format!("{padding}{marks}{}", protect(text)));
            self.block = Block::Paragraph { start };
        }
    }

    fn open_fence(&mut self, fence: &str, indent: usize) {
        self.push(&format!("{fence}text"));
        self.block = Block::Fence {
            fence: fence.to_owned(),
            indent,
        };
    }

    fn end_block(&mut self) {
        match std::mem::take(&mut self.block) {
            Block::None | Block::Fence { .. } => {}
            // Code spans and links can cross lines, so escape the paragraph as a whole.
            Block::Paragraph { start } => {
                let text = escape(&self.lines.split_off(start).join("\n"));
                self.lines.extend(text.lines().map(str::to_owned));
            }
            Block::Code { start, .. } => self.fence_code(start),
        }
    }

    /// Puts fences around the indented code that begins at output line `start`. Trailing blank
    /// lines stay outside.
    fn fence_code(&mut self, start: usize) {
        let mut code = self.lines.split_off(start);
        let blank_count = code.iter().rev().take_while(|line| line.is_empty()).count();
        let blank_lines = code.split_off(code.len() - blank_count);

        // Use more backticks than any line starts with, so that no line closes the fence.
        let most_backticks = code
            .iter()
            .map(|line| leading_backticks(line.trim_start()))
            .max()
            .unwrap_or(0);
        let fence = "`".repeat(MIN_FENCE_MARKS.max(most_backticks + 1));

        self.push(&format!("{fence}text"));
        self.lines.extend(code);
        self.push(&fence);
        self.lines.extend(blank_lines);
    }

    /// Returns the content column of the innermost open list item.
    fn column(&self) -> usize {
        self.items.last().copied().unwrap_or(0)
    }

    /// Adds a line to the open block.
    fn push(&mut self, text: &str) {
        if text.is_empty() {
            if !self.lines.is_empty() {
                self.lines.push(String::new());
            }
            return;
        }

        let margin = " ".repeat(self.column());
        self.lines.push(format!("{margin}{text}"));
    }

    fn finish(mut self) -> Vec<String> {
        if let Block::Fence { fence, .. } = &self.block {
            let fence = fence.clone();
            self.push(&fence);
        }
        self.end_block();

        while self.lines.last().is_some_and(String::is_empty) {
            self.lines.pop();
        }
        self.lines
    }
}

#[cfg(test)]
mod tests {
    use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag};

    use super::*;

    fn check(comment: &str, expected: &str) {
        assert_eq!(clean(comment).join("\n"), expected);
    }

    #[test]
    fn prose_is_unchanged() {
        check(
            " One line,\n and another.\n\n A second paragraph.\n",
            "One line,\nand another.\n\nA second paragraph.",
        );
    }

    #[test]
    fn surrounding_blank_lines_are_trimmed() {
        check("\nno space\n\n\n", "no space");
        check("\n \n", "");
    }

    #[test]
    fn indented_code_is_fenced_as_text() {
        check(
            " Before:\n\n     let x = 1;\n\n       y\n\n After.",
            "Before:\n\n```text\nlet x = 1;\n\n  y\n```\n\nAfter.",
        );
        check("     x", "```text\nx\n```");
    }

    #[test]
    fn indented_lines_of_a_paragraph_are_part_of_it() {
        check(" A line\n       goes on.", "A line\ngoes on.");
    }

    #[test]
    fn fenced_code_is_not_a_doctest() {
        check(" ```\n x\n ```", "```text\nx\n```");
        check(" ~~~rust\n x\n ~~~", "~~~text\nx\n~~~");
        check(" ```proto\n x\n ```\n y", "```text\nx\n```\ny");
        check(" ~~~\n x\n", "~~~text\nx\n~~~");
        check("     ~~~rust\n     x", "```text\n~~~rust\nx\n```");
    }

    #[test]
    fn lists_are_continued_in_their_column() {
        check(
            " - an item\n that goes on\n - another\n       that does",
            "- an item\n  that goes on\n- another\n  that does",
        );
        check(
            " 1. an item\n goes on\n\n Prose.",
            "1. an item\n   goes on\n\nProse.",
        );
    }

    #[test]
    fn nested_items_keep_their_indentation() {
        check(
            " - outer\n   - inner\n     goes on",
            "- outer\n  - inner\n    goes on",
        );
    }

    #[test]
    fn code_content_is_unchanged() {
        check(
            " ```\n a[0] < https://a.b\n   ~~~\n ```",
            "```text\na[0] < https://a.b\n  ~~~\n```",
        );
        check("     a[0]\n     ```", "````text\na[0]\n```\n````");
        check(" See `a[0]\n b[0]` here.", "See `a[0]\nb[0]` here.");
    }

    #[test]
    fn fences_end_where_they_would_for_rustdoc() {
        check(" ````\n ```\n x\n ````\n y", "````text\n```\nx\n````\ny");
        check(" ``` a ``` b", "``` a ``` b");
    }

    #[test]
    fn code_in_items_is_fenced_in_their_column() {
        check(
            " - a\n   ```\n x\n   y\n   ```\n   b",
            "- a\n  ```text\n  x\n  y\n  ```\n  b",
        );
        check(" - ```\n   x\n   ```", "-\n  ```text\n  x\n  ```");
        check(" - a\n\n       x", "- a\n\n  ```text\n  x\n  ```");
        check(" -     x", "- x");
    }

    #[test]
    fn block_quotes_are_escaped() {
        check(" > ```\n > x\n > ```", "\\> ```\n\\> x\n\\> ```");
    }

    #[test]
    fn tables_are_escaped() {
        check(
            " | `a[0] | b[0]` |\n |---|---|",
            "| `a[0] | b[0]` |\n\\|---|---|",
        );
    }

    #[test]
    fn control_characters_are_removed() {
        check(" a\rb\x0bc\0d", "a b c d");
        check(" a\u{202e}b\u{2066}c", "abc");
        check(" a\tb", "a    b");
    }

    #[test]
    fn random_comments_yield_no_doctests_html_or_intra_doc_links() {
        const PARTS: [&str; 40] = [
            "a",
            "a[0]",
            "`",
            "``",
            "```",
            "~~~",
            "````",
            "rust",
            "- ",
            "* ",
            "1. ",
            "2. ",
            "+ ",
            "> ",
            "\n",
            "\n",
            "\n",
            "\n\n",
            " ",
            "  ",
            "   ",
            "    ",
            "     ",
            "\t",
            "<b>",
            "<div>",
            "<!--",
            "[x](y)",
            "[a]: http://x.y",
            "https://a.b/c",
            "<https://q.r>",
            "# T",
            "---",
            "===",
            "* * *",
            "\\",
            "|",
            "(",
            ")",
            "[",
        ];
        for seed in 0..20_000 {
            let mut random = fastrand::Rng::with_seed(seed);
            let parts = (0..random.usize(1..30)).map(|_| PARTS[random.usize(..PARTS.len())]);
            let comment: String = parts.collect();
            let documentation = clean(&comment).join("\n");
            // rustdoc's parser, with the extensions that rustdoc turns on.
            let options = Options::ENABLE_TABLES
                | Options::ENABLE_FOOTNOTES
                | Options::ENABLE_STRIKETHROUGH
                | Options::ENABLE_TASKLISTS
                | Options::ENABLE_SMART_PUNCTUATION;
            for event in Parser::new_ext(&documentation, options) {
                let is_good = match &event {
                    Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) => {
                        &**language == "text"
                    }
                    Event::Start(Tag::CodeBlock(_)) | Event::Html(_) | Event::InlineHtml(_) => {
                        false
                    }
                    Event::Start(Tag::Link { dest_url, .. }) => dest_url.starts_with("http"),
                    _ => true,
                };
                assert!(is_good, "{comment:?} gives {event:?}:\n{documentation}");
            }
        }
    }
}
