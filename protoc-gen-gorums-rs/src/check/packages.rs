//! Checks package names.

use std::collections::HashMap;

use super::Scope;
use crate::cargo_crate::{RESERVED, feature_name};
use crate::descriptor::{Source, Sources, WELL_KNOWN};
use crate::model::Package;
use crate::names;
use crate::output;
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// The field number in `FileDescriptorProto`.
const PACKAGE: i32 = 2;

/// Reports packages whose module, file or feature name is invalid or already taken.
pub(super) fn check(packages: &[Package<'_>], parameters: &Parameters, problems: &mut Problems) {
    let mut owners = taken_names(parameters);
    for package in packages {
        let mut parts = package.name.split('.');
        if let Some(part) = parts.find(|part| is_unusable(part)) {
            let text =
                format!("segment `{part}` cannot be converted to a Rust identifier; use letters");
            let files = package.files.iter();
            problems.extend(files.map(|file| package_problem(file, &text)));
            continue;
        }

        let Some(file) = package.files.first() else {
            continue;
        };
        let name = output::file_name(package, parameters);
        let subject = format!("package `{}`", package.name);
        if let Some(other) = owners.insert(name.clone(), subject) {
            let text = format!("output file `{name}` conflicts with {other}; rename one");
            problems.push(package_problem(file, &text));
        }

        let feature = feature_name(&package.name, parameters);
        if parameters.gen_crate.is_some() && RESERVED.contains(&feature.as_str()) {
            let text = format!("the feature name `{feature}` is reserved; rename the package");
            problems.push(package_problem(file, &text));
        }
    }
}

/// Returns a warning for each requested file whose declarations get no code, because its package is
/// reserved.
pub(crate) fn skipped_files(sources: &Sources, parameters: &Parameters) -> Vec<Problem> {
    let generated = sources.packages(parameters);
    sources
        .iter()
        .filter(|file| sources.is_requested(file) && !generated.contains_key(file.package()))
        .filter_map(|file| {
            let name = first_user_declaration(file, parameters)?;
            let text =
                format!("this package is reserved, so `{name}` gets no code; rename the package");
            Some(package_problem(file, &text))
        })
        .collect()
}

/// Returns the full name of a declaration that shows `file` to be a user's own.
fn first_user_declaration(file: &Source, parameters: &Parameters) -> Option<String> {
    let root = file.element();
    if let Some(service) = root.services().into_iter().next() {
        return Some(service.full_name);
    }

    // The well-known files declare types, and so may a copy of gorums.proto, for its options.
    if file.package() == WELL_KNOWN || !file.proto.extension.is_empty() {
        return None;
    }

    let messages = root.all_messages().into_iter().map(|item| item.full_name);
    let enums = root.all_enums().into_iter().map(|item| item.full_name);
    messages
        .chain(enums)
        .find(|name| !parameters.is_extern(name))
}

/// Creates a problem located at the file's `package` statement.
fn package_problem(file: &Source, text: &str) -> Problem {
    let subject = format!("package `{}`", file.package());
    file.problem(&[PACKAGE], &subject, text)
}

/// Returns the reserved file names, each with a description of its owner.
fn taken_names(parameters: &Parameters) -> HashMap<String, String> {
    let mut taken = HashMap::new();
    if let Some(name) = parameters.included_by() {
        let owner = match parameters.include_file {
            Some(_) => "parameter `include_file`",
            None => "the crate root (see `include_file`)",
        };
        taken.insert(name.to_owned(), owner.to_owned());
    }

    if parameters.gen_crate.is_some() {
        for binary in ["src/main.rs", "src/bin/bin.rs"] {
            taken.insert(binary.to_owned(), "a binary target of the crate".to_owned());
        }
    }

    taken
}

/// Creates the scope of a package's module, with the names of its subpackages reserved.
pub(super) fn scope(package: &Package<'_>, sources: &Sources, parameters: &Parameters) -> Scope {
    let mut scope = Scope::default();
    let outer = package.modules();
    for file in sources.iter().filter(|file| has_module(file, parameters)) {
        let modules = names::package_modules(file.package());
        if let Some([module, ..]) = modules.strip_prefix(outer.as_slice()) {
            let parts = file.package().split('.').take(outer.len() + 1);
            let name = parts.collect::<Vec<_>>().join(".");
            scope.reserve(module.clone(), format!("package `{name}`"));
        }
    }
    scope
}

/// Returns whether `file` contributes code to its package's module.
pub(super) fn has_module(file: &Source, parameters: &Parameters) -> bool {
    let package = file.package();
    let is_elsewhere = match package {
        "gorums" => true,
        "google.protobuf" if !parameters.compile_well_known_types => true,
        _ => parameters.is_extern(package),
    };

    let proto = &file.proto;
    let has_types = !proto.message_type.is_empty() || !proto.enum_type.is_empty();
    !is_elsewhere && (has_types || !proto.service.is_empty())
}

/// Returns whether a package name segment is invalid as a module name. The unnamed package has one
/// empty segment.
fn is_unusable(part: &str) -> bool {
    !part.is_empty() && names::is_unusable(part)
}
