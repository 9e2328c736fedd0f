//! Doc comments.

use proc_macro2::TokenStream;
use quote::quote;

/// Emits `lines` as a doc comment.
pub(super) fn doc<S: AsRef<str>>(lines: &[S]) -> TokenStream {
    let lines = lines.iter().map(|line| indented(line.as_ref()));
    quote!(#(#[doc = #lines])*)
}

/// Prepends a space to a non-empty line.
pub(super) fn indented(line: &str) -> String {
    match line {
        "" => String::new(),
        line => format!(" {line}"),
    }
}
