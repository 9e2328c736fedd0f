//! Keeps types and members without a comment from triggering `missing_docs`.
//!
//! An `allow` is an error where the lint is forbidden, and only a comment on each item works there.
//! A program can include each package's file on its own, so other packages prove nothing.

use syn::{Attribute, Item, Meta, parse_quote};

use crate::emit::StubAttributes;
use crate::model::Package;
use crate::parameters::Parameters;

/// Returns whether `package` always compiles one of tonic's modules. They allow the lint, so the
/// code around them cannot forbid it.
pub(super) fn may_allow(package: &Package<'_>, parameters: &Parameters) -> bool {
    package.services.iter().any(|service| {
        let client = StubAttributes::client(&package.name, service, parameters);
        let server = StubAttributes::server(&package.name, service, parameters);
        (parameters.generates_client() && client.conditions().is_empty())
            || (parameters.server && server.conditions().is_empty())
    })
}

pub(super) fn silence(items: &mut [Item], may_allow: bool) {
    for item in items {
        match item {
            Item::Struct(message) => {
                let fields = message.fields.iter_mut().map(|field| &mut field.attrs);
                silence_type(&mut message.attrs, fields.collect(), may_allow);
            }
            Item::Enum(enumeration) => {
                let variants = enumeration
                    .variants
                    .iter_mut()
                    .map(|variant| &mut variant.attrs);
                silence_type(&mut enumeration.attrs, variants.collect(), may_allow);
            }
            Item::Mod(module) => {
                if let Some((_, inner)) = &mut module.content {
                    silence(inner, may_allow);
                }
            }
            _ => {}
        }
    }
}

/// Adjusts a type's `own` attributes, and those of its `members`.
fn silence_type(own: &mut Vec<Attribute>, members: Vec<&mut Vec<Attribute>>, may_allow: bool) {
    // The user's attributes may already enable or allow the lint.
    let is_enabled = enables_lint(own) || members.iter().any(|member| enables_lint(member));
    let is_allowed = !is_enabled && own.iter().any(names_lint);
    let is_documented = has_comment(own) && members.iter().all(|member| has_comment(member));
    if is_allowed || is_documented {
        return;
    }

    let below_comment = own
        .iter()
        .take_while(|attribute| is_comment(attribute))
        .count();
    if may_allow && !is_enabled {
        own.insert(below_comment, parse_quote!(#[allow(missing_docs)]));
        return;
    }

    // Satisfy the lint with empty comments instead.
    own.insert(below_comment, parse_quote!(#[allow(clippy::empty_docs)]));
    for attributes in members.into_iter().chain([own]) {
        if !has_comment(attributes) {
            attributes.insert(0, parse_quote!(#[doc = ""]));
        }
    }
}

fn has_comment(attributes: &[Attribute]) -> bool {
    attributes.iter().any(is_comment)
}

fn is_comment(attribute: &Attribute) -> bool {
    matches!(&attribute.meta, Meta::NameValue(pair) if pair.path.is_ident("doc"))
}

fn enables_lint(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|attribute| names_lint(attribute) && !attribute.path().is_ident("allow"))
}

fn names_lint(attribute: &Attribute) -> bool {
    let Meta::List(list) = &attribute.meta else {
        return false;
    };

    let text = list.tokens.to_string();
    text.split([' ', ',', '(', ')'])
        .any(|word| word == "missing_docs")
}
