//! Combines the files of separate compiler runs.
//!
//! Each run has resolved its imports in its own directories. One name may thus stand for different files, and one file may
//! have different names.

use std::collections::{HashMap, HashSet};

use prost::Message;

use super::sources::WELL_KNOWN;
use super::{Source, Sources, qualified};

/// The numbers of the fields in `FileDescriptorProto` that hold messages, enums and services.
const MESSAGES: i32 = 4;
const ENUMS: i32 = 5;
const SERVICES: i32 = 6;

/// A message, enum or service at the top level of a file.
struct Declaration {
    full_name: String,
    /// The field and index of the declaration in its file's descriptor.
    position: (i32, usize),
    /// The encoded descriptor, which has no comments.
    content: Vec<u8>,
}

impl Sources {
    /// Returns the files of all `runs`, with each declaration once. A file whose name is taken gets another one.
    ///
    /// # Errors
    ///
    /// Returns a full name that has different declarations, unless it is not `is_generated`.
    pub(crate) fn union<'a>(
        runs: impl Iterator<Item = &'a Self>,
        is_generated: impl Fn(&str) -> bool,
    ) -> Result<Self, String> {
        let (mut files, mut to_generate) = (Vec::new(), HashSet::new());
        let mut originals = HashMap::<&str, &Source>::new();
        let mut declared = HashMap::<String, (Vec<u8>, String)>::new();
        for (number, run) in runs.enumerate() {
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
                        name = format!("{name} ({})", number + 1);
                        renamed.insert(original.name(), name.clone());
                    }
                    originals.entry(original.name()).or_insert(original);
                    let mut file = original.clone();
                    file.rename(&name, &renamed);
                    // Removing from the back keeps the other positions valid.
                    for it in declarations(original).into_iter().rev() {
                        match declared.get(&it.full_name) {
                            None => drop(declared.insert(it.full_name, (it.content, name.clone()))),
                            Some((content, _))
                                if *content != it.content && is_generated(&it.full_name) =>
                            {
                                return Err(it.full_name);
                            }
                            Some((_, owner)) => file.replace_with_import(it.position, owner),
                        }
                    }
                    files.push(file);
                }
                if run.is_requested(original) {
                    to_generate.insert(name);
                }
            }
        }
        Ok(Self::new(files, to_generate))
    }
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

    /// Removes the declaration at `position`, and imports the file `owner`, which has it too.
    fn replace_with_import(&mut self, (field, index): (i32, usize), owner: &str) {
        let Self { proto, mirror } = self;
        match field {
            MESSAGES => drop((
                proto.message_type.remove(index),
                mirror.message_type.remove(index),
            )),
            ENUMS => drop(proto.enum_type.remove(index)),
            _ => drop((proto.service.remove(index), mirror.service.remove(index))),
        }
        let removed = i32::try_from(index).unwrap_or(i32::MAX);
        if let Some(info) = &mut proto.source_code_info {
            info.location
                .retain(|it| !it.path.starts_with(&[field, removed]));
            for location in &mut info.location {
                if let [of, later, ..] = &mut location.path[..]
                    && *of == field
                    && *later > removed
                {
                    *later -= 1;
                }
            }
        }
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

fn declarations(file: &Source) -> Vec<Declaration> {
    let Source { proto, mirror } = file;
    let mut all = Vec::new();
    let mut add = |field, index, name: &str, content| {
        all.push(Declaration {
            full_name: qualified(file.package(), name),
            position: (field, index),
            content,
        });
    };
    for (index, (it, more)) in proto
        .message_type
        .iter()
        .zip(&mirror.message_type)
        .enumerate()
    {
        add(
            MESSAGES,
            index,
            it.name(),
            [it.encode_to_vec(), more.encode_to_vec()].concat(),
        );
    }
    for (index, it) in proto.enum_type.iter().enumerate() {
        add(ENUMS, index, it.name(), it.encode_to_vec());
    }
    for (index, (it, more)) in proto.service.iter().zip(&mirror.service).enumerate() {
        add(
            SERVICES,
            index,
            it.name(),
            [it.encode_to_vec(), more.encode_to_vec()].concat(),
        );
    }
    all
}
