//! The value of `custom_return_type`.

use super::MessageNames;

/// The type that a quorum function returns instead of the reply type.
#[derive(Clone, Debug)]
pub(crate) enum ReturnType {
    /// The full name of a message, with a leading dot.
    Message(String),
    /// The name of an associated type of the quorum spec.
    Associated(String),
}

impl ReturnType {
    /// Resolves the option's `value` on a method in `package`.
    ///
    /// # Errors
    ///
    /// Returns a message with a remedy.
    pub(super) fn resolve(
        value: &str,
        package: &str,
        messages: &MessageNames,
    ) -> Result<Self, String> {
        if let Some(message) = messages.resolve(package, value) {
            return Ok(Self::Message(message));
        }

        match value.strip_prefix("Self::") {
            Some("Self") => Err(
                "`gorums.custom_return_type` names the associated type `Self`, which is a Rust \
                 keyword; choose another name"
                    .to_owned(),
            ),
            Some(name) if is_upper_camel_case(name) => Ok(Self::Associated(name.to_owned())),
            Some(_) => Err(format!(
                "`gorums.custom_return_type` has the invalid associated type {value:?}; \
                 use ASCII letters and digits, and start with a capital, as in `Self::Outcome`"
            )),
            None => Err(format!(
                "`gorums.custom_return_type` refers to unknown message `{value}`; \
                 import the file that declares it, write its full name, \
                 or write `Self::Name` for a Rust type that the quorum spec chooses"
            )),
        }
    }
}

/// Returns whether `name` follows Rust's convention for types. The convention excludes all keywords
/// except `Self`, and all names that rustc warns about.
fn is_upper_camel_case(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_uppercase())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
