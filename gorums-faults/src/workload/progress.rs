//! Decides whether every kind of operation makes progress.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};
use std::time::Duration;

/// How many operations the clients draw in search of a kind that they performed earlier.
const MAX_SEARCH_OPERATIONS: usize = 40;

/// Fewer losses may be bad luck, such as contention.
const MIN_LOSSES: usize = 3;

const MAX_KIND_WORDS: usize = 4;
const MAX_DEBUG_BYTES: usize = 512;

/// Derives an operation's kind from the names of the types and variants in its `Debug` output.
pub(crate) fn kind_of(operation: &impl Debug) -> String {
    let mut prefix = Prefix(String::new());
    // An error only means that the prefix is full.
    let _ = write!(prefix, "{operation:?}");
    let text = prefix.0.replace(r"\\", "").replace("\\\"", "");
    let unquoted = text.split('"').step_by(2);
    let words = unquoted.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '\''));
    let mut kind = Vec::new();
    for word in words {
        let is_name = word.starts_with(char::is_uppercase) || matches!(word, "true" | "false");
        if is_name && kind.len() < MAX_KIND_WORDS && !kind.contains(&word) {
            kind.push(word);
        }
    }
    if kind.is_empty() {
        kind.push("operation");
    }
    kind.join(" ")
}

/// The start of a text that may be long.
struct Prefix(String);

impl Write for Prefix {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > MAX_DEBUG_BYTES {
            return Err(fmt::Error);
        }
        self.0.write_str(text)
    }
}

/// The kinds of operations that have and have not returned since the system became healthy.
#[derive(Default)]
pub(crate) struct Progress {
    kinds: BTreeMap<String, State>,
    /// The kind and start of each client's operation in flight.
    pending: BTreeMap<u32, (String, Duration)>,
    invoked: usize,
}

#[derive(Default)]
enum State {
    #[default]
    Untried,
    Lost {
        count: usize,
        latest: Duration,
    },
    Returned,
}

impl Progress {
    /// Adds a kind that the clients have performed earlier.
    pub(crate) fn expect(&mut self, kind: String, has_returned: bool) {
        let state = self.kinds.entry(kind).or_default();
        if has_returned {
            *state = State::Returned;
        }
    }

    pub(crate) fn invoke(&mut self, client: u32, kind: Option<String>, now: Duration) {
        self.invoked += 1;
        if let Some(kind) = kind {
            self.expect(kind.clone(), false);
            self.pending.insert(client, (kind, now));
        }
    }

    pub(crate) fn finish(&mut self, client: u32, has_returned: bool, now: Duration) {
        let Some((kind, _)) = self.pending.remove(&client) else {
            return;
        };
        let state = self.kinds.entry(kind).or_default();
        let count = match state {
            State::Returned => return,
            State::Lost { count, .. } => *count + 1,
            State::Untried => 1,
        };
        *state = if has_returned {
            State::Returned
        } else {
            State::Lost { count, latest: now }
        };
    }

    /// Returns whether the clients have stopped looking for kinds that they no longer draw.
    pub(crate) fn has_searched(&self) -> bool {
        self.invoked >= MAX_SEARCH_OPERATIONS
    }

    /// Returns whether the clients can stop.
    pub(crate) fn is_complete(&self) -> bool {
        self.kinds.iter().all(|(kind, state)| match state {
            State::Returned => true,
            State::Lost { .. } => false,
            State::Untried => self.has_searched() && self.pending_since(kind).is_none(),
        })
    }

    /// Returns the kinds that have not returned although they were still being tried after the time `halfway`.
    pub(crate) fn stalled(&self, halfway: Duration) -> Vec<&str> {
        let stalled = self.kinds.iter().filter(|(kind, state)| match state {
            State::Returned => false,
            State::Lost { count, latest } if *count >= MIN_LOSSES && *latest >= halfway => true,
            _ => self
                .pending_since(kind)
                .is_some_and(|start| start <= halfway),
        });
        stalled.map(|(kind, _)| kind.as_str()).collect()
    }

    fn pending_since(&self, kind: &str) -> Option<Duration> {
        let pending = self.pending.values().filter(|(other, _)| other == kind);
        pending.map(|(_, start)| *start).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::models::registers::Operation;

    #[test]
    fn kinds_ignore_data() {
        let write = Operation::Write("A \" B \\", vec!['C'; 10_000]);
        assert_eq!(kind_of(&write), "Write");
        assert_eq!(
            kind_of(&(7, Some(Operation::<_, ()>::Read(1)))),
            "Some Read"
        );
        assert_eq!(kind_of(&7), kind_of(&"Text"));
    }

    #[test]
    fn only_kinds_that_keep_failing_or_hang_are_stalled() {
        let at = Duration::from_secs;
        let mut progress = Progress::default();
        let mut lose = |kind: &str, times: &[u64]| {
            for &time in times {
                progress.invoke(1, Some(kind.to_owned()), at(time));
                progress.finish(1, false, at(time));
            }
        };
        lose("abandoned", &[0, 1, 2]);
        lose("unlucky", &[1, 9]);
        lose("failing", &[1, 2, 9]);
        lose("recovered", &[1, 2, 9]);
        progress.expect("recovered".to_owned(), true);
        progress.expect("never drawn".to_owned(), false);
        progress.invoke(2, Some("hanging".to_owned()), at(1));
        progress.invoke(3, Some("recent".to_owned()), at(9));
        assert_eq!(progress.stalled(at(5)), ["failing", "hanging"]);
    }
}
