//! Reads the `#[prost(..)]` attributes in prost-build's output.

use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, ExprLit, Lit, Meta, Path, Token};

/// A field that stores the numbers of an enum.
pub(super) struct EnumField {
    /// The enum, relative to the module of the field's type.
    pub(super) path: Path,
    pub(super) shape: Shape,
}

/// The container of a field's values.
pub(super) enum Shape {
    Single,
    Optional,
    Repeated,
    Map,
}

/// Returns whether any attribute is `#[prost(name)]` or `#[prost(name = .., ..)]`.
pub(super) fn has_prost(attributes: &[Attribute], name: &str) -> bool {
    attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident("prost"))
        .filter_map(|attribute| attribute.meta.require_list().ok())
        .any(|list| {
            let first = list.tokens.clone().into_iter().next();
            first.is_some_and(|first| first.to_string() == name)
        })
}

/// Describes the field with these `attributes`, or returns `None` if its values are not enums.
pub(super) fn enum_field(attributes: &[Attribute]) -> Result<Option<EnumField>, syn::Error> {
    let mut arguments = Vec::new();
    for attribute in attributes {
        if attribute.path().is_ident("prost") {
            let parse = Punctuated::<Meta, Token![,]>::parse_terminated;
            arguments.extend(attribute.parse_args_with(parse)?);
        }
    }
    let find = |name| arguments.iter().find(|meta| meta.path().is_ident(name));

    if let Some(types) = find("btree_map").or(find("map")).and_then(string_value) {
        // The form is `KEY, enumeration(PATH)`.
        let Some((_, rest)) = types.split_once("enumeration(") else {
            return Ok(None);
        };
        let path = syn::parse_str(rest.trim_end_matches(')'))?;
        let shape = Shape::Map;
        return Ok(Some(EnumField { path, shape }));
    }

    let Some(path) = find("enumeration").and_then(string_value) else {
        return Ok(None);
    };
    let path = syn::parse_str(&path)?;
    let shape = if find("optional").is_some() {
        Shape::Optional
    } else if find("repeated").is_some() {
        Shape::Repeated
    } else {
        Shape::Single
    };
    Ok(Some(EnumField { path, shape }))
}

/// Returns the text in `name = "text"`.
fn string_value(meta: &Meta) -> Option<String> {
    match &meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit {
            lit: Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    }
}
