//! Emits `{Service}Replica` and its server adapter.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};

use super::doc::doc;
use super::gorums::Names;
use super::service_code::{MethodCode, ServiceCode};

/// Emits the replica trait and the code that registers its handlers.
pub(super) fn replica(service: &ServiceCode<'_>, names: &Names) -> TokenStream {
    let full_name = &service.service.full_name;
    let Names {
        replica,
        service: marker,
        replica_server,
        ..
    } = names;

    let trait_doc = doc::<&str>(&[
        &format!("The request handlers of a `{full_name}` replica."),
        "",
        "A handler runs to completion even if the call is cancelled (see `ctx`). A panic fails only that call.",
    ]);
    let functions = service.methods.iter().map(function);

    let marker_doc = doc(&[format!("The marker type of the `{full_name}` service.")]);
    let handlers: Vec<TokenStream> = service.methods.iter().map(handler).collect();
    let (argument, add_handlers) = if handlers.is_empty() {
        (quote!(_), None)
    } else {
        (quote!(handlers), Some(quote!(handlers #(#handlers)*;)))
    };

    let server_doc = doc(&[format!(
        "Wraps a [`{replica}`] so that it can be added to a server."
    )]);

    quote! {
        #trait_doc
        pub trait #replica: Send + Sync + 'static {
            #(#functions)*
        }

        #marker_doc
        #[derive(Clone, Copy, Debug)]
        pub struct #marker;

        impl gorums_runtime::server::ServiceName for #marker {
            const NAME: &'static str = #full_name;
        }

        impl<T: #replica> gorums_runtime::codegen::Serve<T> for #marker {
            fn add_handlers(#argument: &mut gorums_runtime::codegen::Handlers<T>) {
                #add_handlers
            }
        }

        #server_doc
        pub type #replica_server = gorums_runtime::server::ReplicaServer<#marker>;
    }
}

/// The parts of a handler that depend on the kind of its method.
struct Signature {
    /// The function of `Handlers` that registers the handler.
    register: &'static str,
    /// The arguments after the context.
    arguments: TokenStream,
    /// The result type.
    output: TokenStream,
}

fn signature(code: &MethodCode<'_>) -> Signature {
    let MethodCode { request, reply, .. } = code;
    let shape = code.method.shape;
    let one = quote!(request: #request,);
    let many = quote!(requests: gorums_runtime::tonic::Streaming<#request>,);
    let sink = quote!(replies: &gorums_runtime::ReplySink<#reply>,);

    if code.method.is_one_way() {
        let register = if shape.client_stream {
            "one_way_stream"
        } else {
            "one_way"
        };
        return Signature {
            register,
            arguments: one,
            output: quote!(()),
        };
    }

    let (register, arguments, output) = match (shape.client_stream, shape.server_stream) {
        (false, false) => ("unary", one, quote!(#reply)),
        (false, true) => ("server_streaming", quote!(#one #sink), quote!(())),
        (true, false) => ("client_streaming", many, quote!(#reply)),
        (true, true) => ("bidirectional", quote!(#many #sink), quote!(())),
    };
    Signature {
        register,
        arguments,
        output: quote!(Result<#output, gorums_runtime::tonic::Status>),
    }
}

/// Emits a handler's declaration in the trait.
fn function(code: &MethodCode<'_>) -> TokenStream {
    let shape = code.method.shape;
    let note = if code.method.is_one_way() && shape.client_stream {
        Some(
            "Called sequentially for each request in the stream. The caller does not wait for a reply.",
        )
    } else if code.method.is_one_way() {
        Some("The caller does not wait for a reply.")
    } else if shape.server_stream {
        Some("The result ends the reply stream, unless the handler detaches `replies`.")
    } else {
        None
    };
    let doc = doc(&code.documentation(format!("Handles `{}`.", code.full_name), note));

    let Signature {
        arguments, output, ..
    } = signature(code);
    let function = format_ident!("{}", code.function);
    quote! {
        #doc
        fn #function(
            &self,
            ctx: &gorums_runtime::Context,
            #arguments
        ) -> impl std::future::Future<Output = #output> + Send;
    }
}

/// Emits the call that registers a handler.
fn handler(code: &MethodCode<'_>) -> TokenStream {
    let register = format_ident!("{}", signature(code).register);
    let marker = &code.marker;
    let function = format_ident!("{}", code.function);
    quote!(.#register(methods::#marker, T::#function))
}
