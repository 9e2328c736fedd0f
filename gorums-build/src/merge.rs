//! Keeps one `compile_protos` call from overwriting the output of an earlier call in the same process.
//!
//! A package has one output file, and so do the include file and the descriptor set. If two calls write to one file, the
//! second generates it from the descriptors of both.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use protoc_gen_gorums_rs::{GeneratedFile, MergeError, Parameters, Unit};

use crate::error::Error;
use crate::output;
use crate::source::{Descriptors, Input, encode_set};

/// A compiled `compile_protos` call.
#[derive(Debug)]
pub(crate) struct Call {
    /// The position among the calls of this process.
    number: usize,
    input: Input,
    parameters: Parameters,
    descriptors: Descriptors,
    unit: Unit,
}

/// Calls by their numbers.
type Calls = BTreeMap<usize, Arc<Call>>;

/// Returns the calls that each output file covers.
fn writers() -> MutexGuard<'static, BTreeMap<PathBuf, Calls>> {
    static WRITERS: Mutex<BTreeMap<PathBuf, Calls>> = Mutex::new(BTreeMap::new());
    WRITERS.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Call {
    pub(crate) fn new(
        input: Input,
        descriptors: Descriptors,
        parameters: &Parameters,
    ) -> Result<Self, Error> {
        static CALLS: AtomicUsize = AtomicUsize::new(0);
        Ok(Self {
            number: CALLS.fetch_add(1, Ordering::Relaxed),
            unit: Unit::new(&descriptors.files, &descriptors.names, parameters)?,
            parameters: parameters.clone(),
            input,
            descriptors,
        })
    }

    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let paths = self.input.paths();
        self.input.descriptor_set == earlier.input.descriptor_set
            && (earlier.input.paths().iter()).all(|path| paths.contains(path))
    }

    /// Reads the call's files again. Returns the call itself if that fails.
    fn reload(self: &Arc<Self>) -> Arc<Self> {
        let descriptors = self.input.descriptors();
        match descriptors.and_then(|it| Self::new(self.input.clone(), it, &self.parameters)) {
            Ok(call) => Arc::new(Self {
                number: self.number,
                ..call
            }),
            Err(_) => Arc::clone(self),
        }
    }

    /// Merges this call with the `earlier` ones.
    fn merge(&self, earlier: &mut Calls) -> Result<Unit, MergeError> {
        let merge = |earlier: &Calls| {
            let units: Vec<_> = earlier.values().map(|call| &call.unit).collect();
            self.unit.merge(&units)
        };
        match merge(earlier) {
            // A shared import may have been edited between the calls.
            Err(MergeError::Conflict(_)) => {
                earlier.values_mut().for_each(|call| *call = call.reload());
                merge(earlier)
            }
            result => result,
        }
    }
}

/// Writes the code of `call`, merged with that of the earlier calls whose files it would overwrite.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let mut files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let mut writers = writers();
    let mut merged = Calls::new();
    // A merge can add files that belong to yet another call, so start over after each one.
    let warnings = 'scan: loop {
        let mut warnings = Vec::new();
        for file in &files {
            let path = directory.join(&file.name);
            let mut earlier = writers.get(&path).cloned().unwrap_or_default();
            earlier.retain(|number, it| !merged.contains_key(number) && !call.supersedes(it));
            let old = (!earlier.is_empty()).then(|| fs::read_to_string(&path));
            let Some(old) = old.and_then(Result::ok).filter(|old| *old != file.content) else {
                continue;
            };
            earlier.extend(merged.clone());
            let reason = match call.merge(&mut earlier).map(|unit| unit.generate()) {
                Ok(Ok(all)) => {
                    (files, merged) = (all, earlier);
                    continue 'scan;
                }
                Ok(Err(problems)) => problems.to_string(),
                Err(MergeError::Parameters) => "they have different parameters".to_owned(),
                // The code of the earlier call would compile, but send the wrong type.
                Err(MergeError::Conflict(item)) => {
                    let reason = "their .proto files declare it differently".to_owned();
                    return Err(Error::Overwrite { path, item, reason });
                }
            };
            // This is no error, because the program may not use the item. If it does, it fails to compile.
            warnings.extend(lost_item(&old, &file.content).map(|item| Error::Overwrite {
                path,
                item: item.trim().to_owned(),
                reason,
            }));
        }
        break warnings;
    };
    warnings.iter().for_each(output::warn);
    output::write(&directory, &files)?;
    merged.insert(call.number, Arc::clone(call));
    for GeneratedFile { name, .. } in files {
        writers.insert(directory.join(name), merged.clone());
    }
    Ok(())
}

/// Writes the descriptors of `call` to `path`, after those of the earlier calls that wrote there.
pub(crate) fn write_descriptor_set(path: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let mut writers = writers();
    let key = std::path::absolute(path).map_err(Error::io(path))?;
    let calls = writers.entry(key).or_default();
    calls.retain(|_, earlier| path.exists() && !call.supersedes(earlier));
    calls.insert(call.number, Arc::clone(call));
    let files = union(calls).unwrap_or_else(|name| {
        output::warn(format!(
            "{} covers only the last compile_protos call, because an earlier one has another {name}; give each call \
             its own Builder::descriptor_set_out",
            path.display()
        ));
        call.descriptors.files.clone()
    });
    output::write_file(path, &encode_set(files))
}

/// Returns the encoded files of all `calls`, or a name that stands for different files.
fn union(calls: &Calls) -> Result<Vec<Vec<u8>>, &str> {
    let (mut files, mut known) = (Vec::new(), HashMap::new());
    for Descriptors { names, files: own } in calls.values().map(|call| &call.descriptors) {
        for (name, file) in names.iter().zip(own) {
            match known.insert(name, file) {
                None => files.push(file.clone()),
                Some(other) if other == file => {}
                Some(_) => return Err(name),
            }
        }
    }
    Ok(files)
}

/// Prints the warnings about `call` when this thread ends. Only then is the whole input known.
pub(crate) fn warn_at_exit(call: &Arc<Call>) {
    struct Pending(RefCell<Vec<Arc<Call>>>);

    impl Drop for Pending {
        fn drop(&mut self) {
            let units: Vec<_> = self.0.get_mut().iter().map(|call| &call.unit).collect();
            Unit::warnings(&units).iter().for_each(output::warn);
        }
    }

    thread_local!(static PENDING: Pending = const { Pending(RefCell::new(Vec::new())) });
    // This fails only in another destructor of the thread.
    let _ = PENDING.try_with(|pending| pending.0.borrow_mut().push(Arc::clone(call)));
}

/// Returns an item that `old` declares and `new` does not, preferably a service.
fn lost_item<'a>(old: &'a str, new: &str) -> Option<&'a str> {
    let kept: HashSet<_> = items(new).collect();
    items(old)
        .filter(|item| !kept.contains(item))
        .min_by_key(|item| !is_service(item))
}

/// Returns the first line of each item in generated code, without its body.
fn items(code: &str) -> impl Iterator<Item = &str> {
    const STARTS: [&str; 4] = ["pub struct ", "pub enum ", "pub mod ", "include!"];
    code.lines()
        .filter(|line| {
            STARTS
                .iter()
                .any(|start| line.trim_start().starts_with(start))
        })
        .map(|line| line.trim_end_matches([' ', '{', '}']))
}

fn is_service(item: &str) -> bool {
    item.ends_with("_gorums")
}
