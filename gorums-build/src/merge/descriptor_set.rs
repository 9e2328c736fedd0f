//! Combines the descriptors of the merged calls that write one descriptor set.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::{Call, symbols};
use crate::error::Error;
use crate::output;
use crate::source::encode_set;

/// The calls that have written each set since it was last read.
static WRITERS: Mutex<BTreeMap<PathBuf, Vec<Arc<Call>>>> = Mutex::new(BTreeMap::new());

/// Records that a call has read `file`, which may be a copy of a set. The set's next reader must not
/// generate the same protos again, with other parameters.
pub(crate) fn consume_descriptor_set(file: &Path) {
    let content = fs::read(file).ok();
    let mut sets = WRITERS.lock().unwrap_or_else(PoisonError::into_inner);
    sets.retain(|path, _| fs::read(path).ok() != content);
}

/// Writes the descriptors of `call` to `path`, after those of the earlier `merged` calls that wrote
/// there.
pub(crate) fn write_descriptor_set(
    path: &Path,
    call: &Arc<Call>,
    merged: &[Arc<Call>],
) -> Result<(), Error> {
    let mut sets = WRITERS.lock().unwrap_or_else(PoisonError::into_inner);
    // Only an existing file has a canonical path.
    let earlier = path.canonicalize().ok().and_then(|it| sets.remove(&it));
    let mut writers = earlier.unwrap_or_default();
    writers.retain(|earlier| !call.supersedes(earlier));
    writers.push(Arc::clone(call));

    let files: HashSet<_> = (writers.iter())
        .filter(|it| merged.iter().any(|other| Arc::ptr_eq(it, other)))
        .flat_map(|it| &it.descriptors.files)
        .collect();
    // A call needs no merge if the others import all of its files.
    let (covered, omitted): (Vec<_>, Vec<_>) = (writers.iter())
        .map(|it| &it.descriptors)
        .partition(|it| it.files.iter().all(|file| files.contains(file)));
    let (descriptors, omission) = match symbols::union(covered) {
        Ok(all) => (
            all,
            (!omitted.is_empty()).then(|| "they are not merged".to_owned()),
        ),
        Err(name) => (
            call.descriptors.clone(),
            Some(format!("both have a `{name}`")),
        ),
    };
    if let Some(reason) = omission.filter(|_| writers.len() > 1) {
        output::warn(format!(
            "a compile_protos call overwrites {} without the protos of an earlier call, because {reason}; give each \
             call its own Builder::descriptor_set_out, or pass all protos in one call",
            path.display()
        ));
    }
    output::write_file(path, &encode_set(descriptors.files))?;
    sets.extend(path.canonicalize().map(|it| (it, writers)));
    Ok(())
}
