//! Finds the declarations of one compiler run that a later run replaces with different ones.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{FieldDescriptorProto, MethodDescriptorProto};

use crate::descriptor::{Element, Sources, WELL_KNOWN, decodable_types};
use crate::graph::reachable;
use crate::lower::{Aliases, lower};
use crate::model;
use crate::names::type_path;
use crate::output::source_file_name;
use crate::parameters::Parameters;
use crate::problems::Problems;

/// A message, enum or service in an output file.
#[derive(Clone, Debug, Hash, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item {
    /// The full name.
    pub name: String,
    /// The output file.
    pub file: String,
}

/// A message, enum or service that a later run writes to the same file, without some of its members
/// or with other ones.
#[derive(Clone, Debug)]
pub struct Redeclared {
    /// The full name.
    pub name: String,
    /// The output file.
    pub file: String,
    /// A hash of the earlier run's version.
    pub version: u64,
    /// The earlier run's items that would send the wrong type. Empty if the encoding is the same.
    pub affected: Vec<Item>,
    /// The affected items that a program is likely to use.
    pub broken: Vec<Item>,
    /// For each affected declaration in another file, the first type outside that file on the way
    /// to this declaration. A way through a type that is renamed in another file does not count.
    pub references: BTreeMap<String, Reference>,
}

/// A reference to a type in another output file.
#[derive(Clone, Debug)]
pub struct Reference {
    /// The full name of the type.
    pub name: String,
    /// The output file of the type.
    pub file: String,
    /// The Rust path of the type in the file that refers to it.
    pub path: String,
    /// The Rust path of the type in its own file.
    pub own_path: String,
}

/// The messages, enums and services of a compiler run by their full names, including nested ones.
#[derive(Debug)]
pub(crate) struct Declarations(BTreeMap<String, Declaration>);

#[derive(Debug)]
struct Declaration {
    package: String,
    /// The output file, if the run generates code for the declaration.
    file: Option<String>,
    /// Whether the program is likely to use it. Most of an import is unused, but any service may be
    /// called.
    is_used: bool,
    members: Vec<Member>,
}

/// A field, enum value or method.
#[derive(Debug, Default, Hash, PartialEq)]
struct Member {
    name: String,
    /// `None` for a method.
    number: Option<i32>,
    field_type: Option<Type>,
    /// Whether the field is repeated, or whether the request and the reply are streams.
    is_repeated: [bool; 2],
    /// The full names of the field's type, or of the request and any reply.
    references: Vec<String>,
    /// The properties that do not decide whether a peer can decode the member.
    details: String,
}

/// The differences between two versions of a declaration.
struct Comparison<'a> {
    /// Whether the new version cannot decode a member of the old one.
    has_conflict: bool,
    /// The types that both versions use for one member.
    references: Vec<&'a str>,
    /// Whether the result depends on a renamed type in another file, which may yet be replaced.
    is_tentative: bool,
}

impl Declarations {
    pub(crate) fn new(sources: &Sources, parameters: &Parameters) -> Self {
        let aliases = Aliases::new(sources);
        let imports = sources.iter().flat_map(|it| &it.proto.dependency);
        let imported: HashSet<_> = imports.map(String::as_str).collect();
        let packages = model::read(sources, parameters, &mut Problems::default());
        let mut all = BTreeMap::new();
        for source in sources.iter() {
            // Changes to well-known types do not count, because compilers differ in their copies.
            let has_messages = parameters.messages && source.package() != WELL_KNOWN;
            let file = source_file_name(source, parameters);
            let mut add = |name: String, is_service: bool, members| {
                let is_generated = is_service || (has_messages && !parameters.is_extern(&name));
                let declaration = Declaration {
                    package: source.package().to_owned(),
                    file: is_generated.then(|| file.clone()),
                    is_used: is_service || !imported.contains(source.name()),
                    members,
                };
                all.insert(name, declaration);
            };
            let lowered = lower(source, &aliases, &mut Problems::default());
            let root = Element::file(&lowered);
            for message in root.all_messages() {
                let fields = message.proto.field.iter().map(Member::field);
                add(message.full_name, false, fields.collect());
            }
            for parent in root.all_enums() {
                let values = parent.proto.value.iter().map(|value| Member {
                    name: value.name().to_owned(),
                    number: value.number,
                    ..Member::default()
                });
                add(parent.full_name, false, values.collect());
            }
            for service in root.services() {
                let methods = service.proto.method.iter().map(|it| {
                    Member::method(
                        it,
                        model::is_one_way(&packages, &service.full_name, it.name()),
                    )
                });
                add(service.full_name.clone(), true, methods.collect());
            }
        }
        Self(all)
    }

