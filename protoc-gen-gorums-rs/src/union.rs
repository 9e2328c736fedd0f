//! Combines the files of separate compiler runs.
//!
//! Each run has resolved its imports in its own directories. One name may thus stand for different
//! files, and one file may have different names.

use std::collections::{HashMap, HashSet};

use prost_types::DescriptorProto;

use crate::descriptor::{Source, Sources, WELL_KNOWN};

/// The numbers of the fields in `FileDescriptorProto` that hold messages and enums.
const MESSAGES: i32 = 4;
const ENUMS: i32 = 5;

/// Combines `runs`, the latest first. Of several declarations with one name, the latest wins. A
/// file whose name is taken gets another one.
pub(crate) fn union<'a>(runs: impl Iterator<Item = &'a Sources>) -> Sources {
    let (mut files, mut to_generate) = (Vec::new(), HashSet::new());
    let mut originals = HashMap::<&str, &Source>::new();
    let mut owners = HashMap::<String, String>::new();
    let mut roots = HashSet::new();
    for (number, run) in runs.enumerate() {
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
                files.push(file);
            }
            if !imported.contains(original.name()) {
                roots.insert(name.clone());
            }
            if run.is_requested(original) {
                to_generate.insert(name);
            }
        }
    }
    while remove_dangling(&mut files, &roots) {}
    Sources::new(files, to_generate)
}

/// Removes the messages that need a type or a default value that the winning declarations lack,
/// except from `roots`, the files that no other imports. Returns whether there were any.
fn remove_dangling(files: &mut [Source], roots: &HashSet<String>) -> bool {
    let mut known = HashSet::new();
    for file in files.iter().map(Source::element) {
        known.extend(file.all_messages().into_iter().map(|it| it.full_name));
        for it in file.all_enums() {
            let values = it.proto.value.iter();
            known.extend(values.map(|value| format!("{}.{}", it.full_name, value.name())));
            known.insert(it.full_name);
        }
    }
    let mut has_removed = false;
    for file in files.iter_mut() {
        if roots.contains(file.name()) {
            continue;
        }
        let messages = file.element().messages().into_iter().rev();
        let dangling = messages.filter(|it| is_dangling(it.proto, &known));
        for path in dangling.map(|it| it.path).collect::<Vec<_>>() {
            file.remove(&path);
            has_removed = true;
        }
    }
    has_removed
}

fn is_dangling(message: &DescriptorProto, known: &HashSet<String>) -> bool {
    let mut needed = message.field.iter().filter_map(|field| {
        let name = field.type_name().strip_prefix('.')?;
        Some(match &field.default_value {
            Some(value) => format!("{name}.{value}"),
            None => name.to_owned(),
        })
    });
    needed.any(|it| !known.contains(&it))
        || message.nested_type.iter().any(|it| is_dangling(it, known))
}

impl Source {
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
