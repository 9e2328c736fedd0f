//! Keeps one `compile_protos` call from overwriting the output of an earlier call in the same
//! process.
//!
//! A package has one output file, and all packages share the include file. If two calls write to
//! one of these, the second generates it from the protos of both. A descriptor set is merged only
//! on request, because scripts copy or read it after each call.
//!
//! This module is frozen. Build scripts rely on its exact output, so its rules must not change.
//!
//! # Merging
//!
//! Calls are merged only if the later one would drop an item.
//!
//! * They are not merged if their parameters differ, one reads a descriptor set, or one call could
//!   not compile all their protos. Once a service is dropped, no further calls with that `out_dir`
//!   are merged.
//! * A call that repeats all protos of an earlier one and its `descriptor_set` replaces its code
//!   without a warning. Paths are compared as written. A call that reads a descriptor set generates
//!   all of it, and can silently undo earlier parameters.
//! * A merge writes all files of both calls, so the time is quadratic in the number of calls. It
//!   can undo a call in between, or change the derives of an import that another file needs.
//! * Imports come from the later call's include directories, then the earlier call's, then
//!   `PROTOC_INCLUDE`. If that causes a conflict, each call keeps its own imports if possible.
//! * A call overwrites the script's edits to the include file, and to the packages that it compiles
//!   or imports. A merge overwrites other edited files only if their code changes, and then warns.
//! * Descriptor sets are not merged if two files or symbols would have one name.
//!
//! # Conflicts
//!
//! The last declaration of a type wins, with a warning. It *conflicts* with a remaining service, or
//! a message in a proto that no other imports, if that would be encoded differently: a number or a
//! method's streaming differs, or a field's type is incompatible or narrower. Removed and renamed
//! members, and the replies of one-way methods, do not count. An item is *kept* if its file has it
//! only because of a merge.
//!
//! * [`pruning`] omits a kept item with a conflict, and the kept items that use it, until a call
//!   restores the type. It spares edited files, and items whose type has an unchanged copy in
//!   `out_dir`. [`mod@include`] omits such packages from a merged include file.
//! * For an item that is not kept, [`guards`] makes rustc refuse the file beside the new type.
//!
//! A wrong type can still compile, with a warning, if:
//!
//! * a kept item is spared, or the conflicting call does not write its file;
//! * the file has a `cfg`, or the script has moved, copied or edited it;
//! * a field reaches the type under a new name in another package;
//! * the calls do not run on the main thread, or its thread-local destructors do not run, as with
//!   musl.
//!
//! A conflict can go unnoticed if a proto imports the type's user, or if the type is extern, is
//! left to `messages=false`, is in `google.protobuf` or moves to another package. So can a new
//! `required` field, changed options, oneofs or presence, reordered enum values, two proto names
//! with one Rust name, and a message that becomes an enum.

mod code;
mod conflicts;
mod copies;
mod deferred;
mod descriptor_set;
mod guards;
mod history;
mod include;
mod pruning;
mod symbols;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protoc_gen_gorums_rs::{Parameters, Unit};

pub(crate) use self::deferred::warn;
pub(crate) use self::descriptor_set::write_descriptor_set;
pub(crate) use self::history::write_code;
use crate::error::Error;
use crate::output;
use crate::source::{Descriptors, Input};

/// A compiled `compile_protos` call.
#[derive(Debug)]
pub(crate) struct Call {
    /// The input, [located](Input::located).
    input: Input,
    descriptors: Descriptors,
    /// The text of the compiled files, at the time of the call.
    texts: Vec<Option<Vec<u8>>>,
    unit: Unit,
    /// Whether this is a merge whose calls keep imports that one call would resolve differently.
    has_own_imports: bool,
}