    /// Returns the declarations that differ once `output` is written. `writer` returns the run that
    /// a file then comes from.
    pub(crate) fn redeclared_by<'a>(
        &'a self,
        output: &'a Self,
        writer: impl Fn(&str) -> Option<&'a Self>,
    ) -> Vec<Redeclared> {
        let (mut users, mut conflicts) = (HashMap::<&str, Vec<&str>>::new(), HashSet::new());
        let mut tentative = HashSet::new();
        for (name, declaration) in &self.0 {
            // The fields of an extern message have extern types.
            let Some(file) = &declaration.file else {
                continue;
            };
            let comparison = self.compare(name, writer(file).unwrap_or(output));
            conflicts.extend(comparison.has_conflict.then_some(&**name));
            tentative.extend(comparison.is_tentative.then_some(&**name));
            for used in comparison.references {
                users.entry(used).or_default().push(name);
            }
        }
        let redeclared = self.0.iter().filter_map(|(name, old)| {
            let file = old.file.clone()?;
            let new = writer(&file).unwrap_or(output).generated(name, &file)?;
            if old.members.iter().all(|it| new.members.contains(it)) {
                return None;
            }
            let conflict = conflicts.get(&**name).copied();
            let affected = reachable(conflict, |it| users.get(it).into_iter().flatten().copied());
            let affected = BTreeSet::from_iter(affected).into_iter();
            let affected: Vec<_> = affected.filter_map(|it| self.item(it)).collect();
            let broken = affected.iter().filter(|it| self.0[&it.name].is_used);
            Some(Redeclared {
                name: name.clone(),
                file,
                version: BuildHasherDefault::<DefaultHasher>::new().hash_one((name, &old.members)),
                broken: broken.cloned().collect(),
                affected,
                references: self.references(conflict, &users, &tentative),
            })
        });
        redeclared.collect()
    }

    /// Returns the reference through which each user of `conflict` leaves its file. The references
    /// have no cycles, and avoid the `tentative` declarations.
    fn references(
        &self,
        conflict: Option<&str>,
        users: &HashMap<&str, Vec<&str>>,
        tentative: &HashSet<&str>,
    ) -> BTreeMap<String, Reference> {
        let (mut references, mut seen) = (BTreeMap::new(), tentative.clone());
        let mut open = VecDeque::from_iter(conflict.filter(|it| seen.insert(it)));
        while let Some(target) = open.pop_front() {
            for &user in users
                .get(target)
                .into_iter()
                .flatten()
                .filter(|it| seen.insert(it))
            {
                let reference =
                    (self.reference(user, target)).or_else(|| references.get(target).cloned());
                references.extend(reference.map(|it| (user.to_owned(), it)));
                open.push_back(user);
            }
        }
        references
    }

    /// Describes the use of `target` by `user`, if their code is in different files.
    fn reference(&self, user: &str, target: &str) -> Option<Reference> {
        let (from, to) = (self.0.get(user)?, self.0.get(target)?);
        Some(Reference {
            name: target.to_owned(),
            file: to.file.clone().filter(|_| from.file != to.file)?,
            path: type_path(&from.package, target),
            own_path: type_path(&to.package, target),
        })
    }

    /// Compares the declaration `name` with the one that the program has once `output` is written.
    /// Type names are not on the wire, so a renamed type counts as a part of the declaration.
    fn compare<'b>(&'b self, name: &'b str, output: &'b Self) -> Comparison<'b> {
        let members = |(old_name, new_name): (&str, &str)| {
            let old = self.0.get(old_name)?;
            let new = if old_name == new_name {
                let file = old.file.as_deref();
                file.and_then(|it| output.generated(old_name, it))
                    .unwrap_or(old)
            } else {
                output.0.get(new_name)?
            };
            Some((old.members.iter()).filter_map(|it| Some((it, it.successor(&new.members)?))))
        };
        let members = |pair| members(pair).into_iter().flatten();
        let references = |pair| {
            let names =
                members(pair).flat_map(|(old, new)| old.references.iter().zip(&new.references));
            names.map(|(old, new)| (&**old, &**new))
        };
        let parts = reachable([(name, name)], |pair| {
            references(pair).filter(|(old, new)| old != new)
        });
        let all_references = parts.iter().copied().flat_map(references);
        let file = |run: &'b Self, name| run.0.get(name)?.file.as_ref();
        let mut files = (parts.iter()).flat_map(|&(old, new)| [file(self, old), file(output, new)]);
        Comparison {
            is_tentative: files.any(|it| it.is_some() && it != file(self, name)),
            has_conflict: (parts.iter().copied().flat_map(members))
                .any(|(old, new)| !new.decodes(old)),
            references: all_references
                .filter_map(|(old, new)| (old == new).then_some(old))
                .collect(),
        }
    }

    /// Returns the declarations that the run generates code for.
    pub(crate) fn items(&self) -> impl Iterator<Item = Item> {
        self.0.keys().filter_map(|it| self.item(it))
    }

    /// Returns the declaration `name`, if the run generates code for it.
    pub(crate) fn item(&self, name: &str) -> Option<Item> {
        Some(Item {
            name: name.to_owned(),
            file: self.0.get(name)?.file.clone()?,
        })
    }

    /// Returns whether the run writes the code of the declaration `name` to `file`.
    pub(crate) fn generates(&self, name: &str, file: &str) -> bool {
        self.generated(name, file).is_some()
    }

    fn generated(&self, name: &str, file: &str) -> Option<&Declaration> {
        self.0
            .get(name)
            .filter(|it| it.file.as_deref() == Some(file))
    }
}

