//! What types show of themselves.

/// Implements `Debug` for a type that shows some of its fields, or something about them: `{ name: value }`, or `(value)` without
/// names.
macro_rules! debug_fields {
    ($([$($parameter:tt)*])? $name:ident$(<$($argument:tt),+>)?, |$it:pat_param| $fields:tt) => {
        impl$(<$($parameter)*>)? std::fmt::Debug for $name$(<$($argument),+>)? {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let $it = self;
                crate::support::debug_fields!(@f, stringify!($name), $fields)
            }
        }
    };
    (@$f:ident, $name:expr, {$($field:ident: $value:expr),* $(,)?}) => {
        $f.debug_struct($name)
            $(.field(stringify!($field), &$value))*
            .finish_non_exhaustive()
    };
    (@$f:ident, $name:expr, ($value:expr)) => {
        $f.debug_tuple($name).field(&$value).finish()
    };
}

pub(crate) use debug_fields;

/// Returns the part of metadata that `Debug` may show: its keys. Values may be secrets.
pub(crate) fn metadata_keys(metadata: &http::HeaderMap) -> Vec<&http::HeaderName> {
    metadata.keys().collect()
}
