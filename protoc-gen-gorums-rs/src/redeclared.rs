//! Finds the declarations of one compiler run that a later run replaces with different ones.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};

use prost_types::field_descriptor_proto::Label;

use crate::descriptor::{Element, Source, Sources, WELL_KNOWN};
use crate::graph::reachable;
use crate::lower::{Aliases, lower};
use crate::model::Package;
use crate::output::file_name;
use crate::parameters::Parameters;
use crate::problems::Problems;

/// A message, enum or service that a later run writes to the same file, without some of its members
/// or with other ones.
#[derive(Debug)]
pub struct Redeclared {
    /// The full name.
    pub name: String,
    /// The output file.
    pub file: String,
    /// The output files in which code of the earlier run would send the wrong type. Empty if the
    /// encoding stays the same.
    pub broken_files: Vec<String>,
}

/// The input of a compiler run.
#[derive(Clone, Copy)]
pub(crate) struct Run<'a> {
    pub(crate) sources: &'a Sources,
    pub(crate) parameters: &'a Parameters,
}

/// The declarations of a later run, by full name and output file.
pub(crate) struct Later<'a> {
    own: HashSet<(String, String)>,
    /// The later run, merged with any earlier ones.
    output: Run<'a>,
    in_output: HashMap<(String, String), &'a Source>,
}

impl<'a> Later<'a> {
    pub(crate) fn new(run: Option<Run<'_>>, output: Run<'a>) -> Self {
        let own = run.into_iter().flat_map(Run::declarations);
        Self {
            own: own.map(|(key, _)| key).collect(),
            output,
            in_output: output.declarations().collect(),
        }
    }
}

/// A field, enum value or method.
#[derive(PartialEq)]
struct Member {
    full_name: String,
    /// The number of a field or value, or the name of a method, after the name of its parent.
    key: String,
    encoding: String,
    /// The properties that do not decide whether a peer can decode the member.
    details: String,
}

impl<'a> Run<'a> {
    /// Returns the declarations of this run that differ in the output of `later`.
    pub(crate) fn redeclared_by(self, later: &Later<'_>) -> Vec<Redeclared> {
        let (mut roots, mut changed) = (Vec::new(), Vec::new());
        let mut members = HashMap::new();
        let imported: HashSet<_> = (self.sources.iter().flat_map(|it| &it.proto.dependency))
            .map(String::as_str)
            .collect();
        for ((name, file), ours) in self.declarations() {
            let is_imported = imported.contains(ours.name());
            let key = (name.clone(), file.clone());
            // Most of an import is unused, but any service may be called.
            let is_service = || {
                ours.element()
                    .services()
                    .iter()
                    .any(|it| it.full_name == name)
            };
            if !later.own.contains(&key) && (!is_imported || is_service()) {
                roots.push(key.clone());
            }
            let Some(&other) = later.in_output.get(&key) else {
                continue;
            };
            if ours.proto == other.proto && ours.mirror == other.mirror {
                continue;
            }
            let (old, new) = members
                .entry((ours.name(), other.name()))
                .or_insert_with(|| (self.members(ours), later.output.members(other)));
            let old = old.iter().filter(|it| is_within(&it.full_name, &name));
            let lost: Vec<_> = old.filter(|it| !new.contains(it)).collect();
            if !lost.is_empty() {
                let is_compatible = !lost.iter().any(|it| it.conflicts_with(new));
                changed.push((name, file, is_compatible));
            }
        }
        let users = OnceCell::new();
        let redeclared = changed.into_iter();
        let redeclared = redeclared.map(|(name, file, is_compatible)| {
            let affected = reachable((!is_compatible).then_some(&*name), |used| {
                let users = users.get_or_init(|| self.users()).get(used);
                users.into_iter().flatten().map(String::as_str)
            });
            let affected: HashSet<_> = affected.into_iter().flat_map(scopes).collect();
            let broken = roots.iter().filter(|(root, _)| affected.contains(&**root));
            Redeclared {
                broken_files: broken.map(|(_, file)| file.clone()).collect(),
                name,
                file,
            }
        });
        redeclared.collect()
    }

