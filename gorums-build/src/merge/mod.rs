//! Keeps one `compile_protos` call from overwriting the output of an earlier call in the same
//! process.
//!
//! A package has one output file, and so do the include file and the descriptor set. If two calls
//! write to one file, the second generates it from the descriptors of both.

mod code;
mod descriptor_set;

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;

use protoc_gen_gorums_rs::{Coverage, Parameters, Unit};

pub(crate) use self::code::write_code;
pub(crate) use self::descriptor_set::write_descriptor_set;
use crate::error::Error;
use crate::output;
use crate::source::{Descriptors, Input, declared_names};

/// A compiled `compile_protos` call.
#[derive(Debug)]
pub(crate) struct Call {
    /// The position among the calls of this process.
    number: usize,
    input: Input,
    /// The location of each proto on disk.
    paths: Vec<PathBuf>,
    descriptors: Descriptors,
    /// See [`listed_names`].
    listed: HashMap<String, (PathBuf, String)>,
    unit: Unit,
    /// The files that this call writes if it is not merged.
    outputs: OnceLock<HashSet<String>>,
    /// Whether a conflicting call has overwritten a part of the output. A merge would bring the
    /// conflict back.
    is_displaced: AtomicBool,
}

/// Calls by their numbers.
type Calls = BTreeMap<usize, Arc<Call>>;

impl Call {
    pub(crate) fn new(
        input: Input,
        descriptors: Descriptors,
        parameters: &Parameters,
    ) -> Result<Self, Error> {
        static CALLS: AtomicUsize = AtomicUsize::new(0);
        let paths = input.paths();
        Ok(Self {
            number: CALLS.fetch_add(1, Ordering::Relaxed),
            unit: Unit::new(&descriptors.files, &descriptors.names, parameters)?,
            listed: listed_names(&paths, &descriptors),
            paths,
            input,
            descriptors,
            outputs: OnceLock::new(),
            is_displaced: AtomicBool::new(false),
        })
    }

    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on
    /// purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let (names, earlier_names) = (&self.descriptors.names, &earlier.descriptors.names);
        self.input.descriptor_set == earlier.input.descriptor_set
            && if earlier.paths.is_empty() {
                earlier_names.iter().all(|name| names.contains(name))
            } else {
                earlier.paths.iter().all(|path| self.paths.contains(path))
            }
    }

    /// Returns whether the calls compile alternatives, such as `v1/api.proto` and `v2/api.proto`.
    /// Scripts copy the output after each such call, because no release has merged them.
    fn is_alternative_to(&self, earlier: &Self) -> bool {
        let clashes = |(name, proto)| earlier.listed.get(name).is_some_and(|it| it != proto);
        self.listed.iter().any(clashes) && !self.compiles_with(earlier)
    }

    /// Returns whether one compiler run accepts the protos of both calls.
    fn compiles_with(&self, earlier: &Self) -> bool {
        let join = |first: &[PathBuf], second: &[PathBuf]| {
            let added = second.iter().filter(|it| !first.contains(it));
            first.iter().chain(added).cloned().collect()
        };
        let both = Input {
            protos: join(&self.paths, &earlier.paths),
            includes: join(&self.input.includes, &earlier.input.includes),
            ..self.input.clone()
        };
        both.descriptors().is_ok()
    }
}

/// Maps the import names and declarations of the protos at `paths` to their path and import name.
fn listed_names(
    paths: &[PathBuf],
    descriptors: &Descriptors,
) -> HashMap<String, (PathBuf, String)> {
    let mut listed = HashMap::new();
    for (name, file) in descriptors.names.iter().zip(&descriptors.files) {
        if let Some(path) = paths.iter().find(|path| path.ends_with(name)) {
            let path = path.canonicalize().unwrap_or_else(|_| path.clone());
            let names = declared_names(file).chain([name.clone()]);
            listed.extend(names.map(|it| (it, (path.clone(), name.clone()))));
        }
    }
    listed
}

/// Prints the warnings about `call`. The main thread does so when it ends, because only then is the
/// whole input known.
pub(crate) fn warn(call: &Arc<Call>) {
    struct Pending(RefCell<Vec<Arc<Call>>>);

    impl Drop for Pending {
        fn drop(&mut self) {
            let units: Vec<_> = self.0.get_mut().iter().map(|call| &call.unit).collect();
            Unit::warnings(&units, Coverage::Whole)
                .iter()
                .for_each(output::warn);
        }
    }

    thread_local!(static PENDING: Pending = const { Pending(RefCell::new(Vec::new())) });
    let defer = |pending: &Pending| pending.0.borrow_mut().push(Arc::clone(call));
    // Another thread may not end before the process does.
    if thread::current().name() != Some("main") || PENDING.try_with(defer).is_err() {
        Unit::warnings(&[&call.unit], Coverage::Part)
            .iter()
            .for_each(output::warn);
    }
}
