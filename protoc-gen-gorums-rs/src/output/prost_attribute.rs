//! Reads and rewrites the `#[prost(..)]` attributes in prost-build's output.

use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, ExprLit, Lit, Meta, Path, Token, parse_quote};

/// A field that stores the numbers of an enum.
pub(super) struct EnumField {
    /// The enum, relative to the module of the field's type.
    pub(super) path: Path,
    pub(super) shape: Shape,
}

/// The container of a field's values.
#[derive(Clone, Copy)]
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
            arguments.extend(parse_arguments(attribute)?);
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

/// Declares the values of the enum field with these `attributes` as `int32`, which has the same
/// encoding. `default` is the number of the field's default value.
pub(super) fn declare_as_int32(
    attributes: &mut [Attribute],
    shape: Shape,
    default: &str,
) -> Result<(), syn::Error> {
    // prost-build's attribute comes before the user's, and starts with the type.
    let mut attributes = attributes.iter_mut();
    let Some(attribute) = attributes.find(|attribute| attribute.path().is_ident("prost")) else {
        return Ok(());
    };

    let mut arguments: Vec<Meta> = Vec::new();
    for argument in parse_arguments(attribute)? {
        let name = argument.path();
        let value = string_value(&argument).unwrap_or_default();
        if name.is_ident("enumeration") {
            arguments.push(parse_quote!(int32));
        } else if let Some((key, _)) = value.split_once("enumeration(") {
            let types = format!("{key}int32");
            arguments.push(parse_quote!(#name = #types));
        } else if !name.is_ident("default") {
            arguments.push(argument);
        }
    }
    if default != "0" && matches!(shape, Shape::Single | Shape::Optional) {
        arguments.push(parse_quote!(default = #default));
    }

    *attribute = parse_quote!(#[prost(#(#arguments),*)]);
    Ok(())
}

fn parse_arguments(attribute: &Attribute) -> Result<Punctuated<Meta, Token![,]>, syn::Error> {
    attribute.parse_args_with(Punctuated::parse_terminated)
}

/// Returns the text in `name = "text"`.
pub(super) fn string_value(meta: &Meta) -> Option<String> {
    match &meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit {
            lit: Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    }
}
