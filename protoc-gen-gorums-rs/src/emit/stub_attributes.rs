//! The user's attributes for tonic's stubs, and the `cfg` conditions among them.

use proc_macro2::TokenStream;
use syn::Attribute;
use syn::parse::Parser;
use tonic_build::Attributes;

use crate::conditions::condition;
use crate::model::Service;
use crate::parameters::{Parameters, matches};

/// The attributes for the client or the server of one service.
pub(crate) struct StubAttributes {
    module: Vec<String>,
    structure: Vec<String>,
}

impl StubAttributes {
    pub(crate) fn client(package: &str, service: &Service, parameters: &Parameters) -> Self {
        Self::new(
            select(&parameters.client_mod_attribute, package),
            select(&parameters.client_attribute, &service.full_name),
        )
    }

    pub(crate) fn server(package: &str, service: &Service, parameters: &Parameters) -> Self {
        Self::new(
            select(&parameters.server_mod_attribute, package),
            select(&parameters.server_attribute, &service.full_name),
        )
    }

    fn new(mut module: Vec<String>, structure: Vec<String>) -> Self {
        // The rest of the module does not compile without the struct.
        module.extend(parse_conditions(&structure).map(|condition| condition.to_string()));
        Self { module, structure }
    }

    /// Returns the attributes that decide whether the stub is compiled.
    pub(crate) fn conditions(&self) -> TokenStream {
        parse_conditions(&self.module).collect()
    }

    pub(super) fn into_tonic(self) -> Attributes {
        let mut attributes = Attributes::default();
        for attribute in self.module {
            attributes.push_mod(".", attribute);
        }
        for attribute in self.structure {
            attributes.push_struct(".", attribute);
        }
        attributes
    }
}

/// Selects the attributes that match `name`. tonic's own matching does not support a leading dot.
fn select(attributes: &[(String, String)], name: &str) -> Vec<String> {
    let matching = attributes.iter().filter(|(path, _)| matches(path, name));
    matching.map(|(_, text)| text.clone()).collect()
}

/// Returns the `cfg`s among the attributes in `texts`.
fn parse_conditions(texts: &[String]) -> impl Iterator<Item = TokenStream> {
    texts
        .iter()
        .flat_map(|text| Attribute::parse_outer.parse_str(text).unwrap_or_default())
        .filter_map(|attribute| condition(&attribute))
}
