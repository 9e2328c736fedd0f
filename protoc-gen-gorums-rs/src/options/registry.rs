//! Reads options by name.
//!
//! Option numbers differ between Gorums versions: 50001 is `correctable` in one and `rpc` in
//! another. The names are stable, so the numbers are taken from whichever `gorums.proto` the input
//! imports.

use std::collections::BTreeSet;

use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type};

use super::{MethodOption, option_names};
use crate::descriptor::{Imports, Source, Sources, Value, qualified, read_fields};

const EXTENDEE: &str = ".google.protobuf.MethodOptions";

/// The first number of an extension in `MethodOptions`.
const FIRST_EXTENSION: u32 = 1000;

/// The method options declared in the input files.
#[derive(Debug)]
pub(crate) struct Registry {
    declared: Vec<Declaration>,
    /// The options declared inside messages.
    nested: Vec<Declaration>,
    imports: Imports,
}

#[derive(Debug)]
struct Declaration {
    number: u32,
    package: String,
    name: String,
    value_type: Type,
    repeated: bool,
    file: String,
}

/// The options that a method sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MethodOptions {
    pub(crate) set: BTreeSet<MethodOption>,
    pub(crate) custom_return_type: Option<String>,
    pub(crate) lane: Option<String>,
    pub(crate) max_request_bytes: Option<u32>,
    pub(crate) max_reply_bytes: Option<u32>,
}

impl MethodOptions {
    pub(crate) fn has(&self, option: MethodOption) -> bool {
        self.written_name(option).is_some()
    }

    /// Returns the name under which the method sets `option`.
    pub(crate) fn written_name(&self, option: MethodOption) -> Option<&'static str> {
        let written = self.set.iter().find(|set| set.canonical() == option)?;
        Some(written.name())
    }
}

impl Registry {
    /// Collects the declarations of the files.
    pub(crate) fn new(sources: &Sources) -> Self {
        let mut registry = Self {
            declared: Vec::new(),
            nested: Vec::new(),
            imports: Imports::new(sources),
        };
        for source in sources.iter() {
            let declared = Declaration::among(&source.proto.extension, source);
            registry.declared.extend(declared);
            for message in source.element().all_messages() {
                let nested = Declaration::among(&message.proto.extension, source);
                registry.nested.extend(nested);
            }
        }
        registry
    }

    /// Decodes the `MethodOptions` of a method in `source`.
    ///
    /// # Errors
    ///
    /// Returns a message with a remedy for each invalid option.
    pub(crate) fn read(
        &self,
        source: &Source,
        encoded: &[u8],
    ) -> Result<MethodOptions, Vec<String>> {
        let fields = read_fields(encoded).map_err(|_| {
            vec![
                "cannot decode the method's options; regenerate the descriptors with protoc"
                    .to_owned(),
            ]
        })?;
        let visible = self.imports.visible(source);

        let mut options = MethodOptions::default();
        let mut errors = Vec::new();
        for (number, value) in fields {
            let declared = self.declared.iter().filter(|declared| {
                declared.number == number && visible.contains(declared.file.as_str())
            });
            // Other packages may use the same numbers, so check the declaring package.
            let (ours, others): (Vec<_>, Vec<_>) =
                declared.partition(|declared| declared.package == "gorums");

            let result = match (ours.first(), others.first()) {
                (None, None) => self.check_unknown(source, number),
                (None, Some(_)) => Ok(()),
                (Some(ours), Some(other)) if other.may_have(value) => {
                    if ours.may_have(value) {
                        Err(ours.clash(other))
                    } else {
                        Ok(())
                    }
                }
                // Only the type can identify a nested option. To refuse an ambiguous one would
                // break protos that set the Gorums option.
                (Some(ours), _) if !ours.may_have(value) && self.may_be_nested(number, value) => {
                    Ok(())
                }
                (Some(ours), _) => ours.apply(value, &mut options),
            };
            if let Err(error) = result {
                errors.push(error);
            }
        }

        if errors.is_empty() {
            Ok(options)
        } else {
            Err(errors)
        }
    }

    /// Returns the Gorums options that the methods in `source` can set.
    pub(crate) fn available(&self, source: &Source) -> Vec<MethodOption> {
        let visible = self.imports.visible(source);
        self.declared
            .iter()
            .filter(|declared| declared.package == "gorums")
            .filter(|declared| visible.contains(declared.file.as_str()))
            .filter_map(|declared| MethodOption::from_name(&declared.name))
            .collect()
    }

