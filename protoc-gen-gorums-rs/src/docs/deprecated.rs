//! Finds deprecated types.

use std::collections::HashSet;

use prost_types::{DescriptorProto, EnumOptions, FieldDescriptorProto, MessageOptions};

use crate::descriptor::{Source, Sources, is_map_entry};
use crate::names::upper_camel;

/// The full names, with a leading dot, of the deprecated messages and enums.
#[derive(Debug, Default)]
pub(crate) struct Deprecated {
    names: HashSet<String>,
}

impl Deprecated {
    pub(crate) fn new(sources: &Sources) -> Self {
        let mut names = HashSet::new();
        for file in sources.iter().map(Source::element) {
            for message in file.all_messages() {
                let options = message.proto.options.as_ref();
                if options.is_some_and(MessageOptions::deprecated) {
                    names.insert(format!(".{}", message.full_name));
                }
            }

            for item in file.all_enums() {
                let options = item.proto.options.as_ref();
                if options.is_some_and(EnumOptions::deprecated) {
                    names.insert(format!(".{}", item.full_name));
                }
            }
        }
        Self { names }
    }

    /// Returns whether a type is deprecated. `full_name` has a leading dot.
    pub(crate) fn contains(&self, full_name: &str) -> bool {
        self.names.contains(full_name)
    }

    /// Returns whether a deprecated type in any module has the Rust name that ends `path`.
    pub(crate) fn may_contain(&self, path: &syn::Path) -> bool {
        let Some(last) = path.segments.last() else {
            return false;
        };

        let mut names = self.names.iter().filter_map(|name| name.rsplit('.').next());
        names.any(|name| last.ident == upper_camel(name))
    }

    /// Returns whether any of `fields` has a deprecated type or map value type.
    pub(super) fn has_field<'a>(
        &self,
        message: &DescriptorProto,
        fields: impl IntoIterator<Item = &'a FieldDescriptorProto>,
    ) -> bool {
        fields.into_iter().any(|field| {
            if self.contains(field.type_name()) {
                return true;
            }

            let (_, entry_name) = field.type_name().rsplit_once('.').unwrap_or_default();
            message
                .nested_type
                .iter()
                .filter(|nested| is_map_entry(nested) && nested.name() == entry_name)
                .flat_map(|entry| &entry.field)
                .any(|value| self.contains(value.type_name()))
        })
    }
}
