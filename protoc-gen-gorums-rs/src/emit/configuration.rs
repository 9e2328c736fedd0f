//! Emits `{Service}Configuration`, the client for a set of nodes.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};

use super::doc::doc;
use super::gorums::{Names, function_doc};
use super::service_code::{MethodCode, Output, ServiceCode};
use crate::model::{Form, Start};

/// The documentation of a call that is sent without being awaited.
pub(super) const SENT: &str = "The call starts immediately, without being awaited.";

/// The documentation of a multicast that takes a stream.
const ON_ONE_STREAM: &str =
    "The calls of this method share one ordered stream per node. A broken stream can lose calls.";

/// Emits the configuration type. It is generic over the quorum spec if the service has quorum
/// functions.
pub(super) fn configuration(service: &ServiceCode<'_>, names: &Names) -> TokenStream {
    let type_doc = doc(&[format!(
        "A client that calls the `{}` service on a set of nodes.",
        service.service.full_name
    )]);
    let name = &names.configuration;
    let common = common(service, names);
    let calls = service.methods.iter().filter_map(|code| call(code, names));

    if !service.service.has_quorum_functions() {
        return quote! {
            #type_doc
            #[derive(Clone, Debug)]
            pub struct #name(gorums_runtime::codegen::Caller<()>);

            impl #name {
                /// Creates a client for `members`: a fixed configuration, or a node set that changes over time.
                pub fn new(members: impl Into<gorums_runtime::Membership>) -> Self {
                    Self(gorums_runtime::codegen::Caller::new(members, ()))
                }

                #common

                #(#calls)*
            }
        };
    }

    let name_text = name.to_string();
    let spec_doc = doc(&[format!(
        "Returns a client that uses the quorum functions of `spec`, which implements [`{}`].",
        names.quorum_spec
    )]);

    quote! {
        #type_doc
        pub struct #name<Q = ()>(gorums_runtime::codegen::Caller<Q>);

        impl<Q> Clone for #name<Q> {
            fn clone(&self) -> Self {
                Self(self.0.clone())
            }
        }

        impl<Q> std::fmt::Debug for #name<Q> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_tuple(#name_text).field(&self.0).finish()
            }
        }

        impl #name {
            /// Creates a client for `members`: a fixed configuration, or a node set that changes over time. Methods
            /// with a quorum function also require [`with_spec`](Self::with_spec).
            pub fn new(members: impl Into<gorums_runtime::Membership>) -> Self {
                Self(gorums_runtime::codegen::Caller::new(members, ()))
            }
        }

        impl<Q> #name<Q> {
            #spec_doc
            pub fn with_spec<S>(&self, spec: S) -> #name<S> {
                #name(self.0.with_spec(spec))
            }

            /// Returns the quorum spec.
            pub fn spec(&self) -> &Q {
                self.0.spec()
            }

            #common

            #(#calls)*
        }
    }
}