impl Call {
    pub(crate) fn new(
        input: Input,
        descriptors: Descriptors,
        parameters: &Parameters,
    ) -> Result<Self, Error> {
        Ok(Self {
            unit: Unit::new(&descriptors.files, &descriptors.names, parameters)?,
            texts: input.read(&descriptors.names),
            input,
            descriptors,
            has_own_imports: false,
        })
    }

    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on
    /// purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let (ours, theirs) = (&self.input, &earlier.input);
        ours.descriptor_set == theirs.descriptor_set
            && theirs.protos.iter().all(|path| ours.protos.contains(path))
    }

    /// Returns one call with the protos and include directories of both, or the reason why there is
    /// none.
    fn merge(&self, earlier: &Self) -> Result<Self, String> {
        let (ours, theirs) = (&self.input, &earlier.input);
        if self.unit.parameters() != earlier.unit.parameters() {
            return Err("they have different parameters".to_owned());
        }
        if ours.descriptor_set.is_some() || theirs.descriptor_set.is_some() {
            return Err("one of them reads a descriptor set".to_owned());
        }
        let input = Input {
            protos: union(&ours.protos, &theirs.protos),
            includes: union(&ours.includes, &theirs.includes),
            ..ours.clone()
        };
        let merged = |descriptors| {
            let mut merged = Self::new(input.clone(), descriptors, self.unit.parameters())
                .map_err(|error| error.to_string())?;
            merged.unit.reuse_code([&self.unit, &earlier.unit]);
            Ok::<_, String>(merged)
        };
        let compile = || match input.descriptors() {
            Ok(descriptors) => merged(descriptors),
            Err(error) => Err(format!("with the inputs of both, {error}")),
        };
        let Ok(own_imports) = symbols::union([&self.descriptors, &earlier.descriptors]) else {
            return compile();
        };
        // Compiling is slow, and needless if it would read the same files again.
        let is_known = (&ours.includes, &ours.compiler) == (&theirs.includes, &theirs.compiler)
            && input.read(&earlier.descriptors.names) == earlier.texts;
        if !is_known {
            // The include directories of one call can shadow an import of the other.
            let compiled = compile()?;
            if !self.is_broken_by(&compiled) && !earlier.is_broken_by(&compiled) {
                return Ok(compiled);
            }
        }
        Ok(Self {
            has_own_imports: !is_known || self.has_own_imports || earlier.has_own_imports,
            ..merged(own_imports)?
        })
    }

    /// Returns whether the declarations in `other` would change the encoding of this call's code.
    fn is_broken_by(&self, other: &Self) -> bool {
        let redeclared = self.unit.redeclared_by(&other.unit, |_| None);
        redeclared.iter().any(|it| !it.broken.is_empty())
    }
}

/// The record of an output file.
struct Written {
    /// The call that generated the file. It may be the result of a merge.
    source: Arc<Call>,
    /// The script's calls whose items the file has. An item comes from the last call that has it.
    calls: Vec<Arc<Call>>,
    /// The last call that writes the file without a merge.
    owner: Option<Arc<Call>>,
    /// The generated code, before any pruning or edits by the script.
    code: String,
    /// Whether the merge has used own imports, or left out a file that it would harm.
    avoids_conflict: bool,
    pruned: Option<Pruned>,
}

/// A file without some of its items, or an include file without some of its files.
#[derive(Clone)]
struct Pruned {
    /// The full names of the removed items.
    names: BTreeSet<String>,
    code: String,
}

impl Written {
    /// Writes the `pruned` code to `path`, or else the full code, unless the script has edited it.
    fn replace(&mut self, path: &Path, pruned: Option<Pruned>) -> Result<(), Error> {
        if (pruned.is_some() || self.pruned.is_some())
            && fs::read_to_string(path).is_ok_and(|it| self.is_unedited(&it))
        {
            let code = pruned.as_ref().map_or(&self.code, |it| &it.code);
            output::write_file(path, code.as_bytes())?;
            self.pruned = pruned;
        }
        Ok(())
    }

    fn is_pruned(&self, name: &str) -> bool {
        (self.pruned.as_ref()).is_some_and(|it| it.names.contains(name))
    }

    fn is_unedited(&self, on_disk: &str) -> bool {
        on_disk == self.code || self.pruned.as_ref().is_some_and(|it| on_disk == it.code)
    }
}

fn union(first: &[PathBuf], second: &[PathBuf]) -> Vec<PathBuf> {
    let added = second.iter().filter(|path| !first.contains(path));
    first.iter().chain(added).cloned().collect()
}
