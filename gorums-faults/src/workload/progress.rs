//! Decides whether every kind of operation makes progress.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};
use std::time::Duration;

use crate::executor::panics;

/// How many operations the clients draw in search of a kind.
const MAX_SEARCH_OPERATIONS: usize = 40;

/// Fewer losses may be bad luck, such as contention.
pub(crate) const MIN_LOSSES: usize = 10;

const MAX_KIND_WORDS: usize = 12;
const MAX_DEBUG_PIECES: usize = 8192;
/// The max length of the `Debug` output that is kept, without its strings.
const MAX_DEBUG_BYTES: usize = 64 * 1024;
/// A longer token is data, such as base64.
const MAX_TOKEN_CHARS: usize = 64;

/// Derives an operation's kind from the names of the types and variants in its `Debug` output.
pub(crate) fn kind_of(operation: &impl Debug) -> String {
    let mut prefix = Prefix::default();
    let mut has_returned = false;
    // The words before the cut still name the kind, even if `Debug` unwraps the error.
    panics::ignore(|| {
        let _ = write!(prefix, "{operation:?}");
        has_returned = true;
    });
    if !has_returned && !prefix.is_full() {
        // The cut did not cause this panic, so repeat it for the report.
        let _ = write!(Prefix::default(), "{operation:?}");
    }

    let words = prefix
        .text
        .split(|c: char| !c.is_alphanumeric() && c != '\'');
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

/// The start of a text that may be long, without its quoted strings and long tokens.
#[derive(Default)]
struct Prefix {
    text: String,
    pieces: usize,
    is_quoted: bool,
    is_escaped: bool,
    /// The offset of the current token in `text`.
    token_start: usize,
    token_chars: usize,
}

impl Prefix {
    fn is_full(&self) -> bool {
        self.pieces > MAX_DEBUG_PIECES || self.text.len() > MAX_DEBUG_BYTES
    }

    fn push(&mut self, c: char) {
        if c.is_whitespace() || "()[]{}<>,:;".contains(c) {
            self.text.push(c);
            self.token_start = self.text.len();
            self.token_chars = 0;
        } else if self.token_chars < MAX_TOKEN_CHARS {
            self.text.push(c);
            self.token_chars += 1;
        } else {
            self.text.truncate(self.token_start);
        }
    }
}

impl Write for Prefix {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        self.pieces += 1;
        if self.is_full() {
            return Err(fmt::Error);
        }

        // Skip a piece that lies entirely inside a string.
        if self.is_quoted && !self.is_escaped && !piece.contains('"') && !piece.contains('\\') {
            return Ok(());
        }

        for c in piece.chars() {
            match c {
                _ if self.is_escaped => self.is_escaped = false,
                '\\' => self.is_escaped = true,
                '"' => {
                    self.is_quoted = !self.is_quoted;
                    self.push(' ');
                }
                _ if self.is_quoted => {}
                _ => self.push(c),
            }
            if self.is_full() {
                return Err(fmt::Error);
            }
        }
        Ok(())
    }
}

/// The kinds of operations that have and have not returned since the system became healthy.
#[derive(Default)]
pub(super) struct Progress {
    kinds: BTreeMap<String, Attempts>,
    /// The kind and start of each client's operation in flight.
    pending: BTreeMap<u32, (String, Duration)>,
    /// The number of earlier operations.
    earlier: usize,
    invoked: usize,
}

#[derive(Default)]
struct Attempts {
    has_returned: bool,
    losses: usize,
    latest_loss: Duration,
    /// The sum of the durations of the lost operations.
    wasted: Duration,
}

impl Progress {
    /// Adds an operation that the clients have performed earlier.
    pub(super) fn expect(&mut self, kind: String, has_returned: bool) {
        self.earlier += 1;
        self.kinds.entry(kind).or_default().has_returned |= has_returned;
    }

    pub(super) fn invoke(&mut self, client: u32, kind: Option<String>, now: Duration) {
        self.invoked += 1;
        if let Some(kind) = kind {
            self.kinds.entry(kind.clone()).or_default();
            self.pending.insert(client, (kind, now));
        }
    }

    pub(super) fn finish(&mut self, client: u32, has_returned: bool, now: Duration) {
        let Some((kind, start)) = self.pending.remove(&client) else {
            return;
        };

        let attempts = self.kinds.entry(kind).or_default();
        attempts.has_returned |= has_returned;
        if !has_returned {
            attempts.losses += 1;
            attempts.latest_loss = now;
            attempts.wasted += now - start;
        }
    }

    pub(super) fn has_returned(&self, kind: &str) -> bool {
        self.kinds
            .get(kind)
            .is_some_and(|attempts| attempts.has_returned)
    }

