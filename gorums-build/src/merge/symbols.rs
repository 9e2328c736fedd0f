//! Combines the descriptors of separate compiler runs.

use std::collections::{HashMap, HashSet};

use prost::Message;

use crate::source::{Descriptors, Named};

/// Returns the files of all `runs`, or the name of a file or symbol that would then be ambiguous.
pub(super) fn union<'a>(
    runs: impl IntoIterator<Item = &'a Descriptors>,
) -> Result<Descriptors, String> {
    let (mut known, mut symbols, mut packages) = (HashMap::new(), HashSet::new(), Vec::new());
    let (mut names, mut files) = (Vec::new(), Vec::new());
    for (name, file) in runs
        .into_iter()
        .flat_map(|it| it.names.iter().zip(&it.files))
    {
        match known.insert(name, file) {
            Some(other) if other == file => continue,
            Some(_) => return Err(name.clone()),
            None => {}
        }
        // The generator reports a malformed file.
        let outline = File::decode(&**file).unwrap_or_default();
        if let Some(symbol) = outline.symbols().find(|it| !symbols.insert(it.clone())) {
            return Err(symbol);
        }
        packages.push(outline.package);
        names.push(name.clone());
        files.push(file.clone());
    }
    let mut scopes = packages.iter().flat_map(|package| {
        let parents = package.match_indices('.').map(|(end, _)| &package[..end]);
        parents.chain([&**package])
    });
    match scopes.find(|it| symbols.contains(*it)) {
        Some(scope) => Err(scope.to_owned()),
        None => Ok(Descriptors { files, names }),
    }
}

/// `google.protobuf.FileDescriptorProto`, reduced to its symbols.
#[derive(Message)]
struct File {
    #[prost(string, tag = "2")]
    package: String,
    #[prost(message, repeated, tag = "4")]
    message_type: Vec<MessageType>,
    #[prost(message, repeated, tag = "5")]
    enum_type: Vec<EnumType>,
    #[prost(message, repeated, tag = "6")]
    service: Vec<Named>,
    #[prost(message, repeated, tag = "7")]
    extension: Vec<Extension>,
}

impl File {
    /// Returns the full names at the top level, and the numbers of all extensions.
    fn symbols(&self) -> impl Iterator<Item = String> {
        // The values of an enum are siblings of the enum.
        let values = self.enum_type.iter().flat_map(|it| &it.value);
        let names = (self.message_type.iter().map(|it| &it.name))
            .chain(self.enum_type.iter().map(|it| &it.name))
            .chain(self.extension.iter().map(|it| &it.name))
            .chain(self.service.iter().chain(values).map(|it| &it.name));
        let dot = if self.package.is_empty() { "" } else { "." };
        let names = names.map(move |name| format!("{}{dot}{name}", self.package));

        let mut extensions = Vec::from_iter(&self.extension);
        let mut messages = Vec::from_iter(&self.message_type);
        while let Some(message) = messages.pop() {
            extensions.extend(&message.extension);
            messages.extend(&message.nested_type);
        }
        let numbers = extensions.into_iter();
        names.chain(numbers.map(|it| format!("extension {} of {}", it.number, it.extendee)))
    }
}

/// `google.protobuf.DescriptorProto`, reduced to its symbols.
#[derive(Message)]
struct MessageType {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "3")]
    nested_type: Vec<MessageType>,
    #[prost(message, repeated, tag = "6")]
    extension: Vec<Extension>,
}

/// `google.protobuf.EnumDescriptorProto`, reduced to its symbols.
#[derive(Message)]
struct EnumType {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    value: Vec<Named>,
}

/// `google.protobuf.FieldDescriptorProto`, reduced to an extension's symbols.
#[derive(Message)]
struct Extension {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    extendee: String,
    #[prost(int32, tag = "3")]
    number: i32,
}
