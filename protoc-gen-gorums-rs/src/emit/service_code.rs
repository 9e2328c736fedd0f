//! The input to the emitters.

use proc_macro2::{Ident, TokenStream};
use quote::{format_ident, quote};

use super::rust_type::RustType;
use crate::docs::Deprecated;
use crate::model::{Form, Method, ReturnType, Service};
use crate::names;

/// A service with its Rust names and types resolved.
#[derive(Clone, Debug)]
pub(crate) struct ServiceCode<'a> {
    pub(crate) service: &'a Service,
    pub(crate) package: &'a str,
    /// The prefix of the generated type names.
    pub(crate) type_name: String,
    /// The proto's comment, line by line.
    pub(crate) comment: Vec<String>,
    pub(crate) methods: Vec<MethodCode<'a>>,
    /// Whether the service or one of its message types is deprecated.
    pub(crate) uses_deprecated: bool,
}

/// A method with its Rust names and types resolved.
#[derive(Clone, Debug)]
pub(crate) struct MethodCode<'a> {
    pub(crate) method: &'a Method,
    /// `package.Service/Method`
    pub(crate) full_name: String,
    /// The Rust function name, before conflicts with reserved names are resolved.
    pub(crate) function: String,
    /// The method's marker type.
    pub(crate) marker: Ident,
    /// The proto's comment, line by line.
    pub(crate) comment: Vec<String>,
    pub(crate) request: RustType,
    pub(crate) reply: RustType,
    pub(crate) output: Output,
}

/// The return type of a quorum function.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    Message(RustType),
    /// An associated type of the quorum spec.
    Associated(Ident),
}

impl Output {
    /// Returns the type for code that is generic over the quorum spec `Q`.
    pub(super) fn in_generic_code(&self) -> TokenStream {
        match self {
            Self::Message(message) => quote!(#message),
            Self::Associated(name) => quote!(Q::#name),
        }
    }

    /// Returns the type for a trait that declares the associated types.
    pub(super) fn in_trait(&self) -> TokenStream {
        match self {
            Self::Message(message) => quote!(#message),
            Self::Associated(name) => quote!(Self::#name),
        }
    }
}

impl<'a> ServiceCode<'a> {
    /// Combines a service's model with the types that prost-build resolved. `resolved` lists the
    /// service's methods, followed by one synthetic method per custom return type that is a
    /// message.
    pub(crate) fn new(
        package: &'a str,
        service: &'a Service,
        resolved: &prost_build::Service,
        deprecated: &Deprecated,
        prost_path: &str,
    ) -> Result<Self, syn::Error> {
        let mut custom_types = resolved.methods.iter().skip(service.methods.len());
        let mut methods = Vec::with_capacity(service.methods.len());
        for (method, resolved_method) in service.methods.iter().zip(&resolved.methods) {
            let custom_type = if method.custom_message().is_some() {
                custom_types.next()
            } else {
                None
            };

            let reply = RustType::new(&resolved_method.output_type, prost_path)?;
            let request = RustType::new(&resolved_method.input_type, prost_path)?;
            let output = match (&method.custom_return_type, custom_type) {
                (Some(ReturnType::Associated(name)), _) => {
                    Output::Associated(format_ident!("{name}"))
                }
                (_, Some(custom_type)) => {
                    Output::Message(RustType::new(&custom_type.output_type, prost_path)?)
                }
                (_, None) => Output::Message(reply.clone()),
            };

            methods.push(MethodCode {
                method,
                full_name: format!("{}/{}", service.full_name, method.name),
                function: names::snake(&method.name),
                marker: format_ident!("{}", names::upper_camel(&method.name)),
                comment: resolved_method.comments.leading.clone(),
                request,
                reply,
                output,
            });
        }

        let uses_deprecated = service.deprecated
            || resolved.methods.iter().any(|method| {
                deprecated.contains(&method.input_proto_type)
                    || deprecated.contains(&method.output_proto_type)
            });

        Ok(Self {
            uses_deprecated,
            service,
            package,
            type_name: service.type_name(),
            comment: resolved.comments.leading.clone(),
            methods,
        })
    }
}

impl MethodCode<'_> {
    /// Returns the proto's comment, or `default` if there is none, followed by the paragraphs in
    /// `more`.
    pub(super) fn documentation<'p>(
        &self,
        default: String,
        more: impl IntoIterator<Item = &'p str>,
    ) -> Vec<String> {
        let mut lines = if self.comment.is_empty() {
            vec![default]
        } else {
            self.comment.clone()
        };
        for paragraph in more {
            lines.extend([String::new(), paragraph.to_owned()]);
        }
        lines
    }

    /// Returns the parameter list of a multi-node call, and the arguments that forward it.
    pub(super) fn arguments(&self) -> (TokenStream, TokenStream) {
        let request = &self.request;
        if self.method.per_node_arg {
            (
                quote! {
                    request: #request,
                    per_node: impl FnMut(&#request, gorums_runtime::NodeId) -> Option<#request> + Send + 'static,
                },
                quote!(request, per_node),
            )
        } else {
            (quote!(request: #request,), quote!(request))
        }
    }

    /// Returns the quorum function's result type, without the `Option`.
    pub(crate) fn decision(&self) -> TokenStream {
        let output = self.output.in_trait();
        match self.method.form() {
            Form::Correctable => quote!(gorums_runtime::Correction<#output>),
            _ => output,
        }
    }

    /// Returns the name of the quorum function.
    pub(crate) fn quorum_function(&self) -> String {
        names::quorum_function(&self.method.name)
    }
}