    pub(super) fn returned(&self) -> Vec<String> {
        self.kinds
            .keys()
            .filter(|kind| self.has_returned(kind))
            .cloned()
            .collect()
    }

    /// Returns whether the clients have stopped looking for kinds that they no longer draw.
    pub(super) fn has_searched(&self) -> bool {
        self.invoked >= MAX_SEARCH_OPERATIONS
    }

    /// Returns whether the clients can stop.
    pub(super) fn is_complete(&self) -> bool {
        // A short run may not have shown all kinds yet.
        let knows_kinds = self.earlier + self.invoked >= MAX_SEARCH_OPERATIONS;
        knows_kinds
            && self.kinds.iter().all(|(kind, attempts)| {
                let is_untried = attempts.losses == 0 && self.starts(kind).next().is_none();
                attempts.has_returned || (is_untried && self.has_searched())
            })
    }

    /// Returns the kinds that have not returned within the `limit` that ends `now`, although the
    /// clients kept trying.
    ///
    /// Other kinds without a return are rare, or the clients have stopped drawing them.
    pub(super) fn stalled(&self, now: Duration, limit: Duration) -> Vec<&str> {
        let stalled = self.kinds.iter().filter(|(kind, attempts)| {
            let waiting: Duration = self.starts(kind).map(|start| now - start).sum();
            let fails_slowly = attempts.wasted + waiting >= limit / 2;
            let fails_often =
                attempts.losses >= MIN_LOSSES && now - attempts.latest_loss <= limit / 2;
            !attempts.has_returned && (fails_slowly || fails_often)
        });
        stalled.map(|(kind, _)| kind.as_str()).collect()
    }

    /// Returns the start of each operation of a kind that is in flight.
    fn starts(&self, kind: &str) -> impl Iterator<Item = Duration> {
        let pending = self
            .pending
            .values()
            .filter(move |(other, _)| other == kind);
        pending.map(|(_, start)| *start)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Mutex;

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
        let header = (Some(false), None::<()>, Ok::<_, ()>(true));
        assert!(kind_of(&(header, &write)).ends_with("Write"));
        assert_eq!(kind_of(&7), kind_of(&"Text"));
    }

    #[test]
    fn long_debug_output_is_cut_off() {
        struct Counted<'a>(&'a Cell<usize>);
        impl Debug for Counted<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.set(self.0.get() + 1);
                f.write_str("Put")
            }
        }

        let formatted = Cell::new(0);
        let long = (0..10 * MAX_DEBUG_PIECES).map(|_| Counted(&formatted));
        let long = Mutex::new(Vec::from_iter(long));
        assert_eq!(kind_of(&long), "Mutex Put");
        assert!(formatted.get() < MAX_DEBUG_PIECES);
        assert!(!long.is_poisoned());
    }

    #[test]
    fn hand_written_debug_output_has_a_kind() {
        struct Custom(fn(&mut fmt::Formatter<'_>) -> fmt::Result);
        impl Debug for Custom {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0(f)
            }
        }

        let prebuilt = Custom(|f| f.write_str(&format!("Put({:?}, {:?})", "A", vec![1; 100_000])));
        let unwrapping = Custom(|f| {
            (0..10 * MAX_DEBUG_PIECES).for_each(|_| f.write_str("Put ").unwrap());
            Ok(())
        });
        let base64 = Custom(|f| write!(f, "{{ blob: {}, op: Put }}", "QUJD+Rg/".repeat(10_000)));

        panics::ensure_hook();
        panics::capture("", || kind_of(&Custom(|_| panic!("broken")))).unwrap_err();
        for operation in [prebuilt, unwrapping, base64] {
            assert_eq!(panics::capture("", || kind_of(&operation)).unwrap(), "Put");
        }
    }

    #[test]
    fn payload_does_not_hide_a_later_variant() {
        assert_eq!(kind_of(&("X".repeat(1 << 20), Some(1))), "Some");
        assert_eq!(kind_of(&(vec![200_u8; 3000], Some(1))), "Some");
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
        lose("abandoned", &[2; MIN_LOSSES]);
        lose("unlucky", &[9; MIN_LOSSES - 1]);
        lose("failing", &[9; MIN_LOSSES]);
        lose("recovered", &[9; MIN_LOSSES]);

        progress.expect("recovered".to_owned(), true);
        progress.expect("never drawn".to_owned(), false);
        progress.invoke(2, Some("hanging".to_owned()), at(1));
        progress.invoke(3, Some("recent".to_owned()), at(9));
        progress.invoke(4, Some("slow".to_owned()), at(2));
        progress.finish(4, false, at(6));
        progress.invoke(4, Some("slow".to_owned()), at(7));

        assert_eq!(
            progress.stalled(at(10), at(10)),
            ["failing", "hanging", "slow"]
        );
    }
}
