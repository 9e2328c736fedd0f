//! Finds the code in an output directory that uses another call's version of a type.

use std::sync::Arc;

use protoc_gen_gorums_rs::Redeclared;

use super::{Call, Written};

/// A declaration that breaks the remaining code of a call.
#[derive(Clone)]
pub(super) struct Conflict {
    /// The position of the call among those of its directory.
    pub(super) call: usize,
    /// The declaration, with only the code that remains.
    pub(super) redeclared: Redeclared,
}

/// Returns the conflicts of `calls` once `output` is written. `record` returns the record that a
/// file then has.
pub(super) fn find<'a>(
    calls: &'a [Arc<Call>],
    output: &'a Call,
    record: impl Fn(&str) -> Option<&'a Written>,
) -> Vec<Conflict> {
    let writer = |file: &str| record(file).map(|it| &it.source.unit);
    let mut conflicts = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        let remains = |(name, file): &(String, String)| {
            let mut calls = record(file).into_iter().flat_map(|it| &it.calls);
            let provider = calls.find(|it| it.unit.generates(name, file));
            provider.is_some_and(|it| Arc::ptr_eq(it, call))
        };
        for mut redeclared in call.unit.redeclared_by(&output.unit, writer) {
            redeclared.broken.retain(remains);
            if !redeclared.broken.is_empty() {
                conflicts.push(Conflict {
                    call: index,
                    redeclared,
                });
            }
        }
    }
    conflicts
}
