//! Emits a marker type for each method.

use proc_macro2::{Literal, TokenStream};
use quote::{format_ident, quote};

use super::doc::doc;
use super::gorums::Names;
use super::service_code::{MethodCode, ServiceCode};
use crate::model::{Form, Method};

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
    let descriptor = descriptor(code.method);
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

/// Emits the `DESCRIPTOR` constant. Returns `None` if the trait's default fits the method.
fn descriptor(method: &Method) -> Option<TokenStream> {
    let mut setters = Vec::new();
    if method.shape.client_stream {
        setters.push(quote!(.with_request_stream()));
    }
    if method.shape.server_stream {
        setters.push(quote!(.with_reply_stream()));
    }
    if method.concurrent {
        setters.push(quote!(.with_concurrency()));
    }
    if method.idempotent {
        setters.push(quote!(.with_idempotency()));
    }
    if let Some(lane) = &method.lane {
        setters.push(quote!(.with_lane(#lane)));
    }
    if let Some(bytes) = method.max_request_bytes.map(Literal::u32_unsuffixed) {
        setters.push(quote!(.with_max_request_bytes(#bytes)));
    }
    if let Some(bytes) = method.max_reply_bytes.map(Literal::u32_unsuffixed) {
        setters.push(quote!(.with_max_reply_bytes(#bytes)));
    }

    if setters.is_empty() {
        return None;
    }

    Some(quote! {
        const DESCRIPTOR: gorums_runtime::MethodDescriptor =
            gorums_runtime::MethodDescriptor::new(Self::PATH)
                #(#setters)*;
    })
}

fn decide(code: &MethodCode<'_>, names: &Names) -> TokenStream {
    let output = code.output.in_generic_code();
    let quorum_spec = &names.quorum_spec;
    let marker = &code.marker;
    let function = format_ident!("{}", code.quorum_function());
    let (trait_path, trait_fn, decision) = match code.method.form() {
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

    let has_progress = code.method.qf_with_progress;
    let progress = has_progress.then(|| quote!(, tally.progress));
    let decider = has_progress.then(|| {
        quote! {
            fn decider(_: &Q) -> gorums_runtime::codegen::Decider {
                gorums_runtime::codegen::Decider::FunctionWithProgress
            }
        }
    });

    quote! {
        impl<Q: #quorum_spec> #trait_path<Q> for methods::#marker {
            type Output = #output;

            fn #trait_fn(tally: gorums_runtime::calls::Tally<'_, Self, Q>) -> Option<#decision> {
                tally.spec.#function(#request tally.replies #progress)
            }

            #decider
        }
    }
}
