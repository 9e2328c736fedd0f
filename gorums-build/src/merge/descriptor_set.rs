//! Writes a descriptor set that earlier calls may have written too.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::{Call, symbols};
use crate::error::Error;
use crate::output;
use crate::source::encode_set;

/// Writes the descriptors of `call` to `path`. With `merge`, they follow those of the earlier calls
/// that wrote there. Warns if the set loses a file.
pub(crate) fn write_descriptor_set(
    path: &Path,
    call: &Arc<Call>,
    merge: bool,
) -> Result<(), Error> {
    static WRITERS: Mutex<BTreeMap<PathBuf, Vec<Arc<Call>>>> = Mutex::new(BTreeMap::new());
    let mut sets = WRITERS.lock().unwrap_or_else(PoisonError::into_inner);
    // Only an existing file has a canonical path.
    let earlier = path.canonicalize().ok().and_then(|it| sets.remove(&it));
    let mut writers = earlier.unwrap_or_default();
    writers.retain(|earlier| !call.supersedes(earlier));
    writers.push(Arc::clone(call));

    let all = || writers.iter().map(|it| &it.descriptors);
    let union = if merge {
        symbols::union(all()).map_err(|name| format!("both have a `{name}`, so"))
    } else {
        Err("enable Builder::merge_descriptor_sets, or".to_owned())
    };
    let descriptors = union.unwrap_or_else(|remedy| {
        let kept: HashSet<_> = call.descriptors.files.iter().collect();
        if all().flat_map(|it| &it.files).any(|it| !kept.contains(it)) {
            output::warn(format!(
                "a compile_protos call overwrites {} without the protos of an earlier call; {remedy} give each call its \
                 own Builder::descriptor_set_out",
                path.display()
            ));
        }
        call.descriptors.clone()
    });
    output::write_file(path, &encode_set(descriptors.files))?;
    sets.extend(path.canonicalize().map(|it| (it, writers)));
    Ok(())
}
