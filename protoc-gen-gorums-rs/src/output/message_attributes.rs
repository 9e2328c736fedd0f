//! Adjusts the attributes of prost-build's output so that it compiles without warnings.

use syn::{Item, ItemEnum, ItemStruct, parse_quote};

use super::derives;
use super::prost_attribute::has_prost;

/// Adjusts `items`, which are in the module named `parent`.
pub(super) fn add(items: &mut [Item], parent: Option<&str>) {
    for item in items {
        if let Item::Struct(ItemStruct { attrs, .. }) | Item::Enum(ItemEnum { attrs, .. }) = item {
            let skips_debug = has_prost(attrs, "skip_debug");
            derives::deduplicate(attrs, skips_debug);
        }

        match item {
            Item::Enum(item) => {
                let mut variants = item.variants.iter();
                // Messages are stored inline, so variant sizes can differ widely.
                if variants.any(|variant| has_prost(&variant.attrs, "message")) {
                    let allow = parse_quote!(#[allow(clippy::large_enum_variant)]);
                    item.attrs.push(allow);
                }
            }
            Item::Mod(module) => {
                let name = module.ident.to_string();
                if parent == Some(&name) {
                    let allow = parse_quote!(#[allow(clippy::module_inception)]);
                    module.attrs.push(allow);
                }
                if let Some((_, inner)) = &mut module.content {
                    add(inner, Some(&name));
                }
            }
            _ => {}
        }
    }
}
