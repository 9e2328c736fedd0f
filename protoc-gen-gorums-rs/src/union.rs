//! Combines the files of separate compiler runs.
//!
//! Each run has resolved its imports in its own directories. One name may thus stand for different
//! files, and one file may have different names.

use std::collections::{HashMap, HashSet};

use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FieldDescriptorProto};

use crate::descriptor::{Source, Sources, WELL_KNOWN};
use crate::names;
use crate::parameters::Parameters;

/// The numbers of the fields in `FileDescriptorProto` that hold messages, enums and services.
const MESSAGES: i32 = 4;
const ENUMS: i32 = 5;
const SERVICES: i32 = 6;

/// Combines `runs`, the latest first. Of several declarations with one name, the latest wins. A
/// file whose name is taken gets another one.
///
/// Most of an import is unused. In the packages of the latest run, an earlier import therefore
/// loses the declarations that cannot stand beside the winning ones.
pub(crate) fn union<'a>(
    runs: impl Iterator<Item = &'a Sources>,
    parameters: &Parameters,
) -> Sources {
    let (mut files, mut to_generate) = (Vec::new(), HashSet::new());
    let mut originals = HashMap::<&str, &Source>::new();
    let mut owners = HashMap::<String, String>::new();
    let (mut latest_packages, mut prunable) = (HashSet::new(), HashSet::new());
    for (number, run) in runs.enumerate() {
        if number == 0 {
            latest_packages.extend(run.iter().map(Source::package));
        }
        let imported: HashSet<_> = run.iter().flat_map(imports).map(String::as_str).collect();
        let mut renamed = HashMap::new();
        for original in run.iter() {
            let mut name = original.name().to_owned();
            let imports_renamed = imports(original).any(|it| renamed.contains_key(&**it));
            let is_known = originals.get(&*name).is_some_and(|it| {
                // Compilers differ in their copies of the well-known types.
                original.package() == WELL_KNOWN
                    || (!imports_renamed
                        && it.proto == original.proto
                        && it.mirror == original.mirror)
            });
            if !is_known {
                if originals.contains_key(&*name) {
                    name = format!("{name} ({number})");
                    renamed.insert(original.name(), name.clone());
                }
                originals.entry(original.name()).or_insert(original);
                let mut file = original.clone();
                file.rename(&name, &renamed);
                // Removing from the back keeps the other paths valid.
                for (full_name, path) in original.declarations().into_iter().rev() {
                    match owners.get(&full_name) {
                        Some(owner) => file.replace_with_import(&path, owner),
                        None => drop(owners.insert(full_name, name.clone())),
                    }
                }
                if number > 0
                    && imported.contains(original.name())
                    && latest_packages.contains(original.package())
                {
                    prunable.insert(files.len());
                }
                files.push(file);
            }
            if run.is_requested(original) {
                to_generate.insert(name);
            }
        }
    }
    remove_rust_namesakes(&mut files, &prunable, parameters);
    while remove_dangling(&mut files, &prunable) {}
    Sources::new(files, to_generate)
}

/// Removes the declarations whose Rust name is taken from the files at the indices in `prunable`.
fn remove_rust_namesakes(files: &mut [Source], prunable: &HashSet<usize>, parameters: &Parameters) {
    let mut taken = HashSet::new();
    for (index, file) in files.iter_mut().enumerate() {
        for (full_name, path) in file.generated_declarations(parameters).into_iter().rev() {
            let (package, name) = full_name.rsplit_once('.').unwrap_or(("", &full_name));
            let rust_name = (
                package.to_owned(),
                path[0] == SERVICES,
                names::upper_camel(name),
            );
            if !taken.insert(rust_name) && prunable.contains(&index) {
                file.remove(&path);
            }
        }
    }
}

/// Removes the messages that need a missing type or default value from the files at the indices in
/// `prunable`. Returns whether there were any.
fn remove_dangling(files: &mut [Source], prunable: &HashSet<usize>) -> bool {
    let (mut messages, mut enums) = (HashSet::new(), HashMap::new());
    for file in files.iter().map(Source::element) {
        messages.extend(file.all_messages().into_iter().map(|it| it.full_name));
        let all_enums = file.all_enums().into_iter();
        enums.extend(all_enums.map(|it| (it.full_name, it.proto.value.clone())));
    }
    let is_dangling = |field: &FieldDescriptorProto| {
        let name = field.type_name().trim_start_matches('.');
        match field.r#type() {
            Type::Message | Type::Group => !messages.contains(name),
            Type::Enum => enums.get(name).is_none_or(|values| {
                let default = &field.default_value;
                default.is_some() && values.iter().all(|it| it.name != *default)
            }),
            _ => false,
        }
    };
    let mut has_removed = false;
    for &index in prunable {
        let mut dangling = files[index].element().messages();
        dangling.retain(|it| has_field(it.proto, &is_dangling));
        let paths: Vec<_> = dangling.into_iter().rev().map(|it| it.path).collect();
        for path in paths {
            files[index].remove(&path);
            has_removed = true;
        }
    }
    has_removed
}

/// Returns whether a field of `message` or of its nested messages satisfies `predicate`.
fn has_field(
    message: &DescriptorProto,
    predicate: &impl Fn(&FieldDescriptorProto) -> bool,
) -> bool {
    message.field.iter().any(predicate)
        || (message.nested_type.iter()).any(|it| has_field(it, predicate))
}

impl Source {
    /// Returns the [`declarations`](Self::declarations) that get code with these `parameters`.
    pub(crate) fn generated_declarations(
        &self,
        parameters: &Parameters,
    ) -> Vec<(String, Vec<i32>)> {
        let mut declarations = self.declarations();
        declarations.retain(|(name, path)| {
            path[0] == SERVICES || (parameters.messages && !parameters.is_extern(name))
        });
        declarations
    }

    /// Gives the file a `name`, and its imports their `renamed` ones.
    fn rename(&mut self, name: &str, renamed: &HashMap<&str, String>) {
        self.proto.name = Some(name.to_owned());
        for import in (self.proto.dependency.iter_mut()).chain(&mut self.mirror.option_dependency) {
            if let Some(name) = renamed.get(&**import) {
                import.clone_from(name);
            }
        }
    }

    /// Removes the top-level declaration at `path`.
    fn remove(&mut self, path: &[i32]) {
        let (field, removed) = (path[0], path[1]);
        let index = usize::try_from(removed).unwrap_or_default();
        let Self { proto, mirror } = self;
        match field {
            MESSAGES => drop((
                proto.message_type.remove(index),
                mirror.message_type.remove(index),
            )),
            ENUMS => drop(proto.enum_type.remove(index)),
            _ => drop((proto.service.remove(index), mirror.service.remove(index))),
        }
        if let Some(info) = &mut proto.source_code_info {
            info.location.retain(|it| !it.path.starts_with(path));
            for location in &mut info.location {
                if let [of, later, ..] = &mut location.path[..]
                    && *of == field
                    && *later > removed
                {
                    *later -= 1;
                }
            }
        }
    }

    /// Removes the declaration at `path`, and imports the file `owner`, which has it too.
    fn replace_with_import(&mut self, path: &[i32], owner: &str) {
        self.remove(path);
        let proto = &mut self.proto;
        if !proto.dependency.iter().any(|it| it == owner) {
            proto
                .public_dependency
                .extend(i32::try_from(proto.dependency.len()));
            proto.dependency.push(owner.to_owned());
        }
    }
}

fn imports(file: &Source) -> impl Iterator<Item = &String> {
    (file.proto.dependency.iter()).chain(&file.mirror.option_dependency)
}