/// Emits the functions that all configuration types share.
fn common(service: &ServiceCode<'_>, names: &Names) -> TokenStream {
    let node = &names.node;
    let each_path = format!("/{}/each", service.service.full_name);
    quote! {
        /// Returns a client that uses `options` for every call.
        ///
        /// `CallOptions::inherit()` adds to the current options. `CallOptions::replace()` replaces them.
        pub fn with_options(&self, options: gorums_runtime::CallOptions) -> Self {
            Self(self.0.with_options(options))
        }

        /// Returns the current set of nodes.
        pub fn configuration(&self) -> gorums_runtime::Configuration {
            self.0.configuration()
        }

        /// Returns a client for the node with this id.
        ///
        /// # Errors
        ///
        /// Returns an error if the node is not in the configuration.
        pub fn node(
            &self,
            id: gorums_runtime::NodeId,
        ) -> Result<#node, gorums_runtime::errors::UnknownNode> {
            self.0.node(id).map(#node)
        }

        /// Returns a client for each node in the configuration.
        pub fn nodes(&self) -> impl Iterator<Item = #node> + '_ {
            self.0.nodes().map(#node)
        }

        /// Runs the async closure `steps` for every node, and takes its result as that node's reply.
        pub fn each<T, E, F>(
            &self,
            steps: impl FnOnce(#node) -> F + Clone + Send + 'static,
        ) -> gorums_runtime::calls::EachCall<T>
        where
            T: Send + Sync + 'static,
            E: Into<gorums_runtime::tonic::Status> + 'static,
            F: std::future::Future<Output = Result<T, E>> + Send + 'static,
        {
            let method = &const { gorums_runtime::MethodDescriptor::new(#each_path) };
            gorums_runtime::calls::EachCall::new(&self.0, method, move |node| steps(#node(node)))
        }
    }
}

/// Emits the function that calls a method on all nodes. Returns `None` for single-node methods.
fn call(code: &MethodCode<'_>, names: &Names) -> Option<TokenStream> {
    let marker = &code.marker;
    let SpecTerms {
        generics,
        output,
        bound,
    } = SpecTerms::new(code, names);
    let (returned, call, start) = match code.method.form() {
        Form::Client | Form::Node | Form::Upload | Form::Unicast => return None,
        Form::Multicast => (
            quote!(gorums_runtime::Multicast),
            quote!(gorums_runtime::codegen::MulticastCall::<methods::#marker>),
            Some(quote!(.start())),
        ),
        Form::Quorum(Start::Awaited) => (
            quote!(gorums_runtime::QuorumCall<methods::#marker, Q>),
            quote!(gorums_runtime::QuorumCall),
            None,
        ),
        Form::Quorum(Start::Made) => (
            quote!(gorums_runtime::calls::QuorumCallHandle<#output>),
            quote!(gorums_runtime::QuorumCall::<methods::#marker, Q>),
            Some(quote!(.start())),
        ),
        Form::Aggregate(Start::Awaited) if code.method.shape.server_stream => (
            quote!(gorums_runtime::AggregateCall<methods::#marker, gorums_runtime::calls::ReplyStream>),
            quote!(gorums_runtime::AggregateCall),
            None,
        ),
        Form::Aggregate(Start::Awaited) => (
            quote!(gorums_runtime::AggregateCall<methods::#marker>),
            quote!(gorums_runtime::AggregateCall),
            None,
        ),
        Form::Aggregate(Start::Made) => (
            quote!(gorums_runtime::AsyncCall<methods::#marker>),
            quote!(gorums_runtime::AsyncCall),
            None,
        ),
        Form::Correctable => (
            quote!(gorums_runtime::Correctable<#output>),
            quote!(gorums_runtime::codegen::CorrectableCall::<methods::#marker, Q>),
            Some(quote!(.start())),
        ),
    };

    let function = names.configuration_function(code);
    let doc = function_doc(code, doc_lines(code, names), &function);
    let function = format_ident!("{function}");

    // With the bound on the function instead of the `impl`, rustc shows our `with_spec` hint if the
    // spec is missing.
    let needs_spec = code
        .method
        .has_quorum_function()
        .then(|| quote!(where Q: #bound,));

    let (arguments, passed) = code.arguments();
    let constructor = if code.method.per_node_arg {
        quote!(per_node)
    } else {
        quote!(new)
    };

    Some(quote! {
        #doc
        pub fn #function #generics(&self, #arguments) -> #returned
        #needs_spec
        {
            #call::#constructor(&self.0, #passed) #start
        }
    })
}

/// The parts of a function's signature that depend on the quorum spec `Q`.
struct SpecTerms {
    generics: Option<TokenStream>,
    /// The result of the quorum function.
    output: TokenStream,
    bound: TokenStream,
}

impl SpecTerms {
    fn new(code: &MethodCode<'_>, names: &Names) -> Self {
        let quorum_spec = &names.quorum_spec;
        let returns_handle = matches!(
            code.method.form(),
            Form::Quorum(Start::Made) | Form::Correctable
        );

        match &code.output {
            // With `Q::Name` in the return type, rustc omits our `with_spec` hint if the spec is
            // missing.
            Output::Associated(name) if returns_handle => Self {
                generics: Some(quote!(<T>)),
                output: quote!(T),
                bound: quote!(#quorum_spec<#name = T>),
            },
            output => Self {
                generics: None,
                output: output.in_generic_code(),
                bound: quote!(#quorum_spec),
            },
        }
    }
}

/// Returns the function's documentation: the proto's comment, or a default.
fn doc_lines(code: &MethodCode<'_>, names: &Names) -> Vec<String> {
    let quorum_function = format!("[`{}::{}`]", names.quorum_spec, code.quorum_function());
    let (outcome, sent) = match code.method.form() {
        Form::Multicast => ("there are no replies".to_owned(), Some(SENT)),
        Form::Aggregate(start) => (
            "the caller chooses how to aggregate the replies".to_owned(),
            (start == Start::Made).then_some(
                "The call starts as soon as you choose an aggregation, without being awaited.",
            ),
        ),
        Form::Correctable => (
            format!("{quorum_function} computes each result and its level"),
            Some(SENT),
        ),
        Form::Quorum(Start::Made) => (format!("{quorum_function} computes the result"), Some(SENT)),
        _ => (format!("{quorum_function} computes the result"), None),
    };
    let default = format!("Calls `{}` on every node; {outcome}.", code.full_name);

    let per_node = code
        .method
        .per_node_arg
        .then_some("`per_node` returns the request for each node, or `None` to skip the node.");
    let stream = code.method.shape.client_stream.then_some(ON_ONE_STREAM);
    code.documentation(default, [sent, stream, per_node].into_iter().flatten())
}
