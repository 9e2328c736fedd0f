//! Reports the fields for which `debug_redact` may have no effect.

use std::collections::{HashMap, HashSet};
use std::iter;
use std::path::Path;

use crate::descriptor::{
    Imports, Redacted, Schema, Secrecy, Source, Sources, is_map_entry, mirrored_messages, redacted,
};
use crate::graph::reachable;
use crate::model::Package;
use crate::parameters::{Parameters, any_matches};
use crate::problem::Problem;

/// Returns an error for each option that may redact a field of `packages`, but cannot be read.
pub(super) fn unreadable_options(
    packages: &[Package<'_>],
    sources: &Sources,
    parameters: &Parameters,
) -> Vec<Problem> {
    let schema = Schema::new(sources);
    let imports = Imports::new(sources);

    let mut problems = Vec::new();
    let mut usable_files = HashSet::new();
    for &source in packages.iter().flat_map(|package| &package.files) {
        let visible = imports.visible(source);

        let mut fields = Vec::new();
        for (message, mirror) in mirrored_messages(source) {
            let name = &message.full_name;
            let has_other_debug =
                parameters.is_extern(name) || any_matches(&parameters.skip_debug, name);
            if !has_other_debug && !is_map_entry(message.proto) {
                let secrecies = mirror
                    .field
                    .iter()
                    .map(|field| schema.secrecy(field, &visible));
                fields.extend(iter::zip(message.fields(), secrecies));
            }
        }

        let unknown = fields
            .iter()
            .find(|(_, secrecy)| *secrecy == Secrecy::Unknown);
        if let Some((field, _)) = unknown
            && let Some(missing) = missing_import(source, sources)
        {
            let text = format!(
                "an option may redact this field, but cannot be read because descriptors are \
                 missing, such as that of `{missing}`; include the descriptors of all imports \
                 (protoc --include_imports); with protoc 32, which omits some, write `import` \
                 instead of `import option`, or use protoc 33.1 or later"
            );
            problems.push(source.problem_of(field, text));
        }

        if !fields.is_empty() {
            usable_files.extend(visible);
        }
    }

    // protoc leaves no trace of such an option on a field, so only its declaration can be refused.
    for (file, name) in schema.stripped_secrets(&usable_files) {
        let text = format!(
            "`{name}` can hold an enum value with `debug_redact`, but protoc removes it from a \
             field's options, so `Debug` would print the field; remove `retention = \
             RETENTION_SOURCE` from `{name}`"
        );
        problems.push(Problem::in_file(file, text));
    }
    problems
}

/// Returns a direct or indirect import of `source` that has no descriptor and may declare a secret.
fn missing_import<'a>(source: &'a Source, sources: &'a Sources) -> Option<&'a str> {
    let by_name: HashMap<&str, &Source> = sources.iter().map(|file| (file.name(), file)).collect();
    let imports = reachable(source.imports(), |name| {
        by_name
            .get(name)
            .copied()
            .into_iter()
            .flat_map(Source::imports)
    });

    imports
        .into_iter()
        .filter(|name| !by_name.contains_key(name) && !is_built_in(Path::new(name)))
        .min()
}

/// Returns whether `file` comes with protoc or Gorums. Those files declare no secrets.
fn is_built_in(file: &Path) -> bool {
    file.starts_with("google/protobuf")
        || file.ends_with("gorums.proto")
        || file.ends_with("gorums_limits.proto")
}

/// Returns a warning for each redacted field of a message that comes from elsewhere.
pub(crate) fn unredacted_fields(sources: &Sources, parameters: &Parameters) -> Vec<Problem> {
    let mut warnings = Vec::new();
    for Redacted {
        source,
        message,
        fields,
    } in redacted(sources)
    {
        let name = &message.full_name;
        if any_matches(&parameters.skip_debug, name) {
            continue;
        }

        let cause = if parameters.is_extern(name) {
            "extern_path"
        } else if !parameters.messages {
            "messages=false"
        } else {
            continue;
        };

        let text = format!(
            "`debug_redact` may have no effect, because `{cause}` leaves the message to other \
             code; make sure that its `Debug` hides the field, which prost's does not, and \
             then silence this warning with `skip_debug=.{name}`"
        );
        warnings.extend(fields.iter().map(|field| source.problem_of(field, &text)));
    }
    warnings
}
