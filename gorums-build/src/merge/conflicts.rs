//! Finds the code in an output directory that uses another call's version of a type.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

use protoc_gen_gorums_rs::{GeneratedFile, Item, Redeclared};

use super::pruning::Removals;
use super::{Call, Written};

/// A declaration that breaks the remaining code of a call.
#[derive(Clone)]
pub(super) struct Conflict {
    pub(super) call: Arc<Call>,
    /// The declaration, with only the code that remains.
    pub(super) redeclared: Redeclared,
}

impl Conflict {
    /// Returns whether one of `others` has the same call and declaration.
    pub(super) fn is_among(&self, others: &[Self]) -> bool {
        let mut of_call = others.iter().filter(|it| Arc::ptr_eq(&it.call, &self.call));
        of_call.any(|it| it.redeclared.name == self.redeclared.name)
    }

    /// Returns whether `file` has code that sends a wrong type, or a type on the way from such code
    /// to the declaration's file.
    pub(super) fn affects(&self, file: &GeneratedFile) -> bool {
        let mut way = self.redeclared.references.values().map(|it| &it.file);
        self.redeclared.broken.iter().any(|it| it.file == file.name)
            || (file.name != self.redeclared.file && way.any(|it| *it == file.name))
    }

    /// Returns a warning, unless all broken items are among the `removals`.
    pub(super) fn warning(&self, directory: &Path, removals: &Removals) -> Option<String> {
        let Redeclared { name, broken, .. } = &self.redeclared;
        let user = broken.iter().find(|it| !removals.contains_key(it))?;
        Some(format!(
            "`{}` in {} sends a wrong type beside the `{name}` of a later compile_protos call; \
             give each call its own Builder::out_dir",
            user.name,
            directory.join(&user.file).display()
        ))
    }
}

/// Returns the conflicts of `calls` once `output` is written. `record` returns the record that a
/// file then has.
pub(super) fn find<'a>(
    calls: &'a [Arc<Call>],
    output: &'a Call,
    record: impl Fn(&str) -> Option<&'a Written>,
) -> Vec<Conflict> {
    let writer = |file: &str| record(file).map(|it| &it.source.unit);
    let redeclared = |call: &'a Arc<Call>| call.unit.redeclared_by(&output.unit, writer);
    let all: Vec<_> = calls.iter().map(redeclared).collect();
    let affected: Vec<HashSet<_>> = (all.iter())
        .map(|of_call| of_call.iter().flat_map(|it| &it.affected).collect())
        .collect();
    // The indices of the calls that have an item in its file.
    let providers = |Item { name, file }: &Item| {
        let of_file = record(file).map_or(&[][..], |it| &it.calls);
        let has_item = |call: &Arc<Call>| {
            of_file.iter().any(|it| Arc::ptr_eq(it, call)) && call.unit.generates(name, file)
        };
        Vec::from_iter((0..calls.len()).filter(|it| has_item(&calls[*it])))
    };
    let mut conflicts = Vec::new();
    for (index, of_call) in all.iter().enumerate() {
        for mut redeclared in of_call.iter().cloned() {
            (redeclared.broken).retain(|item| providers(item).last() == Some(&index));
            // An import can be right for another call.
            redeclared.affected.retain(|item| {
                let providers = providers(item);
                providers.contains(&index)
                    && providers.iter().all(|it| affected[*it].contains(item))
            });
            if !redeclared.broken.is_empty() {
                let call = Arc::clone(&calls[index]);
                conflicts.push(Conflict { call, redeclared });
            }
        }
    }
    conflicts
}
