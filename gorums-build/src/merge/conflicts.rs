//! Finds the code in an output directory that uses another call's version of a type.

use std::sync::Arc;

use protoc_gen_gorums_rs::Redeclared;

use super::{Call, Written};

/// A declaration that breaks the remaining code of a call.
#[derive(Clone)]
pub(super) struct Conflict {
    /// The position of the call among those of its directory.
    pub(super) call: usize,
    /// The declaration, with only the code that remains. Its references lead from code for the
    /// original to code for the replacement.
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
    let provider = |(name, file): &(String, String)| {
        let provider = (record(file)?.calls.iter()).find(|it| it.unit.generates(name, file))?;
        calls.iter().position(|it| Arc::ptr_eq(it, provider))
    };
    let redeclared: Vec<_> = (calls.iter())
        .map(|call| call.unit.redeclared_by(&output.unit, writer))
        .collect();
    let mut conflicts = Vec::new();
    for (call, all) in redeclared.iter().enumerate() {
        for mut ours in all.iter().cloned() {
            ours.broken.retain(|it| provider(it) == Some(call));
            // A shared import can come from another call that has the original too.
            let has_original = |call: usize| {
                (redeclared[call].iter())
                    .any(|it| it.name == ours.name && !it.references.is_empty())
            };
            ours.references.retain(|it| {
                let (name, file) = &it.target;
                writer(file).is_some_and(|it| it.generates(name, file))
                    && provider(&it.user).is_some_and(has_original)
                    && !provider(&it.target).is_some_and(has_original)
            });
            if !ours.broken.is_empty() {
                conflicts.push(Conflict {
                    call,
                    redeclared: ours,
                });
            }
        }
    }
    conflicts
}
