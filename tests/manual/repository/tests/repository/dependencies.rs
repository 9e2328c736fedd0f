//! Checks that `docs/dependencies.md` lists the third-party types in the runtime's public API.

use std::collections::{BTreeMap, BTreeSet};

use quote::ToTokens;
use syn::{Attribute, Fields, ImplItem, Item, TraitItem, Type, Visibility};

use crate::module_graph::crate_modules::flatten;
use crate::module_graph::references::paths;
use crate::sources;

/// Modules that are public, but not for users.
const LEFT_OUT: [&str; 3] = ["hidden/bench.rs", "hidden/codegen.rs", "hidden/fuzz.rs"];

/// Returns the runtime's third-party dependencies, spelled as in Rust paths.
fn crates() -> BTreeSet<String> {
    let manifest = include_str!("../../../../../gorums-runtime/Cargo.toml");
    let (_, dependencies) = manifest.split_once("\n[dependencies]\n").expect("a table");
    let (dependencies, _) = dependencies.split_once("\n[").expect("another table");
    let names = dependencies
        .lines()
        .filter_map(|line| line.split(['.', ' ']).next());
    let others = names.filter(|name| !name.starts_with("gorums-"));
    others.map(|name| name.replace('-', "_")).collect()
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// Returns whether a function is `pub`, and the API reference shows it.
fn is_shown(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    let is_hidden = attributes.iter().any(|attribute| {
        let list = attribute.meta.require_list();
        list.is_ok_and(|list| list.path.is_ident("doc") && list.tokens.to_string() == "hidden")
    });
    is_public(visibility) && !is_hidden
}

/// Returns the parts of an item's public signature that can name types.
fn public_parts(item: &Item, types: &BTreeSet<String>) -> Vec<proc_macro2::TokenStream> {
    let mut parts = Vec::new();
    let fields = |fields: &Fields, all: bool| -> Vec<_> {
        let fields = fields.iter().filter(|field| all || is_public(&field.vis));
        fields.map(|field| field.ty.to_token_stream()).collect()
    };
    match item {
        Item::Fn(item) if is_shown(&item.vis, &item.attrs) => {
            parts.push(item.sig.to_token_stream());
        }
        Item::Type(item) if is_public(&item.vis) => parts.push(item.ty.to_token_stream()),
        Item::Struct(item) if is_public(&item.vis) => {
            parts.push(item.generics.to_token_stream());
            parts.push(item.generics.where_clause.to_token_stream());
            parts.extend(fields(&item.fields, false));
        }
        Item::Enum(item) if is_public(&item.vis) => {
            let variants = item.variants.iter();
            parts.extend(variants.flat_map(|variant| fields(&variant.fields, true)));
        }
        Item::Trait(item) if is_public(&item.vis) => {
            parts.push(item.supertraits.to_token_stream());
            parts.extend(item.items.iter().map(|item| match item {
                TraitItem::Fn(item) => item.sig.to_token_stream(),
                item => item.to_token_stream(),
            }));
        }
        Item::Impl(item) if is_type(&item.self_ty, types) => {
            parts.push(item.generics.to_token_stream());
            parts.push(item.generics.where_clause.to_token_stream());
            parts.extend(item.trait_.as_ref().map(|(path, _)| path.to_token_stream()));
            let is_trait = item.trait_.is_some();
            parts.extend(item.items.iter().filter_map(|item| match item {
                ImplItem::Fn(item) if is_trait || is_shown(&item.vis, &item.attrs) => {
                    Some(item.sig.to_token_stream())
                }
                ImplItem::Type(item) => Some(item.ty.to_token_stream()),
                _ => None,
            }));
        }
        _ => {}
    }
    parts
}

fn is_type(named: &Type, types: &BTreeSet<String>) -> bool {
    let Type::Path(named) = named else {
        return false;
    };
    let last = named.path.segments.last();
    last.is_some_and(|segment| types.contains(&segment.ident.to_string()))
}

/// Maps each third-party type in the public API to a file that uses it.
fn named() -> BTreeMap<String, String> {
    let files: Vec<(String, syn::File)> = sources()
        .into_iter()
        .filter(|(name, _)| name.ends_with(".rs") && !name.ends_with("/tests.rs"))
        .filter(|(name, _)| !LEFT_OUT.iter().any(|left_out| name.starts_with(left_out)))
        .map(|(name, text)| {
            let parsed = syn::parse_file(&text).expect("a source");
            (name, parsed)
        })
        .collect();
    let types: BTreeSet<String> = files
        .iter()
        .flat_map(|(_, file)| &file.items)
        .filter_map(|item| match item {
            Item::Enum(item) => is_public(&item.vis).then(|| item.ident.to_string()),
            Item::Struct(item) => is_public(&item.vis).then(|| item.ident.to_string()),
            _ => None,
        })
        .collect();

    let crates = crates();
    let mut named = BTreeMap::new();
    for (name, file) in &files {
        let mut imports = BTreeMap::new();
        for item in &file.items {
            if let Item::Use(item) = item {
                imports.extend(flatten(&item.tree, Vec::new()));
            }
        }
        let parts = file
            .items
            .iter()
            .flat_map(|item| public_parts(item, &types));
        for path in parts.flat_map(paths) {
            let (first, rest) = path.split_first().expect("a path has a name");
            let start = imports.get(first).cloned();
            let mut path = start.unwrap_or_else(|| vec![first.clone()]);
            path.extend_from_slice(rest);
            if path.len() > 1 && crates.contains(&path[0]) {
                named.insert(path.join("::"), name.clone());
            }
        }
    }
    named
}

#[test]
fn third_party_types_in_the_public_api_are_documented() {
    let page = include_str!("../../../../../docs/dependencies.md");
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let cells = rows.filter_map(|row| row.split('|').nth(1));
    let listed: BTreeSet<&str> = cells
        .flat_map(|cell| cell.split('`').skip(1).step_by(2))
        .filter(|path| path.contains("::"))
        .collect();
    let named = named();
    let missing: Vec<_> = named
        .iter()
        .filter(|(path, _)| !listed.contains(path.as_str()))
        .collect();
    assert!(missing.is_empty(), "not on the page: {missing:#?}");
    let gone: Vec<_> = listed
        .iter()
        .filter(|path| !named.contains_key(**path))
        .collect();
    assert!(gone.is_empty(), "on the page only: {gone:#?}");
}
