//! Finds the packages that generated code needs, and that the include file would lack.

use std::collections::{HashMap, HashSet};

use super::packages::has_module;
use crate::descriptor::{Source, Sources};
use crate::model::{self, Package};
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// The field number in `FileDescriptorProto`.
const DEPENDENCY: i32 = 3;

/// One problem for each missing package.
#[derive(Default)]
pub(crate) struct MissingPackages {
    pub(crate) errors: Vec<Problem>,
    /// The problems of files without a missing direct import. For compatibility, a program may
    /// supply these modules beside the include file.
    pub(crate) warnings: Vec<Problem>,
}

pub(crate) fn missing_packages(sources: &Sources, parameters: &Parameters) -> MissingPackages {
    let mut missing = MissingPackages::default();
    if parameters.included_by().is_none() {
        return missing;
    }
    let packages = model::read(sources, parameters, &mut Problems::default());
    let is_generated = |file: &Source| packages.iter().any(|it| it.name == file.package());
    let absent = (sources.iter()).filter(|it| !is_generated(it) && has_module(it, parameters));
    let mut file_of_type = HashMap::new();
    for file in absent.clone() {
        let root = file.element();
        let messages = root.all_messages().into_iter().map(|it| it.full_name);
        let types = messages.chain(root.all_enums().into_iter().map(|it| it.full_name));
        let types = types.filter(|it| !parameters.is_extern(it));
        file_of_type.extend(types.map(|it| (it, file)));
    }
    let mut reported = HashSet::new();
    for (file, name) in packages.iter().flat_map(|it| used_types(it, parameters)) {
        let name = name.trim_start_matches('.');
        let Some(import) = file_of_type.get(name) else {
            continue;
        };
        let index_of = |import: &Source| {
            let mut imports = file.proto.dependency.iter().zip(0..);
            imports.find_map(|(name, index)| (name == import.name()).then_some(index))
        };
        let is_error = absent.clone().find_map(index_of).is_some();
        if !reported.insert((import.package(), is_error)) {
            continue;
        }
        let text = format!(
            "package `{}` is imported but not generated, so `{name}` would be missing from the include file; \
             pass its files to the same protoc run (for buf, set `strategy: all`), or set `extern_path`",
            import.package()
        );
        let line = index_of(import).and_then(|index| file.line(&[DEPENDENCY, index]));
        let problem = Problem::in_file(file.name(), text).at(line);
        if is_error {
            missing.errors.push(problem);
        } else {
            missing.warnings.push(problem);
        }
    }
    missing
}

/// Returns each file of `package` with each type that its generated fields and methods name.
fn used_types<'a>(package: &'a Package<'_>, parameters: &Parameters) -> Vec<(&'a Source, &'a str)> {
    let mut used = Vec::new();
    let mut services = package.services.iter();
    for &file in &package.files {
        let mut messages = file.element().all_messages();
        messages.retain(|it| parameters.messages && !parameters.is_extern(&it.full_name));
        let fields = messages.iter().flat_map(|it| &it.proto.field);
        used.extend(fields.map(|it| (file, it.type_name())));
        for (declared, service) in file.proto.service.iter().zip(&mut services) {
            let sent = (declared.method.iter()).flat_map(|it| [it.input_type(), it.output_type()]);
            let custom = (service.methods.iter()).filter_map(|it| it.custom_return_type.as_deref());
            used.extend(sent.chain(custom).map(|it| (file, it)));
        }
    }
    used
}
