//! The replica numbers in commands.

use gorums_runtime::NodeId;
use gorums_runtime::errors::ConfigurationError;

const ZERO_BASED_HINT: &str = "run a script that counts replicas from 0 with --zero-based";

/// The way in which commands refer to replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Numbering {
    /// By id: `1,3`, or the inclusive range `1-3`.
    Ids,
    /// By position in the client's list: `0,2`, or the half-open range `0:2`.
    ZeroBased,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SelectionError {
    #[error("{0:?} is not a replica number")]
    NotANumber(String),
    #[error("invalid selection {0:?}; write ids, as in 1,3, or a range, as in 1-3")]
    InvalidIds(String),
    #[error("invalid selection {0:?}; write positions, as in 0,2, or a range, as in 0:2")]
    InvalidPositions(String),
    #[error("there is no replica {0}; nodes lists them")]
    Unknown(String),
    #[error("there is no replica 0: ids start at 1; {ZERO_BASED_HINT}")]
    ZeroId,
    #[error("invalid selection {0:?}; write a range of ids as 1-3, or {ZERO_BASED_HINT}")]
    HalfOpenIds(String),
    #[error(transparent)]
    Configuration(#[from] ConfigurationError),
}

impl Numbering {
    /// Resolves the number of one replica in `all`.
    pub(crate) fn one(self, text: &str, all: &[NodeId]) -> Result<NodeId, SelectionError> {
        let Ok(number) = text.parse::<u32>() else {
            return Err(SelectionError::NotANumber(text.to_owned()));
        };

        let found = match self {
            Self::Ids if number == 0 => return Err(SelectionError::ZeroId),
            Self::Ids => all.iter().find(|id| id.get() == number),
            Self::ZeroBased => all.get(number as usize),
        };
        found
            .copied()
            .ok_or_else(|| SelectionError::Unknown(text.to_owned()))
    }

    /// Resolves a comma-separated list of numbers and ranges.
    pub(crate) fn many(self, text: &str, all: &[NodeId]) -> Result<Vec<NodeId>, SelectionError> {
        let mut selected = Vec::new();
        for part in text.split(',') {
            if part.parse::<u32>().is_ok() {
                selected.push(self.one(part, all)?);
                continue;
            }

            let range = match self {
                Self::Ids if part.contains(':') => {
                    return Err(SelectionError::HalfOpenIds(text.into()));
                }
                Self::Ids => id_range(part, all).ok_or(SelectionError::InvalidIds(text.into()))?,
                Self::ZeroBased => position_range(part, all)
                    .ok_or(SelectionError::InvalidPositions(text.into()))?,
            };
            if range.is_empty() {
                return Err(SelectionError::Unknown(part.to_owned()));
            }
            selected.extend(range);
        }
        Ok(selected)
    }
}

/// Resolves `FIRST-LAST`. Returns `None` if the range is malformed.
fn id_range(text: &str, all: &[NodeId]) -> Option<Vec<NodeId>> {
    let (first, last) = text.split_once('-')?;
    let first: u32 = first.parse().ok()?;
    let last: u32 = last.parse().ok()?;
    let range = first..=last;
    if range.is_empty() {
        return None;
    }

    let ids = all.iter().filter(|id| range.contains(&id.get()));
    Some(ids.copied().collect())
}

/// Resolves `[START]:[END]`. Returns `None` if the range is malformed, and no replicas if it
/// exceeds the list.
fn position_range(text: &str, all: &[NodeId]) -> Option<Vec<NodeId>> {
    let (start, end) = text.split_once(':')?;
    let start = match start {
        "" => 0,
        number => number.parse().ok()?,
    };
    let end = match end {
        "" => all.len(),
        number => number.parse().ok()?,
    };
    if start >= end {
        return None;
    }

    Some(all.get(start..end).unwrap_or_default().to_vec())
}

#[cfg(test)]
mod tests {
    use super::Numbering::{Ids, ZeroBased};
    use super::*;

    fn select(numbering: Numbering, text: &str) -> Result<Vec<u32>, SelectionError> {
        let selected = numbering.many(text, &[1, 2, 3, 7].map(NodeId::new))?;
        Ok(selected.into_iter().map(NodeId::get).collect())
    }

    #[test]
    fn lists_and_ranges_select_replicas() {
        for (numbering, text, selected) in [
            (Ids, "1", &[1][..]),
            (Ids, "7,2", &[7, 2]),
            (Ids, "2-3", &[2, 3]),
            (Ids, "1,3-9", &[1, 3, 7]),
            (ZeroBased, "0", &[1]),
            (ZeroBased, "3,1", &[7, 2]),
            (ZeroBased, "1:3", &[2, 3]),
            (ZeroBased, ":2", &[1, 2]),
            (ZeroBased, "2:", &[3, 7]),
            (ZeroBased, ":", &[1, 2, 3, 7]),
        ] {
            assert_eq!(select(numbering, text), Ok(selected.to_vec()), "{text}");
        }
    }

    #[test]
    fn invalid_selections_are_explained() {
        for (numbering, texts, hint) in [
            (Ids, &["", "a", "1,", "1-b", "-1", "3-1"][..], "write ids"),
            (Ids, &["4", "4-6"], "nodes lists them"),
            (Ids, &["0", "2,0", "0:2", "1:3", ":"], "--zero-based"),
            (
                ZeroBased,
                &["", "1-3", "1:b", "2:2", "5:"],
                "write positions",
            ),
            (ZeroBased, &["4", "1:6"], "nodes lists them"),
        ] {
            for text in texts {
                let error = select(numbering, text).unwrap_err().to_string();
                assert!(error.contains(hint), "{text}: {error}");
            }
        }

        assert_eq!(
            Ids.one("one", &[]),
            Err(SelectionError::NotANumber("one".into()))
        );
    }
}
