//! Replaces prost's derives of `Copy`, `Eq` and `Hash` with implementations that apply only if an
//! extern type has the trait.
//!
//! If `extern_traits` paths disagree about a type, only rustc can tell which is right. A derive
//! would not compile if the earlier path is, and programs rely on the traits if the later one is.

use std::collections::BTreeMap;

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, Ident, Item, ItemEnum, ItemStruct};

use super::deprecated::is_deprecated;
use super::derives;
use crate::messages::DISPUTED;

/// Rewrites the types in `items` that have a [disputed](DISPUTED) field. `depth` is the number of
/// modules between them and the package's.
///
/// A bound can name a deprecated type that the item only contains indirectly. The direct user then
/// allows the lint, so `allows_deprecated` says whether any item of the package does.
pub(super) fn replace_derives(
    items: Vec<Item>,
    depth: usize,
    allows_deprecated: bool,
) -> Result<Vec<Item>, syn::Error> {
    let mut all = Vec::with_capacity(items.len());
    for mut item in items {
        let impls = match &mut item {
            Item::Struct(message) => of_message(message, depth),
            Item::Enum(oneof) => of_oneof(oneof, depth),
            Item::Mod(module) => {
                if let Some((_, inner)) = &mut module.content {
                    *inner = replace_derives(std::mem::take(inner), depth + 1, allows_deprecated)?;
                }
                Vec::new()
            }
            _ => Vec::new(),
        };

        let allow = match &item {
            Item::Struct(ItemStruct { attrs, .. }) | Item::Enum(ItemEnum { attrs, .. }) => {
                allow_if(allows_deprecated || is_deprecated(attrs))
            }
            _ => None,
        };

        all.push(item);
        for tokens in impls {
            all.push(syn::parse2(quote!(#allow #tokens))?);
        }
    }
    Ok(all)
}

fn of_message(message: &mut ItemStruct, depth: usize) -> Vec<TokenStream> {
    let disputed = take_marks(
        message.fields.iter_mut().map(|field| &mut field.attrs),
        depth,
    );
    if disputed.is_empty() {
        return Vec::new();
    }

    let statements = message.fields.iter().map(|field| {
        let name = &field.ident;
        let attributes = allow_if(is_deprecated(&field.attrs));
        quote!(#attributes ::core::hash::Hash::hash(&self.#name, state);)
    });
    let hash = statements.collect();

    impls(&message.ident, &mut message.attrs, &disputed, hash)
}

fn of_oneof(oneof: &mut ItemEnum, depth: usize) -> Vec<TokenStream> {
    let disputed = take_marks(
        oneof.variants.iter_mut().map(|variant| &mut variant.attrs),
        depth,
    );
    if disputed.is_empty() {
        return Vec::new();
    }

    let arms = oneof.variants.iter().map(|variant| {
        let name = &variant.ident;
        let attributes = allow_if(is_deprecated(&variant.attrs));
        quote!(#attributes Self::#name(value) => ::core::hash::Hash::hash(value, state),)
    });
    // The derive omits the discriminant of a single variant, and the hashes must agree.
    let discriminant = if oneof.variants.len() > 1 {
        quote!(::core::hash::Hash::hash(&::core::mem::discriminant(self), state);)
    } else {
        TokenStream::new()
    };
    let hash = quote!(#discriminant match self { #(#arms)* });

    impls(&oneof.ident, &mut oneof.attrs, &disputed, hash)
}

/// Removes the derives from `attributes`, and returns the implementations that replace them. `hash`
/// is the body of `Hash::hash`.
fn impls(
    name: &Ident,
    attributes: &mut [Attribute],
    disputed: &[TokenStream],
    hash: TokenStream,
) -> Vec<TokenStream> {
    // No proto name maps to one that ends with an underscore.
    let hash_function = quote!(fn hash<H_: ::core::hash::Hasher>(&self, state: &mut H_) { #hash });
    let traits = [
        ("Copy", quote!(::core::marker::Copy), None),
        ("Eq", quote!(::core::cmp::Eq), None),
        ("Hash", quote!(::core::hash::Hash), Some(hash_function)),
    ];

    // Without a lifetime in it, rustc would reject a false bound instead of skipping the impl.
    let types: Vec<_> = disputed
        .iter()
        .map(|rust_type| quote!(for<'a> <&'a #rust_type as ::core::ops::Deref>::Target))
        .collect();

    let mut impls = Vec::new();
    for (derive, path, body) in traits {
        let was_derived = derives::remove(attributes, derive);
        if was_derived {
            impls.push(quote! {
                #[automatically_derived]
                impl #path for #name where #(#types: #path),* { #body }
            });
        }
    }
    impls
}

/// Removes the marks from the attributes of `fields`, and returns the distinct types in them. In a
/// mark, `self` is the package's module.
fn take_marks<'a>(
    fields: impl Iterator<Item = &'a mut Vec<Attribute>>,
    depth: usize,
) -> Vec<TokenStream> {
    let mut types = BTreeMap::new();
    for attributes in fields {
        attributes.retain(|attribute| match attribute.meta.require_list() {
            Ok(mark) if mark.path.is_ident(DISPUTED) => {
                types.insert(mark.tokens.to_string(), mark.tokens.clone());
                false
            }
            _ => true,
        });
    }

    let up = "super::".repeat(depth);
    let resolved = types
        .into_iter()
        .map(|(text, tokens)| match text.strip_prefix("self ::") {
            Some(relative) => format!("{up}{relative}").parse().unwrap_or(tokens),
            None => tokens,
        });
    resolved.collect()
}

/// Returns `#[allow(deprecated)]` only if it `is_needed`, because a crate may forbid the lint.
fn allow_if(is_needed: bool) -> Option<TokenStream> {
    is_needed.then(|| quote!(#[allow(deprecated)]))
}
