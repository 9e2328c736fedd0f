//! Resolves enum aliases in default values.

use std::collections::HashMap;

use prost_types::FieldDescriptorProto;

use crate::descriptor::Sources;

/// Maps `.package.Enum.ALIAS` to the first name with the same number, the only one that gets a Rust
/// variant.
#[derive(Debug, Default)]
pub(crate) struct Aliases<'a>(HashMap<String, &'a str>);

impl<'a> Aliases<'a> {
    pub(crate) fn new(sources: &'a Sources) -> Self {
        let mut aliases = HashMap::new();
        for item in sources.iter().flat_map(|file| file.element().all_enums()) {
            let mut first_names = HashMap::new();
            for value in &item.proto.value {
                let first = *first_names.entry(value.number()).or_insert(value.name());
                if first != value.name() {
                    aliases.insert(format!(".{}.{}", item.full_name, value.name()), first);
                }
            }
        }
        Self(aliases)
    }

    pub(super) fn resolve_default(&self, field: &mut FieldDescriptorProto) {
        if let Some(default) = &field.default_value
            && let Some(first) = self.0.get(&format!("{}.{default}", field.type_name()))
        {
            field.default_value = Some((*first).to_owned());
        }
    }
}
