//! Resolves message types for service code.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{Type, TypePath};

use crate::names::is_primitive;

/// The Rust type of a message, relative to a service's module.
#[derive(Clone, Debug)]
pub(crate) struct RustType {
    tokens: TokenStream,
    reference: TokenStream,
}

impl RustType {
    /// Converts a type from prost-build: a path relative to the package's module, an absolute path,
    /// or a primitive type. `prost_path` is the path of the prost crate.
    pub(crate) fn new(path: &str, prost_path: &str) -> Result<Self, syn::Error> {
        let parsed: Type = syn::parse_str(path)?;
        let tokens = if is_absolute(&parsed) {
            parsed.to_token_stream()
        } else {
            quote!(super::#parsed)
        };

        let reference = slice(path, prost_path).unwrap_or_else(|| quote!(&#tokens));
        Ok(Self { tokens, reference })
    }

    /// Returns the borrowed form of the type, for function arguments.
    pub(crate) fn reference(&self) -> &TokenStream {
        &self.reference
    }
}

/// Returns whether `rust_type` names the same type in every module.
fn is_absolute(rust_type: &Type) -> bool {
    let Type::Path(TypePath { path, .. }) = rust_type else {
        return true;
    };

    path.leading_colon.is_some()
        || path
            .segments
            .first()
            .is_some_and(|first| first.ident == "crate")
        || path
            .get_ident()
            .is_some_and(|name| is_primitive(&name.to_string()))
}

/// Returns `&str` for `String` and `&[u8]` for `Vec<u8>`, as clippy requires.
fn slice(path: &str, prost_path: &str) -> Option<TokenStream> {
    match path.strip_prefix(prost_path)? {
        "::alloc::string::String" => Some(quote!(&str)),
        "::alloc::vec::Vec<u8>" => Some(quote!(&[u8])),
        _ => None,
    }
}

impl ToTokens for RustType {
    fn to_tokens(&self, tokens: &mut TokenStream) {
        self.tokens.to_tokens(tokens);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_relative_paths_get_a_super_prefix() {
        for (path, expected) in [
            ("State", "super :: State"),
            ("super::types::State", "super :: super :: types :: State"),
            ("outer::r#type::Inner", "super :: outer :: r#type :: Inner"),
            ("::prost_types::Any", ":: prost_types :: Any"),
            ("crate::a::B", "crate :: a :: B"),
            (
                "::prost::alloc::vec::Vec<u8>",
                ":: prost :: alloc :: vec :: Vec < u8 >",
            ),
            ("()", "()"),
            ("u64", "u64"),
        ] {
            assert_eq!(
                RustType::new(path, "::prost")
                    .unwrap()
                    .to_token_stream()
                    .to_string(),
                expected
            );
        }
    }

    #[test]
    fn strings_and_bytes_are_borrowed_as_slices() {
        for (path, prost_path, expected) in [
            ("State", "::prost", "& super :: State"),
            ("u64", "::prost", "& u64"),
            ("::prost::alloc::string::String", "::prost", "& str"),
            ("::prost::alloc::vec::Vec<u8>", "::prost", "& [u8]"),
            ("::a::prost::alloc::vec::Vec<u8>", "::a::prost", "& [u8]"),
            (
                "::a::alloc::string::String",
                "::prost",
                "& :: a :: alloc :: string :: String",
            ),
        ] {
            let rust_type = RustType::new(path, prost_path).unwrap();
            assert_eq!(rust_type.reference().to_string(), expected);
        }
    }

    #[test]
    fn invalid_types_are_rejected() {
        assert!(RustType::new("a b", "::prost").is_err());
    }
}
