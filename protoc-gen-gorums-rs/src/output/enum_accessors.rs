//! Replaces the accessors of the enum fields for which prost's getter would hide an unknown number.
//!
//! prost cannot omit a getter, so these fields are declared as `int32`. It then derives none,
//! except one that returns the number of an optional field.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::{
    Field, GenericArgument, Ident, Item, ItemStruct, Path, PathArguments, Type, parse_quote,
};

use super::deprecated::is_deprecated;
use super::prost_attribute::{EnumField, Shape, declare_as_int32, enum_field, string_value};
use crate::conditions::conditions;
use crate::docs::Deprecated;
use crate::messages::CheckedEnums;
use crate::names;
use crate::parameters::Parameters;

/// The name of the attribute that marks an enum field until its accessors are replaced. Its value
/// is the number of the field's default, as a string.
const CHECKED_ENUM_MARKER: &str = "gorums_checked_enum";

/// Marks the `checked` fields in `items`. `modules` is the path to the items, such as `outer::`.
pub(super) fn mark(items: &mut [Item], modules: &str, checked: &CheckedEnums) {
    let marker = format_ident!("{CHECKED_ENUM_MARKER}");
    for item in items {
        match item {
            Item::Struct(message) => {
                for field in &mut message.fields {
                    let Some(ident) = &field.ident else { continue };
                    let path = format!("{modules}{}::{ident}", message.ident);
                    if let Some(default) = checked.default_number(&path) {
                        let default = default.to_string();
                        field.attrs.push(parse_quote!(#[#marker = #default]));
                    }
                }
            }
            Item::Mod(module) => {
                if let Some((_, inner)) = &mut module.content {
                    mark(inner, &format!("{modules}{}::", module.ident), checked);
                }
            }
            _ => {}
        }
    }
}

/// Adds the accessors to `items` and their modules, and removes each [`CHECKED_ENUM_MARKER`].
pub(super) fn replace(
    items: &mut Vec<Item>,
    deprecated: &Deprecated,
    parameters: &Parameters,
) -> Result<(), syn::Error> {
    let prost = syn::parse_str(&parameters.prost_path)?;

    for mut item in std::mem::take(items) {
        let mut accessors = None;
        match &mut item {
            Item::Struct(message) if message.fields.iter().any(is_checked) => {
                accessors = Some(replace_in(message, &prost, deprecated)?);
            }
            Item::Mod(module) => {
                if let Some((_, inner)) = &mut module.content {
                    replace(inner, deprecated, parameters)?;
                }
            }
            _ => {}
        }

        items.push(item);
        items.extend(accessors);
    }
    Ok(())
}

/// Returns whether `field` has the marker.
pub(super) fn is_checked(field: &Field) -> bool {
    let mut attributes = field.attrs.iter();
    attributes.any(|attribute| attribute.path().is_ident(CHECKED_ENUM_MARKER))
}

/// Declares the marked fields of `message` as `int32`, and returns the block with their accessors.
fn replace_in(
    message: &mut ItemStruct,
    prost: &Path,
    deprecated: &Deprecated,
) -> Result<Item, syn::Error> {
    let idents = message
        .fields
        .iter()
        .filter_map(|field| field.ident.as_ref());
    let field_names: Vec<String> = idents.map(Ident::to_string).collect();

    let mut methods = Vec::new();
    let mut uses_deprecated = false;
    for field in &mut message.fields {
        let (Some(default), Some(EnumField { path, shape }), Some(ident)) =
            (take_marker(field), enum_field(&field.attrs)?, &field.ident)
        else {
            continue;
        };
        declare_as_int32(&mut field.attrs, shape, &default)?;
        uses_deprecated |= is_deprecated(&field.attrs) || deprecated.may_contain(&path);

        let name = ident.unraw().to_string();
        let accessors = Accessors {
            field,
            getter: format_ident!("{}", names::checked_getter(&name, &field_names)),
            name,
            enumeration: &path,
            prost,
        };
        methods.push(accessors.write(shape));
    }

    // `deprecated::wrap` adds the `allow` for a deprecated type.
    let needs_allow = uses_deprecated && !is_deprecated(&message.attrs);
    let allow = needs_allow.then(|| quote!(#[allow(deprecated)]));
    let conditions = conditions(&message.attrs);
    let ident = &message.ident;
    syn::parse2(quote! {
        #conditions
        #allow
        #[allow(dead_code)]
        impl #ident {
            #(#methods)*
        }
    })
}

/// Removes the marker from `field`, and returns its value.
fn take_marker(field: &mut Field) -> Option<String> {
    let mut attributes = field.attrs.iter();
    let index = attributes.position(|attribute| attribute.path().is_ident(CHECKED_ENUM_MARKER))?;
    string_value(&field.attrs.remove(index).meta)
}

/// A writer of one field's accessors.
struct Accessors<'a> {
    field: &'a Field,
    /// The field's name, without `r#`.
    name: String,
    getter: Ident,
    enumeration: &'a Path,
    prost: &'a Path,
}

impl Accessors<'_> {
    fn write(&self, shape: Shape) -> TokenStream {
        let ident = &self.field.ident;
        match shape {
            Shape::Single => self.single(&quote!(self.#ident), &quote!(value as i32)),
            // prost's getter returns the default of an unset field.
            Shape::Optional => self.single(
                &quote!(self.#ident()),
                &quote!(::core::option::Option::Some(value as i32)),
            ),
            Shape::Repeated => self.repeated(),
            Shape::Map => self.map(),
        }
    }

    /// Returns the accessors of a field that has the `number`, and holds a `value` as `stored`.
    fn single(&self, number: &TokenStream, stored: &TokenStream) -> TokenStream {
        let Self {
            name,
            getter,
            enumeration,
            ..
        } = self;
        let ident = &self.field.ident;
        let setter = format_ident!("set_{name}");
        let getter_attributes = self.attributes(&format!(
            "Returns `{name}`, or an error if its number is unknown."
        ));
        let setter_attributes = self.attributes(&format!("Sets `{name}`."));
        let result = self.result(&quote!(#enumeration));
        let convert = self.convert();

        quote! {
            #getter_attributes
            pub fn #getter(&self) -> #result {
                let number = #number;
                #convert
            }

            #setter_attributes
            pub fn #setter(&mut self, value: #enumeration) {
                self.#ident = #stored;
            }
        }
    }

    fn repeated(&self) -> TokenStream {
        let Self {
            name,
            getter,
            enumeration,
            prost,
            ..
        } = self;
        let ident = &self.field.ident;
        let setter = format_ident!("push_{name}");
        let getter_attributes = self.attributes(&format!(
            "Returns `{name}`, or an error if any number is unknown."
        ));
        let setter_attributes = self.attributes(&format!("Appends a value to `{name}`."));
        let result = self.result(&quote!(#prost::alloc::vec::Vec<#enumeration>));
        let convert = self.convert();

        quote! {
            #getter_attributes
            pub fn #getter(&self) -> #result {
                self.#ident.iter().map(|&number| #convert).collect()
            }

            #setter_attributes
            pub fn #setter(&mut self, value: #enumeration) {
                self.#ident.push(value as i32);
            }
        }
    }

    fn map(&self) -> TokenStream {
        let Self {
            name,
            getter,
            enumeration,
            ..
        } = self;
        let ident = &self.field.ident;
        let setter = format_ident!("insert_{name}");
        let getter_attributes = self.attributes(&format!(
            "Returns the value of `key` in `{name}`, or an error if its number is unknown."
        ));
        let setter_attributes = self.attributes(&format!(
            "Inserts an entry into `{name}`, and returns the previous value."
        ));
        let found = self.result(&quote!(::core::option::Option<#enumeration>));
        let previous = self.result(&quote!(#enumeration));
        let convert = self.convert();

        // All keys but strings are primitive types.
        let key = key_type(&self.field.ty);
        let (borrowed_key, reference) = match key {
            Some(path) if path.get_ident().is_some() => (quote!(#path), quote!(&key)),
            _ => (quote!(&str), quote!(key)),
        };

        quote! {
            #getter_attributes
            pub fn #getter(&self, key: #borrowed_key) -> #found {
                self.#ident.get(#reference).map(|&number| #convert).transpose()
            }

            #setter_attributes
            pub fn #setter(
                &mut self,
                key: #key,
                value: #enumeration,
            ) -> ::core::option::Option<#previous> {
                self.#ident.insert(key, value as i32).map(|number| #convert)
            }
        }
    }

    /// Returns the attributes of an accessor with this `comment`.
    fn attributes(&self, comment: &str) -> TokenStream {
        let comment = format!(" {comment}");
        let conditions = conditions(&self.field.attrs);
        // The field `_1` has the setter `set__1`.
        let allow = self
            .name
            .starts_with('_')
            .then(|| quote!(#[allow(non_snake_case)]));
        quote!(#[doc = #comment] #conditions #allow)
    }

    fn result(&self, value: &TokenStream) -> TokenStream {
        let prost = self.prost;
        quote!(::core::result::Result<#value, #prost::UnknownEnumValue>)
    }

    /// Returns the expression that converts `number`. An extern enum may have another error type.
    fn convert(&self) -> TokenStream {
        let prost = self.prost;
        quote! {
            ::core::convert::TryFrom::try_from(number).map_err(|_| #prost::UnknownEnumValue(number))
        }
    }
}

/// Returns the first type argument of a `map`.
fn key_type(map: &Type) -> Option<&Path> {
    if let Type::Path(map) = map
        && let PathArguments::AngleBracketed(arguments) = &map.path.segments.last()?.arguments
        && let GenericArgument::Type(Type::Path(key)) = arguments.args.first()?
    {
        return Some(&key.path);
    }
    None
}
