//! Implements `Debug` for the messages and oneofs that cannot use prost's implementation.
//!
//! prost prints fields with `debug_redact`, and its code for a `BTreeMap` ignores `prost_path`. It
//! would also print numbers for the enum fields that [`enum_accessors`](super::enum_accessors)
//! declares as `int32`. Apart from redacted values, the output is the same as prost's.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, Item, ItemEnum, ItemStruct, Path, parse_quote};

use super::deprecated::is_deprecated;
use super::enum_accessors::is_checked;
use super::prost_attribute::{EnumField, Shape, enum_field, has_prost};
use crate::conditions::conditions;
use crate::docs::Deprecated;
use crate::messages::REDACT_MARKER;
use crate::parameters::Parameters;

/// Adds the implementations to `items` and their modules, and removes each [`REDACT_MARKER`].
pub(super) fn implement(
    items: &mut Vec<Item>,
    deprecated: &Deprecated,
    parameters: &Parameters,
) -> Result<(), syn::Error> {
    let prost = syn::parse_str(&parameters.prost_path)?;

    for mut item in std::mem::take(items) {
        let writer = Writer {
            prost: &prost,
            deprecated,
            names_enums: false,
            uses_deprecated: false,
        };
        let implementation = match &mut item {
            Item::Struct(message) => writer.message(message, parameters.has_usual_prost())?,
            Item::Enum(oneof) => writer.oneof(oneof)?,
            Item::Mod(module) => {
                if let Some((_, inner)) = &mut module.content {
                    implement(inner, deprecated, parameters)?;
                }
                None
            }
            _ => None,
        };

        items.push(item);
        items.extend(implementation);
    }
    Ok(())
}

/// A writer of one type's implementation.
struct Writer<'a> {
    prost: &'a Path,
    deprecated: &'a Deprecated,
    /// Whether the code so far calls the function `named`.
    names_enums: bool,
    /// Whether the code so far needs an `allow`, which a crate may otherwise forbid.
    uses_deprecated: bool,
}

