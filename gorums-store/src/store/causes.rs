//! The causes of failed writes, for the message of [`StoreError::Write`](super::StoreError::Write).
//!
//! That variant has no field for a cause, and a new field would break the programs that match on
//! it.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

const MAX_FILES: usize = 256;

/// The latest cause for each file, newest first.
static CAUSES: Mutex<VecDeque<(PathBuf, String)>> = Mutex::new(VecDeque::new());

pub(super) fn record(path: &Path, cause: String) {
    let mut causes = CAUSES.lock().unwrap_or_else(PoisonError::into_inner);
    causes.retain(|(file, _)| file != path);
    causes.push_front((path.to_owned(), cause));
    causes.truncate(MAX_FILES);
}

/// Returns the latest cause for `path` and a separator, or an empty string.
pub(super) fn prefix(path: &Path) -> String {
    let causes = CAUSES.lock().unwrap_or_else(PoisonError::into_inner);
    let latest = causes.iter().find(|(file, _)| file == path);
    latest.map_or_else(String::new, |(_, cause)| format!("{cause}; "))
}
