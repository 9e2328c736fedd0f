//! Emits `{Service}Node`, the client for one node.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};

use super::StubAttributes;
use super::configuration::SENT;
use super::doc::doc;
use super::gorums::{Names, function_doc};
use super::service_code::{MethodCode, ServiceCode};
use crate::model::Form;
use crate::parameters::Parameters;

/// Emits the node type and its single-node calls.
pub(super) fn node(
    service: &ServiceCode<'_>,
    names: &Names,
    parameters: &Parameters,
) -> TokenStream {
    let name = &names.node;
    let type_doc = doc(&[format!(
        "A client that calls the `{}` service on one node.",
        service.service.full_name
    )]);
    let client = parameters.has_client().then(|| client(service, parameters));
    let calls = service
        .methods
        .iter()
        .filter(|code| code.method.shape.is_unary() || code.method.form() == Form::Upload)
        .map(|code| call(code, names));

    quote! {
        #type_doc
        #[derive(Clone, Debug)]
        pub struct #name(gorums_runtime::codegen::NodeCaller);

        impl #name {
            /// Creates a client for `node`.
            pub fn new(node: gorums_runtime::Node) -> Self {
                Self(gorums_runtime::codegen::NodeCaller::new(node))
            }

            /// Returns a client that uses `options` for every call.
            ///
            /// `CallOptions::inherit()` adds to the current options. `CallOptions::replace()` replaces them.
            pub fn with_options(&self, options: gorums_runtime::CallOptions) -> Self {
                Self(self.0.with_options(options))
            }

            /// Returns the underlying node.
            pub fn as_node(&self) -> &gorums_runtime::Node {
                self.0.as_node()
            }

            /// Returns the node's id.
            pub fn id(&self) -> gorums_runtime::NodeId {
                self.0.as_node().id()
            }

            #client

            #(#calls)*
        }
    }
}

fn client(service: &ServiceCode<'_>, parameters: &Parameters) -> TokenStream {
    let attributes = StubAttributes::client(service.package, service.service, parameters);
    // The attributes do not apply to another generator's client.
    let conditions = (!parameters.extern_client).then(|| attributes.conditions());
    let module = format_ident!("{}_client", service.service.module_stem());
    let client = format_ident!("{}Client", service.type_name);

    quote! {
        /// Returns a tonic client for this node. Use it for streaming methods.
        ///
        /// It sends the group and metadata of this handle and the metadata of the manager, unless a
        /// request has that key.
        ///
        /// It ignores all other options, such as timeouts, interceptors, message size and
        /// compression. For replies over 4 MiB, set the client's `max_decoding_message_size`.
        #conditions
        pub fn client(&self) -> super::#module::#client<gorums_runtime::NodeChannel> {
            super::#module::#client::new(self.0.channel())
        }
    }
}

/// Emits the function that calls a method on the node.
fn call(code: &MethodCode<'_>, names: &Names) -> TokenStream {
    let MethodCode {
        full_name,
        marker,
        request,
        ..
    } = code;
    let function = names.node_function(code);
    let form = match code.method.form() {
        Form::Multicast => Form::Unicast,
        form => form,
    };

    let default = match form {
        Form::Unicast => format!("Sends `{full_name}` to the node without waiting for a reply."),
        Form::Upload => format!("Calls `{full_name}` on the node with a stream of requests."),
        _ => format!("Calls `{full_name}` on the node."),
    };
    // The proto's comment describes the call to all nodes.
    let lines = if code.method.has_many_nodes() {
        vec![default]
    } else {
        code.documentation(default, (form == Form::Unicast).then_some(SENT))
    };
    let doc = function_doc(code, lines, &function);

    let function = format_ident!("{function}");
    match form {
        Form::Unicast => quote! {
            #doc
            pub fn #function(&self, request: #request) -> gorums_runtime::Unicast {
                gorums_runtime::Unicast::start::<methods::#marker>(&self.0, request)
            }
        },
        Form::Upload => quote! {
            #doc
            pub fn #function(
                &self,
                requests: impl gorums_runtime::codegen::Stream<Item = #request> + Send + 'static,
            ) -> gorums_runtime::NodeCall<methods::#marker> {
                gorums_runtime::NodeCall::upload(&self.0, requests)
            }
        },
        _ => quote! {
            #doc
            pub fn #function(&self, request: #request) -> gorums_runtime::NodeCall<methods::#marker> {
                gorums_runtime::NodeCall::new(&self.0, request)
            }
        },
    }
}
