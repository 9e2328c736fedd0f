//! Detects the copies that a script makes of its output, to keep an earlier version of a type.

use std::fs;
use std::path::Path;

use super::Call;

/// Returns whether `directory` has the code that `call` generates for `file` under another name.
pub(super) fn has_copy(directory: &Path, call: &Call, file: &str) -> bool {
    let generated = call.unit.generate().unwrap_or_default();
    let original = generated.iter().find(|it| it.name == file);
    original.is_some_and(|it| contains(directory, &it.content, &directory.join(file)))
}

/// Searches `directory` and its subdirectories for `content`, without following links.
fn contains(directory: &Path, content: &str, except: &Path) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| match entry.metadata() {
        Ok(it) if it.is_dir() => contains(&entry.path(), content, except),
        Ok(it) if it.len() == content.len() as u64 && entry.path() != except => {
            fs::read_to_string(entry.path()).is_ok_and(|it| it == content)
        }
        _ => false,
    })
}
