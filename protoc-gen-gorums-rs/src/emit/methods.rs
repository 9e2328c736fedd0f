//! Emits a marker type for each method.

use proc_macro2::{Literal, TokenStream};
use quote::{format_ident, quote};

use super::doc::doc;
use super::gorums::Names;
use super::service_code::{MethodCode, ServiceCode};
use crate::model::Form;

/// Emits the `methods` module and the trait implementations of its types.
pub(super) fn methods(service: &ServiceCode<'_>, names: &Names) -> TokenStream {
    let methods = &service.methods;
    if methods.is_empty() {
        return TokenStream::new();
    }
    let types = methods.iter().map(|code| {
        let name = &code.marker;
        let doc = doc(&[format!("`{}`", code.full_name)]);
        quote! {
            #doc
            #[derive(Clone, Copy, Debug)]
            pub struct #name;
        }
    });
    let impls = methods.iter().map(|code| {
        let method = method(code);
        let decide = code
            .method
            .has_quorum_function()
            .then(|| decide(code, names));
        quote!(#method #decide)
    });
    quote! {
        /// Marker types for the service's methods.
        pub mod methods {
            #(#types)*
        }

        #(#impls)*
    }
}

fn method(code: &MethodCode<'_>) -> TokenStream {
    let MethodCode {
        marker,
        request,
        reply,
        ..
    } = code;
    let path = format!("/{}", code.full_name);
    let shape = code.method.shape;
    let facts = [
        (shape.client_stream, quote!(.with_request_stream())),
        (shape.server_stream, quote!(.with_reply_stream())),
        (code.method.concurrent, quote!(.with_concurrency())),
        (code.method.idempotent, quote!(.with_idempotency())),
    ];
    let facts = facts.into_iter().filter(|(holds, _)| *holds);
    let lane = code
        .method
        .lane
        .iter()
        .map(|lane| quote!(.with_lane(#lane)));
    let limits = [
        (
            code.method.max_request_bytes,
            quote!(with_max_request_bytes),
        ),
        (code.method.max_reply_bytes, quote!(with_max_reply_bytes)),
    ];
    let limits = limits.into_iter().filter_map(|(bytes, setter)| {
        let bytes = Literal::u32_unsuffixed(bytes?);
        Some(quote!(.#setter(#bytes)))
    });
    let facts: Vec<_> = facts
        .map(|(_, fact)| fact)
        .chain(lane)
        .chain(limits)
        .collect();
    let descriptor = (!facts.is_empty()).then(|| {
        quote! {
            const DESCRIPTOR: gorums_runtime::MethodDescriptor =
                gorums_runtime::MethodDescriptor::new(Self::PATH)
                #(#facts)*;
        }
    });
    let idempotent = code
        .method
        .idempotent
        .then(|| quote!(impl gorums_runtime::calls::Idempotent for methods::#marker {}));
    quote! {
        impl gorums_runtime::Method for methods::#marker {
            type Request = #request;
            type Reply = #reply;
            const PATH: &'static str = #path;
            #descriptor
        }

        #idempotent
    }
}

fn decide(code: &MethodCode<'_>, names: &Names) -> TokenStream {
    let output = &code.output;
    let quorum_spec = &names.quorum_spec;
    let marker = &code.marker;
    let function = format_ident!("{}", code.quorum_function());
    let (of, forward, decision) = match code.method.form() {
        Form::Correctable => (
            quote!(gorums_runtime::codegen::Correct),
            quote!(correct),
            quote!(gorums_runtime::Correction<Self::Output>),
        ),
        _ => (
            quote!(gorums_runtime::calls::Decide),
            quote!(decide),
            quote!(Self::Output),
        ),
    };
    let request = code.method.shows_request().then(|| quote!(tally.request,));
    quote! {
        impl<Q: #quorum_spec> #of<Q> for methods::#marker {
            type Output = #output;

            fn #forward(tally: gorums_runtime::calls::Tally<'_, Self, Q>) -> Option<#decision> {
                tally.spec.#function(#request tally.replies)
            }
        }
    }
}
