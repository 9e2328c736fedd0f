//! Combines the descriptors of the calls that write one descriptor set.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::{Call, symbols};
use crate::error::Error;
use crate::output;
use crate::source::encode_set;

/// The `out_dir` and the calls of a descriptor set.
type Writers = (PathBuf, Vec<Arc<Call>>);

static SETS: Mutex<BTreeMap<PathBuf, Writers>> = Mutex::new(BTreeMap::new());

/// Forgets the calls that wrote `path`, so that its next reader does not generate their code again.
pub(crate) fn finish_descriptor_set(path: &Path) {
    let mut sets = SETS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Ok(path) = path.canonicalize() {
        sets.remove(&path);
    }
}

/// Writes the descriptors of `call` to `file` in `out_dir`, after those of the earlier calls that
/// wrote there with the same `out_dir`.
pub(crate) fn write_descriptor_set(
    out_dir: &Path,
    file: &Path,
    call: &Arc<Call>,
) -> Result<(), Error> {
    let mut sets = SETS.lock().unwrap_or_else(PoisonError::into_inner);
    let path = out_dir.join(file);
    let out_dir = out_dir.canonicalize().map_err(Error::io(out_dir))?;
    let warn = |reason: &str| {
        output::warn(format!(
            "{} covers only the last compile_protos call, because an earlier one has another {reason}; give each call \
             its own Builder::descriptor_set_out",
            path.display()
        ));
    };
    // Only an existing file has a canonical path.
    let earlier = path.canonicalize().ok().and_then(|it| sets.remove(&it));
    let (earlier_out_dir, mut calls) = earlier.unwrap_or_default();
    calls.retain(|earlier| !call.supersedes(earlier));
    if !calls.is_empty() && earlier_out_dir != out_dir {
        warn("out_dir");
        calls.clear();
    }
    calls.push(Arc::clone(call));
    let descriptors = match symbols::union(calls.iter().map(|it| &it.descriptors)) {
        Ok(all) => all,
        Err(name) => {
            if calls.len() > 1 {
                warn(&format!("`{name}`"));
            }
            call.descriptors.clone()
        }
    };
    output::write_file(&path, &encode_set(descriptors.files))?;
    sets.extend(path.canonicalize().map(|it| (it, (out_dir, calls))));
    Ok(())
}
