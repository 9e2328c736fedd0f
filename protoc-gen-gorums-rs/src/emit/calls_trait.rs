//! Emits `{Service}Calls`, the trait for mocking a service.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};

use super::associated_type::AssociatedType;
use super::doc::doc;
use super::gorums::Names;
use super::service_code::{MethodCode, ServiceCode};
use crate::model::Form;

/// Emits the trait and its implementation for the configuration type. Returns `None` if the service
/// has no calls.
pub(super) fn calls_trait(service: &ServiceCode<'_>, names: &Names) -> Option<TokenStream> {
    let calls: Vec<Call> = service
        .methods
        .iter()
        .filter_map(|code| Call::new(code, names))
        .collect();
    if calls.is_empty() {
        return None;
    }

    let Names {
        calls: name,
        configuration,
        quorum_spec,
        ..
    } = names;
    let doc = doc::<&str>(&[
        &format!(
            "The calls of the `{}` service as a trait.",
            service.service.full_name
        ),
        "Code that is generic over it can be tested with a mock instead of replicas.",
        "",
        "A mock only needs to implement the methods that a test calls. The default implementations panic.",
    ]);

    // A mock has no quorum spec, so the trait declares the spec's types again.
    let types = AssociatedType::all(service);
    let declared_types = types.iter().map(|associated| {
        associated.declaration(&format!(
            "A configuration's [`{quorum_spec}::{}`], or the type that a mock returns instead.",
            associated.name
        ))
    });
    let implemented_types = types
        .iter()
        .map(|AssociatedType { name, .. }| quote!(type #name = Q::#name;));

    let with_options = format!("{name}::with_options");
    let declared = calls.iter().map(|call| {
        let Call {
            doc,
            deprecated,
            signature,
            default,
            ..
        } = call;
        quote!(#doc #deprecated #signature { #default })
    });

    let implemented = calls.iter().map(|call| {
        let Call {
            signature, body, ..
        } = call;
        quote!(#signature { #body })
    });
    let allow = calls
        .iter()
        .any(|call| call.deprecated.is_some())
        .then(|| quote!(#[allow(deprecated)]));
    let implements = if service.service.has_quorum_functions() {
        quote!(impl<Q: #quorum_spec> #name for #configuration<Q>)
    } else {
        quote!(impl #name for #configuration)
    };

    Some(quote! {
        #doc
        #[allow(unused_variables)]
        pub trait #name: Send + Sync {
            #(#declared_types)*

            /// Returns a handle that uses `options` for every call.
            fn with_options(&self, options: gorums_runtime::CallOptions) -> Self
            where
                Self: Sized,
            {
                gorums_runtime::codegen::not_mocked(#with_options)
            }

            #(#declared)*
        }

        #allow
        #implements {
            #(#implemented_types)*

            fn with_options(&self, options: gorums_runtime::CallOptions) -> Self {
                Self::with_options(self, options)
            }

            #(#implemented)*
        }
    })
}

/// A function of the trait.
struct Call {
    doc: TokenStream,
    deprecated: Option<TokenStream>,
    signature: TokenStream,
    /// The default body in the trait.
    default: TokenStream,
    /// The body in the configuration's implementation.
    body: TokenStream,
}

impl Call {
    /// Builds the trait function for a method. Returns `None` for a streaming RPC to one node.
    fn new(code: &MethodCode<'_>, names: &Names) -> Option<Self> {
        let reply = &code.reply;
        let output = code.output.in_trait();
        let form = code.method.form();
        let to_node = matches!(form, Form::Node | Form::Unicast);
        let (client, function) = if to_node {
            (&names.node, names.node_function(code))
        } else {
            (&names.configuration, names.configuration_function(code))
        };

        let link = function.strip_prefix("r#").unwrap_or(&function);
        let not_mocked = format!("{}::{link}", names.calls);
        let doc_start = format!("Calls [`{client}::{link}`]");
        let function = format_ident!("{function}");

        let (arguments, passed) = code.arguments();
        let call = quote!(Self::#function(self, #passed));
        let (doc_end, arguments, returned, body) = match form {
            Form::Client | Form::Upload => return None,
            Form::Node | Form::Unicast => {
                let output = match form {
                    Form::Node => quote!(#reply),
                    _ => quote!(()),
                };
                (
                    " on `node`.",
                    quote!(node: gorums_runtime::NodeId, #arguments),
                    returns_future(quote!(Result<#output, gorums_runtime::errors::NodeError>)),
                    quote! {
                        let call = self.node(node).map(|node| node.#function(request));
                        async move { call?.await }
                    },
                )
            }
            Form::Multicast => (
                ".",
                arguments,
                returns_future(quote!(Result<(), gorums_runtime::errors::MulticastError>)),
                call,
            ),
            Form::Quorum(_) => (
                ".",
                arguments,
                returns_future(quote!(Result<#output, gorums_runtime::errors::QuorumCallError>)),
                quote!(std::future::IntoFuture::into_future(#call)),
            ),
            Form::Aggregate(_) => {
                let is_streamed = code.method.shape.server_stream;
                let counting =
                    is_streamed.then(|| quote!(counting: gorums_runtime::calls::StreamCounting,));
                let counted = is_streamed.then(|| quote!(.counting(counting)));
                (
                    " and collects replies until `aggregation` is satisfied.",
                    quote!(#arguments #counting aggregation: gorums_runtime::calls::Aggregation,),
                    returns_future(
                        quote!(Result<gorums_runtime::Replies<#reply>, gorums_runtime::errors::QuorumCallError>),
                    ),
                    quote!(#call #counted.replies(aggregation)),
                )
            }
            Form::Correctable => (
                ".",
                arguments,
                quote!(-> gorums_runtime::Correctable<#output>),
                call,
            ),
        };

        let default = match form {
            Form::Correctable => quote!(gorums_runtime::codegen::not_mocked(#not_mocked)),
            _ => quote!(gorums_runtime::codegen::not_mocked_future(#not_mocked)),
        };

        Some(Self {
            doc: doc(&[doc_start + doc_end]),
            deprecated: code.method.deprecated.then(|| quote!(#[deprecated])),
            signature: quote!(fn #function(&self, #arguments) #returned),
            default,
            body,
        })
    }
}

/// Emits the return type of a function that returns a future of `output`.
fn returns_future(output: TokenStream) -> TokenStream {
    quote!(-> impl std::future::Future<Output = #output> + Send)
}
