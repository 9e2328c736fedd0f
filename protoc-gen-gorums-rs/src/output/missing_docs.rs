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
            Item::Struct(it) => {
                let fields = it.fields.iter_mut().map(|it| &mut it.attrs);
                silence_type(&mut it.attrs, fields.collect(), may_allow);
            }
            Item::Enum(it) => {
                let variants = it.variants.iter_mut().map(|it| &mut it.attrs);
                silence_type(&mut it.attrs, variants.collect(), may_allow);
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
    let all = || members.iter().map(|it| &**it).chain([&*own]);
    let is_enabled = (all().flatten()).any(|it| names_lint(it) && !it.path().is_ident("allow"));
    let is_allowed = !is_enabled && own.iter().any(names_lint);
    if is_allowed || all().all(|it| it.iter().any(is_comment)) {
        return;
    }
    let below_comment = own.iter().take_while(|it| is_comment(it)).count();
    if may_allow && !is_enabled {
        own.insert(below_comment, parse_quote!(#[allow(missing_docs)]));
        return;
    }
    own.insert(below_comment, parse_quote!(#[allow(clippy::empty_docs)]));
    for attributes in members.into_iter().chain([own]) {
        if !attributes.iter().any(is_comment) {
            attributes.insert(0, parse_quote!(#[doc = ""]));
        }
    }
}

fn is_comment(attribute: &Attribute) -> bool {
    matches!(&attribute.meta, Meta::NameValue(it) if it.path.is_ident("doc"))
}

fn names_lint(attribute: &Attribute) -> bool {
    let Meta::List(list) = &attribute.meta else {
        return false;
    };
    let text = list.tokens.to_string();
    (text.split([' ', ',', '(', ')'])).any(|it| it == "missing_docs")
}
