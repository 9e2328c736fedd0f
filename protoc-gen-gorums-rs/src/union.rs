//! Combines the files of separate compiler runs.
//!
//! Each run has resolved its imports in its own directories. One name may thus stand for different files, and one file may
//! have different names.

use std::collections::{HashMap, HashSet};

use prost_types::field_descriptor_proto::Label;

use crate::descriptor::{Element, Source, Sources, WELL_KNOWN};
use crate::graph::reachable;
use crate::lower::{Aliases, lower};
use crate::problems::Problems;

/// The numbers of the fields in `FileDescriptorProto` that hold messages and enums.
const MESSAGES: i32 = 4;
const ENUMS: i32 = 5;

/// The files of several runs, with each declaration once. A file whose name is taken has another one.
pub(crate) struct Union {
    pub(crate) sources: Sources,
    /// The declarations that a later run has replaced with incompatible ones. Their own run does not refer to them.
    pub(crate) replaced: Vec<String>,
}

/// Combines `runs`, the latest first. Of several declarations with one name, the latest wins.
///
/// # Errors
///
/// Returns the name of a type if that changes it on the wire for a run that refers to it, unless it is not `is_generated`.
pub(crate) fn union<'a>(
    runs: impl Iterator<Item = &'a Sources>,
    is_generated: impl Fn(&str) -> bool,
) -> Result<Union, String> {
    let (mut files, mut to_generate, mut replaced) = (Vec::new(), HashSet::new(), Vec::new());
    let mut originals = HashMap::<&str, &Source>::new();
    let mut owners = HashMap::<String, (&Sources, &Source, String)>::new();
    for (number, run) in runs.enumerate() {
        let (mut renamed, mut kept, mut changed) = (HashMap::new(), Vec::new(), Vec::new());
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
                let mut members = HashMap::new();
                // Removing from the back keeps the other paths valid.
                for (full_name, path) in declarations(original).into_iter().rev() {
                    let Some(&(owner_run, owner, ref owner_name)) = owners.get(&full_name) else {
                        kept.push(full_name.clone());
                        owners.insert(full_name, (run, original, name.clone()));
                        continue;
                    };
                    file.replace_with_import(&path, owner_name);
                    let missing = members.entry(owner_name.clone()).or_insert_with(|| {
                        &wire_members(run, original) - &wire_members(owner_run, owner)
                    });
                    if is_generated(&full_name)
                        && missing.iter().any(|it| is_within(it, &full_name))
                    {
                        changed.push(full_name);
                    }
                }
                files.push(file);
            }
            if run.is_requested(original) {
                to_generate.insert(name);
            }
        }
        if let Some(name) = first_used(run, &kept, &changed) {
            return Err(name.clone());
        }
        replaced.extend(changed);
    }
    let sources = Sources::new(files, to_generate);
    Ok(Union { sources, replaced })
}

/// Describes each field, enum value and method of `file` as it appears on the wire. A description starts with the full name.
fn wire_members(run: &Sources, file: &Source) -> HashSet<String> {
    let lowered = lower(file, &Aliases::new(run), &mut Problems::default());
    let (file, mut members) = (Element::file(&lowered), HashSet::new());
    for Element {
        full_name, proto, ..
    } in file.all_messages().iter().flat_map(|it| it.fields())
    {
        let is_repeated = proto.label() == Label::Repeated;
        let shape = (proto.number, proto.r#type, &proto.type_name, is_repeated);
        members.insert(format!("{full_name} {shape:?}"));
    }
    for value in file.all_enums().iter().flat_map(|it| it.values()) {
        members.insert(format!("{} {}", value.full_name, value.proto.number()));
    }
    for Element {
        full_name, proto, ..
    } in file.services().iter().flat_map(|it| it.methods())
    {
        let streams = (proto.client_streaming(), proto.server_streaming());
        let shape = (&proto.input_type, &proto.output_type, streams);
        members.insert(format!("{full_name} {shape:?}"));
    }
    members
}

/// Returns the first of the `candidates` that the declarations `roots` of `run` refer to, directly or not.
fn first_used<'a>(run: &Sources, roots: &[String], candidates: &'a [String]) -> Option<&'a String> {
    if candidates.is_empty() {
        return None;
    }
    let mut references = Vec::new();
    for file in run.iter().map(Source::element) {
        for field in file.all_messages().iter().flat_map(|it| it.fields()) {
            references.push((field.full_name, field.proto.type_name()));
        }
        for Element {
            full_name, proto, ..
        } in file.services().iter().flat_map(|it| it.methods())
        {
            references.push((full_name.clone(), proto.input_type()));
            references.push((full_name, proto.output_type()));
        }
    }
    let used = reachable(roots.iter().map(String::as_str), |name| {
        let own = references
            .iter()
            .filter(move |(from, _)| is_within(from, name));
        own.filter_map(|(_, to)| to.strip_prefix('.'))
    });
    (candidates.iter()).find(|it| used.iter().any(|name| name == it || is_within(name, it)))
}

fn is_within(member: &str, parent: &str) -> bool {
    member
        .strip_prefix(parent)
        .is_some_and(|it| it.starts_with('.'))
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

    /// Removes the declaration at `path`, and imports the file `owner`, which has it too.
    fn replace_with_import(&mut self, path: &[i32], owner: &str) {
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

/// Returns the full name and the path of each message, enum and service at the top level of `file`.
fn declarations(file: &Source) -> Vec<(String, Vec<i32>)> {
    let file = file.element();
    let messages = file
        .messages()
        .into_iter()
        .map(|it| (it.full_name, it.path));
    let enums = file.enums().into_iter().map(|it| (it.full_name, it.path));
    let services = file
        .services()
        .into_iter()
        .map(|it| (it.full_name, it.path));
    messages.chain(enums).chain(services).collect()
}
