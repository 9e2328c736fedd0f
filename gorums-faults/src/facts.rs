//! Checks the [facts](gorums_runtime::facts) that replicas and clients state.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fmt::{self, Debug, Display, Formatter};
use std::sync::{Arc, Weak};
use std::time::Duration;

use gorums_runtime::facts::Statement;

use crate::seeds::Failure;
use crate::text::{escape, shorten};
use crate::unchecked;

const MAX_VALUE_CHARS: usize = 300;

/// How much of two long values is shown before their first difference.
const CONTEXT_CHARS: usize = 60;

/// The first value of each fact.
#[derive(Default)]
pub(crate) struct Facts(HashMap<String, Claim>);

#[derive(Clone)]
struct Claim {
    author: String,
    time: Duration,
    value: String,
}

impl Claim {
    fn new(author: impl Display, time: Duration, value: String) -> Self {
        Self {
            author: author.to_string(),
            time,
            value,
        }
    }
}

/// The failure of a run in which a [fact](gorums_runtime::facts::agree) had two values.
pub struct Disagreement {
    /// The fact's name and key.
    pub(crate) subject: String,
    claims: [Claim; 2],
}

/// Returns the text that identifies a fact.
pub(crate) fn subject(name: &str, key: &str) -> String {
    match key {
        "()" => name.to_owned(),
        _ => format!("{name}[{key}]"),
    }
}

impl Facts {
    /// Checks a statement against the earlier ones. Returns whether it is the first on its subject.
    pub(crate) fn state(
        &mut self,
        author: impl Display,
        time: Duration,
        subject: String,
        value: String,
    ) -> Result<bool, Failure> {
        match self.0.entry(subject) {
            Entry::Vacant(entry) => {
                entry.insert(Claim::new(author, time, value));
                Ok(true)
            }
            Entry::Occupied(entry) if entry.get().value == value => Ok(false),
            Entry::Occupied(entry) => Err(Box::new(Disagreement {
                subject: entry.key().clone(),
                claims: [entry.get().clone(), Claim::new(author, time, value)],
            })),
        }
    }
}

/// The facts of the clusters in a scripted test. A statement does not name its cluster, so it is
/// checked only if there is just one.
#[derive(Default)]
pub(crate) struct ClusterFacts {
    /// A token for each cluster that was ever started.
    clusters: Vec<Weak<()>>,
    facts: Option<Facts>,
    pub(crate) disagreement: Option<Failure>,
}

impl ClusterFacts {
    pub(crate) fn add_cluster(&mut self, token: &Arc<()>) {
        let is_alone = self.clusters.iter().all(|other| other.strong_count() == 0);
        self.facts = is_alone.then(Facts::default);
        self.clusters.push(Arc::downgrade(token));
    }

    /// Returns the number of the latest cluster.
    pub(crate) fn current(&self) -> usize {
        self.clusters.len()
    }

    /// Checks the statements of a step that began when `cluster` was the latest.
    pub(crate) fn check(
        &mut self,
        cluster: usize,
        author: impl Display,
        now: Duration,
        statements: Vec<Statement>,
    ) {
        if cluster != self.current() {
            return;
        }

        for statement in statements {
            let Statement::Fact { name, key, value } = statement else {
                continue;
            };
            let Some(facts) = &mut self.facts else {
                unchecked::warn(
                    "facts are not checked once two clusters overlap; drop a cluster before you start the next",
                );
                return;
            };

            if let Err(failure) = facts.state(&author, now, subject(name, &key), value) {
                self.disagreement.get_or_insert(failure);
            }
        }
    }
}

impl Display for Disagreement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let subject = shorten(&self.subject, MAX_VALUE_CHARS);
        write!(f, "the fact {} has two values:", escape(&subject))?;

        let [first, second] = self.claims.each_ref().map(|claim| claim.value.chars());
        let equal_chars = first.zip(second).take_while(|(a, b)| a == b).count();
        let (skipped, ellipsis) = if equal_chars + CONTEXT_CHARS > MAX_VALUE_CHARS {
            (equal_chars - CONTEXT_CHARS, "…")
        } else {
            (0, "")
        };

        for claim in &self.claims {
            let value: String = claim.value.chars().skip(skipped).collect();
            let value = escape(&shorten(&value, MAX_VALUE_CHARS));
            let millis = claim.time.as_millis();
            let author = &claim.author;
            write!(f, "\n{millis:>6} ms: {author} states {ellipsis}{value}")?;
        }
        Ok(())
    }
}

/// Uses the `Display` output, so that `unwrap` prints a readable report.
impl Debug for Disagreement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl std::error::Error for Disagreement {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_values_are_shown_where_they_differ() {
        let mut facts = Facts::default();
        let mut state = |end| {
            let value = format!("{}{end}{}", "é".repeat(5000), "z".repeat(5000));
            facts.state("replica 1", Duration::ZERO, subject("log", "7"), value)
        };
        assert!(state("first").unwrap());
        assert!(!state("first").unwrap());

        let report = state("second\x1b").unwrap_err().to_string();
        for part in ["log[7]", "éfirstz", r"ésecond\u{1b}z"] {
            assert!(report.contains(part), "{report}");
        }
        assert!(report.len() < 1500, "{report}");
    }
}