    fn may_be_nested(&self, number: u32, value: Value<'_>) -> bool {
        let mut nested = self.nested.iter();
        nested.any(|option| option.number == number && option.may_have(value))
    }

    /// Reports an undeclared extension if a descriptor is missing, because it could be a Gorums
    /// option.
    fn check_unknown(&self, source: &Source, number: u32) -> Result<(), String> {
        if number < FIRST_EXTENSION {
            return Ok(());
        }

        let mut imports = source.mirror.option_dependency.iter();
        let Some(missing) = imports.find(|file| !self.imports.knows(file)) else {
            return Ok(());
        };

        Err(format!(
            "option {number} cannot be read because the descriptor of `{missing}` is missing; \
             write `import \"{missing}\";` instead of `import option`"
        ))
    }
}

impl Declaration {
    /// Returns the method options among the `extensions` of `source`.
    fn among(extensions: &[FieldDescriptorProto], source: &Source) -> impl Iterator<Item = Self> {
        let options = extensions
            .iter()
            .filter(|extension| extension.extendee() == EXTENDEE);
        options.filter_map(|option| {
            Some(Self {
                number: u32::try_from(option.number()).ok()?,
                package: source.package().to_owned(),
                name: option.name().to_owned(),
                value_type: option.r#type(),
                repeated: option.label() == Label::Repeated,
                file: source.name().to_owned(),
            })
        })
    }

    /// Returns whether `value` has this option's wire type.
    fn may_have(&self, value: Value<'_>) -> bool {
        match self.value_type {
            Type::String | Type::Bytes | Type::Message => matches!(value, Value::Bytes(_)),
            Type::Group => matches!(value, Value::Group(_)),
            Type::Double | Type::Float => value == Value::Fixed,
            Type::Fixed32 | Type::Fixed64 | Type::Sfixed32 | Type::Sfixed64 => {
                value == Value::Fixed
            }
            _ => matches!(value, Value::Varint(_)),
        }
    }

    fn apply(&self, value: Value<'_>, options: &mut MethodOptions) -> Result<(), String> {
        let Some(option) = MethodOption::from_name(&self.name) else {
            return Err(format!(
                "unknown option `gorums.{}`; the options are {}",
                self.name,
                option_names().join(", ")
            ));
        };

        let expected = option.value_type();
        if self.repeated || self.value_type != expected {
            return Err(self.wrong_type(expected));
        }

        let is_set = match (expected, value) {
            (Type::Bool, Value::Varint(value)) => value != 0,
            (Type::Uint32, Value::Varint(value)) => {
                let limit = match option {
                    MethodOption::MaxRequestBytes => &mut options.max_request_bytes,
                    _ => &mut options.max_reply_bytes,
                };
                *limit = Some(u32::try_from(value).unwrap_or(u32::MAX));
                true
            }
            (Type::String, Value::Bytes(value)) if option == MethodOption::Lane => {
                options.lane = Some(String::from_utf8_lossy(value).into_owned());
                true
            }
            (Type::String, Value::Bytes(value)) => {
                let name = String::from_utf8_lossy(value).trim().to_owned();
                options.custom_return_type = Some(name).filter(|name| !name.is_empty());
                options.custom_return_type.is_some()
            }
            _ => return Err(self.wrong_type(expected)),
        };

        if is_set {
            options.set.insert(option);
        } else {
            options.set.remove(&option);
        }
        Ok(())
    }

    /// Returns the error for two options with the same number.
    fn clash(&self, other: &Self) -> String {
        let [one, other] = [self, other].map(|declared| {
            let name = qualified(&declared.package, &declared.name);
            format!("`{name}` in `{}`", declared.file)
        });
        format!(
            "option number {} is used by both {one} and {other}; renumber one of them (your own copy of gorums.proto \
             can use any numbers)",
            self.number
        )
    }

