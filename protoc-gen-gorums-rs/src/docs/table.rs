//! Maps placeholders to documentation.

/// The documentation of all elements, indexed by placeholder.
#[derive(Debug, Default)]
pub(crate) struct Docs {
    texts: Vec<Text>,
}

/// The documentation that replaces a placeholder.
#[derive(Debug)]
struct Text {
    lines: Vec<String>,
    attributes: Vec<&'static str>,
}

/// The prefix of a placeholder, followed by its index.
const PLACEHOLDER: &str = "gorums documentation ";

impl Docs {
    /// Stores an element's documentation and attributes, and returns their placeholder.
    pub(super) fn add(&mut self, lines: Vec<String>, attributes: Vec<&'static str>) -> String {
        self.texts.push(Text { lines, attributes });
        format!("{PLACEHOLDER}{}", self.texts.len() - 1)
    }

    /// Returns the documentation for `text`, or `None` if it is not a placeholder.
    pub(crate) fn lines(&self, text: &str) -> Option<&[String]> {
        self.text(text).map(|text| text.lines.as_slice())
    }

    fn text(&self, placeholder: &str) -> Option<&Text> {
        let number = placeholder.trim().strip_prefix(PLACEHOLDER)?;
        self.texts.get(number.parse::<usize>().ok()?)
    }

    /// Replaces each placeholder comment in `code` with its documentation.
    pub(crate) fn fill(&self, code: &str) -> String {
        let mut filled = String::with_capacity(code.len() * 2);
        for line in code.lines() {
            let text = line.trim_start();
            let documentation = text
                .strip_prefix("///")
                .and_then(|placeholder| self.text(placeholder));
            let Some(Text { lines, attributes }) = documentation else {
                filled.extend([line, "\n"]);
                continue;
            };

            let margin = &line[..line.len() - text.len()];
            for doc_line in lines {
                let space = if doc_line.is_empty() { "" } else { " " };
                filled.extend([margin, "///", space, doc_line, "\n"]);
            }
            for attribute in attributes {
                filled.extend([margin, attribute, "\n"]);
            }
        }
        filled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_in_with_their_indentation() {
        let mut docs = Docs::default();
        let first = docs.add(
            vec!["One.".to_owned(), String::new(), "  Two.".to_owned()],
            vec!["#[deprecated]"],
        );
        let second = docs.add(vec!["a[0]".to_owned()], Vec::new());

        let code = format!("/// {second}\nmod m {{\n    /// {first}\n    struct S;\n}}\n");
        let filled = "/// a[0]\nmod m {\n    /// One.\n    ///\n    ///   Two.\n    #[deprecated]\n    struct S;\n}\n";
        assert_eq!(docs.fill(&code), filled);
    }

    #[test]
    fn unknown_placeholders_are_ignored() {
        let docs = Docs::default();
        for text in ["gorums documentation 0", "gorums documentation x", "text"] {
            assert_eq!(docs.lines(text), None);
        }
    }
}