impl Writer<'_> {
    /// Returns the implementation for `message`, if it needs one.
    fn message(
        mut self,
        message: &mut ItemStruct,
        has_usual_prost: bool,
    ) -> Result<Option<Item>, syn::Error> {
        let redacted = take_markers(message.fields.iter_mut().map(|field| &mut field.attrs));
        let mut fields = message.fields.iter();
        let has_btree_map = fields.any(|field| has_prost(&field.attrs, "btree_map"));
        let has_checked_enum = message.fields.iter().any(is_checked);
        let is_needed =
            redacted.contains(&true) || has_checked_enum || (has_btree_map && !has_usual_prost);
        if !is_needed || has_prost(&message.attrs, "skip_debug") {
            return Ok(None);
        }

        let mut statements = Vec::new();
        for (field, is_redacted) in message.fields.iter().zip(redacted) {
            let ident = &field.ident;
            let name = quote!(#ident).to_string();
            let conditions = conditions(&field.attrs);
            let shown = if is_redacted {
                placeholder()
            } else {
                self.uses_deprecated |= is_deprecated(&field.attrs);
                self.field(&field.attrs, &quote!(self.#ident))?
            };
            statements.push(quote!(#conditions builder.field(#name, #shown);));
        }

        let name = message.ident.to_string();
        let body = quote! {
            let mut builder = f.debug_struct(#name);
            #(#statements)*
            builder.finish()
        };
        self.finish(&message.ident, &mut message.attrs, &body)
            .map(Some)
    }

    /// Returns the implementation for `oneof`, if it needs one.
    fn oneof(mut self, oneof: &mut ItemEnum) -> Result<Option<Item>, syn::Error> {
        let redacted = take_markers(oneof.variants.iter_mut().map(|variant| &mut variant.attrs));
        if !redacted.contains(&true) || has_prost(&oneof.attrs, "skip_debug") {
            return Ok(None);
        }

        let mut arms = Vec::new();
        for (variant, is_redacted) in oneof.variants.iter().zip(redacted) {
            let ident = &variant.ident;
            let name = ident.to_string();
            let conditions = conditions(&variant.attrs);
            self.uses_deprecated |= is_deprecated(&variant.attrs);

            let (binding, shown) = if is_redacted {
                (quote!(_), placeholder())
            } else if let Some(field) = enum_field(&variant.attrs)? {
                let named = self.named(&field.path);
                (quote!(number), quote!(&#named(number)))
            } else {
                (quote!(value), quote!(value))
            };
            arms.push(quote! {
                #conditions
                Self::#ident(#binding) => f.debug_tuple(#name).field(#shown).finish(),
            });
        }

        let body = quote!(match self { #(#arms)* });
        self.finish(&oneof.ident, &mut oneof.attrs, &body).map(Some)
    }

    /// Returns a reference that prints the field at `place`. prost stores enums as numbers.
    fn field(
        &mut self,
        attributes: &[Attribute],
        place: &TokenStream,
    ) -> Result<TokenStream, syn::Error> {
        let Some(EnumField { path, shape }) = enum_field(attributes)? else {
            return Ok(quote!(&#place));
        };

        let prost = self.prost;
        let named = self.named(&path);
        Ok(match shape {
            Shape::Single => quote!(&#named(&#place)),
            Shape::Optional => quote!(&#place.as_ref().map(#named)),
            Shape::Repeated => quote! {
                &#place.iter().map(#named).collect::<#prost::alloc::vec::Vec<_>>()
            },
            Shape::Map => quote! {
                &#place
                    .iter()
                    .map(|(key, number)| (key, #named(number)))
                    .collect::<#prost::alloc::collections::BTreeMap<_, _>>()
            },
        })
    }

    /// Returns the function that converts a number to its value in the enum at `path`.
    fn named(&mut self, path: &Path) -> TokenStream {
        self.uses_deprecated |= self.deprecated.may_contain(path);
        self.names_enums = true;
        quote!(named::<#path>)
    }

    /// Turns off prost's implementation in the type's `attributes`, and returns one with `body`.
    fn finish(
        self,
        ident: &syn::Ident,
        attributes: &mut Vec<Attribute>,
        body: &TokenStream,
    ) -> Result<Item, syn::Error> {
        attributes.push(parse_quote!(#[prost(skip_debug)]));

        let prost = self.prost;
        let named = self.names_enums.then(|| {
            // A `cfg` may remove each field that needs the function.
            quote! {
                #[allow(dead_code)]
                fn named<E>(number: &i32) -> #prost::alloc::boxed::Box<dyn ::core::fmt::Debug>
                where
                    E: ::core::convert::TryFrom<i32> + ::core::fmt::Debug + 'static,
                {
                    use #prost::alloc::boxed::Box;
                    match E::try_from(*number) {
                        ::core::result::Result::Ok(value) => Box::new(value),
                        ::core::result::Result::Err(_) => Box::new(*number),
                    }
                }
            }
        });

        // `deprecated::wrap` adds the `allow` for a deprecated type.
        let needs_allow = self.uses_deprecated && !is_deprecated(attributes);
        let allow = needs_allow.then(|| quote!(#[allow(deprecated)]));
        let conditions = conditions(attributes);
        syn::parse2(quote! {
            #conditions
            #allow
            impl ::core::fmt::Debug for #ident {
                fn fmt(&self, f: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {
                    #named
                    #body
                }
            }
        })
    }
}

/// Returns the text that replaces a redacted value, as in protobuf for C++.
fn placeholder() -> TokenStream {
    quote!(&::core::format_args!("[REDACTED]"))
}

/// Removes the marker from the attributes of each field, and returns which fields had it.
fn take_markers<'a>(fields: impl Iterator<Item = &'a mut Vec<Attribute>>) -> Vec<bool> {
    let take = |attributes: &mut Vec<Attribute>| {
        let count = attributes.len();
        attributes.retain(|attribute| !attribute.path().is_ident(REDACT_MARKER));
        attributes.len() < count
    };
    fields.map(take).collect()
}