    fn wrong_type(&self, expected: Type) -> String {
        let expected = match expected {
            Type::String => "string",
            Type::Uint32 => "uint32",
            _ => "bool",
        };
        format!(
            "option `gorums.{}` has the wrong type in `{}`; declare it as `{expected} {} = ...;`",
            self.name, self.file, self.name
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{field, file, sources};
    use prost_types::FileDescriptorProto;

    fn declare(package: &str, options: &[(&str, i32, Type)]) -> FileDescriptorProto {
        let extension = options
            .iter()
            .map(|(name, number, value_type)| FieldDescriptorProto {
                number: Some(*number),
                extendee: Some(EXTENDEE.to_owned()),
                ..field(name, *value_type)
            });
        FileDescriptorProto {
            extension: extension.collect(),
            ..file(&format!("some/where/{package}.proto"), package, &[])
        }
    }

    fn registry(files: &[FileDescriptorProto]) -> (Registry, Sources) {
        let sources = sources(files, &[]);
        (Registry::new(&sources), sources)
    }

    fn read(files: &[FileDescriptorProto], bytes: &[u8]) -> Result<MethodOptions, Vec<String>> {
        let (registry, sources) = registry(files);
        registry.read(sources.iter().next().unwrap(), bytes)
    }

    fn bool_option(number: u32, value: u8) -> Vec<u8> {
        let mut bytes = Vec::new();
        prost::encoding::encode_varint(u64::from(number << 3), &mut bytes);
        bytes.push(value);
        bytes
    }

    fn string_option(number: u32, value: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        prost::encoding::string::encode(number, &value.to_owned(), &mut bytes);
        bytes
    }

    #[test]
    fn options_are_found_by_name_whatever_their_numbers() {
        for number in [50000, 70000] {
            let files = [declare("gorums", &[("qc", number, Type::Bool)])];
            let options = read(&files, &bool_option(number as u32, 1)).unwrap();
            assert!(options.has(MethodOption::Qc));
        }
    }

    #[test]
    fn extensions_of_other_packages_are_ignored() {
        let files = [declare("other", &[("qc", 50000, Type::Bool)])];
        assert_eq!(
            read(&files, &bool_option(50000, 1)),
            Ok(MethodOptions::default())
        );
    }

    #[test]
    fn shared_option_numbers_are_resolved_or_reported() {
        let ours = declare("gorums", &[("correctable", 50001, Type::Bool)]);
        let other = |value_type| declare("acme", &[("audited", 50001, value_type)]);
        let read = |imports: &[&str], other: FileDescriptorProto, bytes: &[u8]| {
            let imports: Vec<_> = imports
                .iter()
                .map(|name| format!("some/where/{name}.proto"))
                .collect();
            let imports: Vec<_> = imports.iter().map(String::as_str).collect();
            let file = file("a.proto", "", &imports);
            read(&[file, ours.clone(), other], bytes)
        };
        let correctable = MethodOptions {
            set: [MethodOption::Correctable].into(),
            ..MethodOptions::default()
        };
        let set = bool_option(50001, 1);
        let text = string_option(50001, "text");
        let none = MethodOptions::default();

        assert_eq!(read(&["acme"], other(Type::Bool), &set), Ok(none.clone()));
        let only_ours = read(&["gorums"], other(Type::Bool), &set);
        assert_eq!(only_ours, Ok(correctable.clone()));
        let both = ["acme", "gorums"];
        assert_eq!(read(&both, other(Type::String), &set), Ok(correctable));
        assert_eq!(read(&both, other(Type::String), &text), Ok(none));
        let wrong = read(&both, other(Type::Bool), &set).unwrap_err();
        assert_eq!(
            wrong,
            [
                "option number 50001 is used by both `gorums.correctable` in `some/where/gorums.proto` and \
                 `acme.audited` in \
                 `some/where/acme.proto`; renumber one of them (your own copy of gorums.proto can use any numbers)"
            ]
        );
    }

    #[test]
    fn false_and_empty_are_not_set_and_the_last_value_wins() {
        let files = [declare(
            "gorums",
            &[
                ("qc", 50000, Type::Bool),
                ("custom_return_type", 51000, Type::String),
            ],
        )];
        let unset = [
            bool_option(50000, 1),
            bool_option(50000, 0),
            string_option(51000, ""),
        ]
        .concat();
        assert_eq!(read(&files, &unset), Ok(MethodOptions::default()));
        let set = [string_option(51000, "A"), string_option(51000, "B")].concat();
        assert_eq!(
            read(&files, &set).unwrap().custom_return_type.as_deref(),
            Some("B")
        );
    }

    #[test]
    fn missing_option_import_is_reported() {
        let (registry, sources) = registry(&[declare("a", &[])]);
        let mut source = sources.iter().next().unwrap().clone();
        assert_eq!(
            registry.read(&source, &bool_option(50000, 1)),
            Ok(MethodOptions::default())
        );

        source
            .mirror
            .option_dependency
            .push("gorums.proto".to_owned());
        let wrong = registry.read(&source, &bool_option(50000, 1)).unwrap_err();
        assert_eq!(
            wrong.first().unwrap(),
            "option 50000 cannot be read because the descriptor of `gorums.proto` is missing; \
             write `import \"gorums.proto\";` instead of `import option`"
        );
    }
}
