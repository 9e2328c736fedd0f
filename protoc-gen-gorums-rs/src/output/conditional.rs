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
    let disputed = take_marks(message.fields.iter_mut().map(|it| &mut it.attrs), depth);
    let statements = message.fields.iter().map(|field| {
        let (name, attributes) = (&field.ident, allow_if(is_deprecated(&field.attrs)));
        quote!(#attributes ::core::hash::Hash::hash(&self.#name, state);)
    });
    let hash = || statements.collect();
    impls(&message.ident, &mut message.attrs, &disputed, hash)
}

fn of_oneof(oneof: &mut ItemEnum, depth: usize) -> Vec<TokenStream> {
    let disputed = take_marks(oneof.variants.iter_mut().map(|it| &mut it.attrs), depth);
    let arms = oneof.variants.iter().map(|variant| {
        let (name, attributes) = (&variant.ident, allow_if(is_deprecated(&variant.attrs)));
        quote!(#attributes Self::#name(value) => ::core::hash::Hash::hash(value, state),)
    });
    let hash = || {
        // The derive omits the discriminant of a single variant, and the hashes must agree.
        let discriminant = (oneof.variants.len() > 1)
            .then(|| quote!(::core::hash::Hash::hash(&::core::mem::discriminant(self), state);));
        quote!(#discriminant match self { #(#arms)* })
    };
    impls(&oneof.ident, &mut oneof.attrs, &disputed, hash)
}

/// Removes the derives from `attributes`, and returns the implementations that replace them. `hash`
/// returns the body of `Hash::hash`.
fn impls(
    name: &Ident,
    attributes: &mut [Attribute],
    disputed: &[TokenStream],
    hash: impl FnOnce() -> TokenStream,
) -> Vec<TokenStream> {
    if disputed.is_empty() {
        return Vec::new();
    }
    let hash = hash();
    // No proto name maps to one that ends with an underscore.
    let hash = quote!(fn hash<H_: ::core::hash::Hasher>(&self, state: &mut H_) { #hash });
    let traits = [
        ("Copy", quote!(::core::marker::Copy), None),
        ("Eq", quote!(::core::cmp::Eq), None),
        ("Hash", quote!(::core::hash::Hash), Some(hash)),
    ];
    let derived = traits.into_iter();
    let derived = derived.filter(|(name, ..)| derives::remove(attributes, name));
    // Without a lifetime in it, rustc would reject a false bound instead of skipping the impl.
    let types = disputed
        .iter()
        .map(|it| quote!(for<'a> <&'a #it as ::core::ops::Deref>::Target));
    let types: Vec<_> = types.collect();
    let impls = derived.map(|(_, path, body)| {
        quote! {
            #[automatically_derived]
            impl #path for #name where #(#types: #path),* { #body }
        }
    });
    impls.collect()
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
    let resolved = types.into_iter().map(|(text, tokens)| {
        let relative = text.strip_prefix("self ::").map(|it| format!("{up}{it}"));
        relative.and_then(|it| it.parse().ok()).unwrap_or(tokens)
    });
    resolved.collect()
}

/// Returns `#[allow(deprecated)]` only if it `is_needed`, because a crate may forbid the lint.
fn allow_if(is_needed: bool) -> Option<TokenStream> {
    is_needed.then(|| quote!(#[allow(deprecated)]))
}