impl Member {
    fn field(field: &FieldDescriptorProto) -> Self {
        let details = (
            field.label,
            field.oneof_index.is_some(),
            &field.default_value,
        );
        Self {
            name: field.name().to_owned(),
            number: field.number,
            field_type: Some(field.r#type()),
            is_repeated: [field.label() == Label::Repeated, false],
            references: full_names(&field.type_name),
            details: format!("{details:?}"),
        }
    }

    fn method(method: &MethodDescriptorProto, is_one_way: bool) -> Self {
        let reply = method.output_type.iter().filter(|_| !is_one_way);
        Self {
            name: method.name().to_owned(),
            is_repeated: [method.client_streaming(), method.server_streaming()],
            references: full_names(method.input_type.iter().chain(reply)),
            ..Self::default()
        }
    }

    /// Returns the one of `others` with this member's name, or else with its number. A missing
    /// member is no conflict, because code that uses it fails to compile.
    fn successor<'a>(&self, others: &'a [Self]) -> Option<&'a Self> {
        let has_number = |it: &&Self| self.number.is_some() && it.number == self.number;
        let namesake = others.iter().find(|it| it.name == self.name);
        namesake.or_else(|| others.iter().find(has_number))
    }

    /// Returns whether this member decodes what `old` encodes, apart from their references.
    fn decodes(&self, old: &Self) -> bool {
        let types = old.field_type.zip(self.field_type);
        // A repeated field that cannot be packed encodes one value like a singular field.
        let is_unpacked = matches!(
            self.field_type,
            Some(Type::String | Type::Bytes | Type::Message | Type::Group)
        );
        self.number == old.number
            && (self.is_repeated == old.is_repeated || (is_unpacked && self.is_repeated[0]))
            && types.is_none_or(|(old, new)| decodable_types(new).contains(&old))
    }
}

fn full_names<'a>(type_names: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let names = type_names.into_iter().map(|it| it.trim_start_matches('.'));
    names.map(str::to_owned).collect()
}