    /// Returns the full name, output file and source of each top-level declaration that the run
    /// generates.
    fn declarations(self) -> impl Iterator<Item = ((String, String), &'a Source)> {
        let sources = self.sources.iter();
        // Compilers differ in their copies of the well-known types.
        let sources = sources.filter(|it| it.package() != WELL_KNOWN);
        sources.flat_map(move |source| {
            let package = Package {
                name: source.package().to_owned(),
                files: Vec::new(),
                services: Vec::new(),
            };
            let file = file_name(&package, self.parameters);
            let types = (source
                .element()
                .messages()
                .into_iter()
                .map(|it| it.full_name))
            .chain(source.element().enums().into_iter().map(|it| it.full_name))
            .filter(move |name| self.parameters.messages && !self.parameters.is_extern(name));
            let services = source.element().services().into_iter();
            let names = types.chain(services.map(|it| it.full_name));
            names.map(move |name| ((name, file.clone()), source))
        })
    }

    fn members(self, source: &Source) -> Vec<Member> {
        let aliases = Aliases::new(self.sources);
        let lowered = lower(source, &aliases, &mut Problems::default());
        let (file, mut members) = (Element::file(&lowered), Vec::new());
        for message in file.all_messages() {
            members.extend(message.fields().into_iter().map(|field| {
                let it = field.proto;
                let is_repeated = it.label() == Label::Repeated;
                Member {
                    full_name: field.full_name,
                    key: format!("{} {}", message.full_name, it.number()),
                    encoding: format!("{:?}", (it.r#type, &it.type_name, is_repeated)),
                    details: format!(
                        "{:?}",
                        (it.label, it.oneof_index.is_some(), &it.default_value)
                    ),
                }
            }));
        }
        for parent in file.all_enums() {
            members.extend(parent.values().into_iter().map(|value| Member {
                key: format!("{} {}", parent.full_name, value.proto.number()),
                full_name: value.full_name,
                encoding: String::new(),
                details: String::new(),
            }));
        }
        for method in file.services().iter().flat_map(|it| it.methods()) {
            let it = method.proto;
            let streams = (it.client_streaming(), it.server_streaming());
            members.push(Member {
                key: method.full_name.clone(),
                full_name: method.full_name,
                encoding: format!("{:?}", (&it.input_type, &it.output_type, streams)),
                details: String::new(),
            });
        }
        members
    }

    /// Returns, for each type, the messages and services that refer to it or its nested types.
    fn users(self) -> HashMap<&'a str, Vec<String>> {
        let mut references = Vec::new();
        for file in self.sources.iter().map(Source::element) {
            for message in file.all_messages() {
                let types = message.proto.field.iter().map(|it| it.type_name());
                references.extend(types.map(|to| (message.full_name.clone(), to)));
            }
            for service in file.services() {
                let methods = service.proto.method.iter();
                let types = methods.flat_map(|it| [it.input_type(), it.output_type()]);
                references.extend(types.map(|to| (service.full_name.clone(), to)));
            }
        }
        let mut users = HashMap::<_, Vec<_>>::new();
        for (from, to) in references {
            for scope in scopes(to.trim_start_matches('.')) {
                users.entry(scope).or_default().push(from.clone());
            }
        }
        users
    }
}

impl Member {
    /// Returns whether one of `others` has this member's name or number, but differs on the wire. A
    /// member that is merely missing or renamed is no conflict, because code that uses it fails to
    /// compile.
    fn conflicts_with(&self, others: &[Self]) -> bool {
        let namesake = others.iter().find(|it| it.full_name == self.full_name);
        let successor = namesake.or_else(|| others.iter().find(|it| it.key == self.key));
        successor.is_some_and(|it| it.key != self.key || it.encoding != self.encoding)
    }
}

/// Returns `name` and the names of its parents.
fn scopes(name: &str) -> impl Iterator<Item = &str> {
    let parents = name.match_indices('.').map(|(end, _)| &name[..end]);
    parents.chain([name])
}

/// Returns whether `name` is `parent` or lies inside it.
fn is_within(name: &str, parent: &str) -> bool {
    let rest = name.strip_prefix(parent);
    rest.is_some_and(|it| it.is_empty() || it.starts_with('.'))
}
