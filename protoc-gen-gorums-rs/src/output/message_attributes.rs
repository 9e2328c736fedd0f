//! Adjusts the attributes of prost-build's output so that it compiles without warnings.

use syn::{Attribute, Item, ItemEnum, ItemStruct, parse_quote};

use super::derives;

/// Adjusts `items`, which are in the module named `parent`. `has_usual_prost` is true if prost is
/// at `::prost`.
pub(super) fn add(items: &mut [Item], parent: Option<&str>, has_usual_prost: bool) {
    for item in items {
        if let Item::Struct(ItemStruct { attrs, .. }) | Item::Enum(ItemEnum { attrs, .. }) = item {
            let skips_debug = has_prost(attrs, "skip_debug");
            derives::deduplicate(attrs, skips_debug);
        }

        match item {
            // prost's derived `Debug` for a `BTreeMap` ignores `prost_path`.
            Item::Struct(message) if !has_usual_prost => {
                let has_ordered_map = message
                    .fields
                    .iter()
                    .any(|field| has_prost(&field.attrs, "btree_map"));
                if has_ordered_map && !has_prost(&message.attrs, "skip_debug") {
                    message.attrs.push(parse_quote!(#[prost(skip_debug)]));
                    message.attrs.push(parse_quote!(#[derive(Debug)]));
                }
            }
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
                    add(inner, Some(&name), has_usual_prost);
                }
            }
            _ => {}
        }
    }
}

/// Returns whether any attribute is `#[prost(name)]` or `#[prost(name = .., ..)]`.
fn has_prost(attributes: &[Attribute], name: &str) -> bool {
    attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident("prost"))
        .filter_map(|attribute| attribute.meta.require_list().ok())
        .any(|list| {
            let first = list.tokens.clone().into_iter().next();
            first.is_some_and(|first| first.to_string() == name)
        })
}

#[cfg(test)]
mod tests {
    use quote::ToTokens;
    use syn::File;

    use super::*;

    #[test]
    fn only_messages_with_ordered_maps_are_changed() {
        let mut file: File = parse_quote! {
            struct Plain {
                #[prost(map = "string, int32", tag = "1")]
                map: HashMap<String, i32>,
            }
            mod inner {
                #[prost(skip_debug)]
                struct Without {
                    #[prost(btree_map = "string, int32", tag = "1")]
                    map: BTreeMap<String, i32>,
                }
                struct Ordered {
                    #[prost(btree_map = "string, int32", tag = "1")]
                    map: BTreeMap<String, i32>,
                }
            }
        };

        let mut expected = file.clone();
        let Item::Mod(inner) = &mut expected.items[1] else {
            panic!("the module");
        };
        let (_, inner) = inner.content.as_mut().expect("its items");
        let Item::Struct(ordered) = &mut inner[1] else {
            panic!("the message");
        };
        ordered.attrs = vec![
            parse_quote!(#[prost(skip_debug)]),
            parse_quote!(#[derive(Debug)]),
        ];

        add(&mut file.items, None, false);
        let text = |file: File| file.into_token_stream().to_string();
        assert_eq!(text(file), text(expected));
    }
}
