//! Combines the descriptors of the calls that write one descriptor set.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::{Call, Calls};
use crate::error::Error;
use crate::output;
use crate::source::{Descriptors, declared_names, encode_set};

/// Writes the descriptors of `call` to `file` in `out_dir`, after those of the earlier calls that
/// wrote there with the same `out_dir`.
pub(crate) fn write_descriptor_set(
    out_dir: &Path,
    file: &Path,
    call: &Arc<Call>,
) -> Result<(), Error> {
    /// The `out_dir` and the calls of each set.
    static SETS: Mutex<BTreeMap<PathBuf, (PathBuf, Calls)>> = Mutex::new(BTreeMap::new());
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
    calls.retain(|_, earlier| !call.supersedes(earlier));
    if !calls.is_empty() && earlier_out_dir != out_dir {
        warn("out_dir");
        calls.clear();
    }
    calls.insert(call.number, Arc::clone(call));
    let files = union(&calls).unwrap_or_else(|name| {
        warn(&format!("`{name}`"));
        call.descriptors.files.clone()
    });
    output::write_file(&path, &encode_set(files))?;
    sets.extend(path.canonicalize().map(|it| (it, (out_dir, calls))));
    Ok(())
}

/// Returns the encoded files of all `calls`, or the name of a file or type that the set would have
/// twice.
fn union(calls: &Calls) -> Result<Vec<Vec<u8>>, String> {
    let (mut files, mut known, mut types) = (Vec::new(), HashMap::new(), HashSet::new());
    for Descriptors { names, files: own } in calls.values().map(|call| &call.descriptors) {
        for (name, file) in names.iter().zip(own) {
            match known.insert(name, file) {
                Some(other) if other == file => continue,
                Some(_) => return Err(name.clone()),
                None => files.push(file.clone()),
            }
            if let Some(name) = declared_names(file).find(|it| !types.insert(it.clone())) {
                return Err(name);
            }
        }
    }
    Ok(files)
}
