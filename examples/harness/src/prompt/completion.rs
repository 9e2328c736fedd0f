//! Tab completion from the commands' usage strings.

use std::collections::BTreeSet;

use super::EXIT;

/// The placeholder for a key in a usage string.
const KEY: &str = "KEY";

/// A completer for usage strings such as `read KEY | write KEY VALUE`. Lowercase words are
/// literals, and the others are placeholders.
#[derive(Debug)]
pub(super) struct Completion {
    usages: Vec<&'static str>,
    /// The keys used in earlier commands.
    keys: BTreeSet<String>,
}

impl Completion {
    pub(super) fn of(commands: &[(&'static str, &str)]) -> Self {
        let usages = commands.iter().chain([&EXIT]).map(|(usage, _)| *usage);
        Self {
            usages: usages.flat_map(|usage| usage.split(" | ")).collect(),
            keys: BTreeSet::new(),
        }
    }

    /// Returns the offset of the last word in `line`, and its completions.
    pub(super) fn of_last_word(&self, line: &str) -> (usize, Vec<String>) {
        let start = line.rfind(' ').map_or(0, |space| space + 1);
        let (before, prefix) = line.split_at(start);
        let before: Vec<&str> = before.split_whitespace().collect();
        let mut words = BTreeSet::new();
        for next in self.next(&before) {
            match next {
                KEY => words.extend(self.keys.iter().map(String::as_str)),
                next if is_literal(next) => _ = words.insert(next),
                _ => {}
            }
        }
        let words = words.into_iter().filter(|word| word.starts_with(prefix));
        (start, words.map(|word| format!("{word} ")).collect())
    }

    /// Remembers the keys in a line.
    pub(super) fn learn(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let is_key = |at: &usize| self.next(&words[..*at]).any(|next| next == KEY);
        let keys = (0..words.len()).filter(is_key);
        let keys: Vec<String> = keys.map(|at| words[at].to_owned()).collect();
        self.keys.extend(keys);
    }

    /// Returns the words that follow `before` in the usage strings.
    fn next(&self, before: &[&str]) -> impl Iterator<Item = &'static str> {
        self.usages.iter().filter_map(|usage| {
            let mut words = usage.split(' ');
            let mut expected = words.by_ref().take(before.len());
            let fits = before.iter().all(|word| {
                let expected = expected.next();
                expected.is_some_and(|expected| expected == *word || !is_literal(expected))
            });
            words.next().filter(|_| fits)
        })
    }
}

fn is_literal(part: &str) -> bool {
    part.bytes().all(|byte| byte.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completions_follow_the_usage_strings() {
        let commands = [
            ("cfg NODES read KEY | cfg NODES write KEY VALUE", ""),
            ("change +ID ...", ""),
            ("read KEY", ""),
        ];
        let mut completion = Completion::of(&commands);
        let mut assert = |line: &str, start, words: &[&str]| {
            let words = words.iter().map(|word| format!("{word} "));
            assert_eq!(
                completion.of_last_word(line),
                (start, words.collect()),
                "{line:?}"
            );
            completion.learn(line);
        };
        assert("", 0, &["cfg", "change", "exit", "read"]);
        assert("c", 0, &["cfg", "change"]);
        assert("cfg 1,2 ", 8, &["read", "write"]);
        assert("cfg 1,2 w", 8, &["write"]);
        assert("change ", 7, &[]);
        assert("read ", 5, &[]);
        assert("read greeting", 5, &[]);
        assert("cfg 1 write great value", 18, &[]);
        assert("read gre", 5, &["great", "greeting"]);
        assert("write ", 6, &[]);
    }
}
