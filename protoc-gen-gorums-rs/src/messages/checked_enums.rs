//! Finds the enum fields whose getters return a `Result`, by their Rust names.
//!
//! `prost_build::Config::field_attribute` could mark them, but prost-build searches all such
//! attributes for every field, which takes quadratic time.

use std::collections::HashMap;

use prost_types::FileDescriptorProto;

use crate::descriptor::{Element, Enums};
use crate::names;
use crate::parameters::Parameters;

/// The default numbers of one file's checked enum fields. A key is a path below the package's
/// module, such as `outer::Inner::mode`.
#[derive(Debug)]
pub(crate) struct CheckedEnums(HashMap<String, i32>);

impl CheckedEnums {
    pub(super) fn new(
        file: &FileDescriptorProto,
        enums: &Enums<'_>,
        parameters: &Parameters,
    ) -> Self {
        let mut defaults = HashMap::new();
        let mut pending = vec![(String::new(), Element::file(file).messages())];
        while let Some((modules, mut messages)) = pending.pop() {
            // An extern message may have the Rust name of a generated one.
            messages.retain(|message| !parameters.is_extern(&message.full_name));

            for message in messages {
                let name = message.proto.name();
                for field in &message.proto.field {
                    if let Some(checked) = enums.checked(&message, field) {
                        let path = format!(
                            "{modules}{}::{}",
                            names::upper_camel(name),
                            names::snake(field.name())
                        );
                        defaults.insert(path, checked.default);
                    }
                }

                let inner = format!("{modules}{}::", names::snake(name));
                pending.push((inner, message.messages()));
            }
        }
        Self(defaults)
    }

    /// Returns the default number of the field at `path`, or `None` if prost's accessors suit it.
    pub(crate) fn default_number(&self, path: &str) -> Option<i32> {
        self.0.get(path).copied()
    }
}
