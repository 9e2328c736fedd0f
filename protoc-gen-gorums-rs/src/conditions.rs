//! Extracts the `cfg`s from an item's attributes. Code that uses the item needs them too.

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::Attribute;

/// Returns the `cfg`s among `attributes`.
pub(crate) fn conditions(attributes: &[Attribute]) -> TokenStream {
    attributes.iter().filter_map(condition).collect()
}

/// Reduces an attribute to its `cfg`s, because the rest may not suit another item.
pub(crate) fn condition(attribute: &Attribute) -> Option<TokenStream> {
    let cfg = reduce(&Vec::from_iter(attribute.meta.to_token_stream()))?;
    Some(quote!(#[#cfg]))
}

fn reduce(meta: &[TokenTree]) -> Option<TokenStream> {
    match meta {
        [TokenTree::Ident(name), predicate] if name == "cfg" => Some(quote!(cfg #predicate)),
        [TokenTree::Ident(name), TokenTree::Group(list)] if name == "cfg_attr" => {
            let tokens = Vec::from_iter(list.stream());
            let mut parts = tokens.split(|token| token.to_string() == ",");
            let predicate = parts.next()?;
            let inner: Vec<_> = parts.filter_map(reduce).collect();
            if inner.is_empty() {
                return None;
            }

            Some(quote!(cfg_attr(#(#predicate)*, #(#inner),*)))
        }
        _ => None,
    }
}
