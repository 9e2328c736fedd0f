//! The associated types that the quorum spec and the trait for mocks declare.

use std::collections::BTreeMap;

use proc_macro2::{Ident, TokenStream};
use quote::quote;

use super::doc::doc;
use super::service_code::{MethodCode, Output, ServiceCode};
use crate::model::Form;

/// A type that `custom_return_type` names with the prefix `Self::`.
pub(super) struct AssociatedType<'a> {
    pub(super) name: &'a Ident,
    /// The methods that return the type.
    pub(super) methods: Vec<&'a MethodCode<'a>>,
}

impl<'a> AssociatedType<'a> {
    /// Returns the types of `service`, sorted by name.
    pub(super) fn all(service: &'a ServiceCode<'a>) -> Vec<Self> {
        let mut methods_by_type: BTreeMap<&Ident, Vec<_>> = BTreeMap::new();
        for code in &service.methods {
            if let Output::Associated(name) = &code.output {
                methods_by_type.entry(name).or_default().push(code);
            }
        }

        methods_by_type
            .into_iter()
            .map(|(name, methods)| Self { name, methods })
            .collect()
    }

    /// Emits the declaration for a trait.
    pub(super) fn declaration(&self, comment: &str) -> TokenStream {
        let name = self.name;
        let doc = doc(&[comment]);

        // Only a correctable shares its values between tasks.
        let is_shared = self
            .methods
            .iter()
            .any(|code| code.method.form() == Form::Correctable);
        let sync = is_shared.then(|| quote!(+ Sync));

        quote! {
            #doc
            type #name: Send #sync + 'static;
        }
    }
}
