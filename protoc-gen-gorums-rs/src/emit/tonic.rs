//! The stubs that tonic-build generates.

use proc_macro2::{Group, Ident, Literal, TokenStream, TokenTree};
use quote::ToTokens;
use syn::{ItemMod, parse_quote};
use tonic_build::CodeGenBuilder;

use super::service_code::{MethodCode, ServiceCode};
use super::{StubAttributes, doc, lints};
use crate::names;
use crate::parameters::Parameters;

const CODEC: &str = "gorums_runtime::codegen::ProstCodec";

/// Names taken by the functions of tonic's clients and by prelude traits.
const TAKEN: [&str; 12] = [
    "accept_compressed",
    "clone",
    "connect",
    "into",
    "max_decoding_message_size",
    "max_encoding_message_size",
    "new",
    "send_compressed",
    "to_owned",
    "try_into",
    "with_interceptor",
    "with_origin",
];

/// Names in tonic's server module that would conflict with the service trait.
const SERVER_NAMES: [&str; 16] = [
    "Arc",
    "B",
    "Body",
    "Box",
    "BoxFuture",
    "Clone",
    "CompressionEncoding",
    "Context",
    "Default",
    "EnabledCompressionEncodings",
    "InterceptedService",
    "Into",
    "Option",
    "Poll",
    "Self",
    "T",
];

/// Emits tonic's client module.
pub(crate) fn client(
    service: &ServiceCode<'_>,
    parameters: &Parameters,
) -> Result<ItemMod, syn::Error> {
    let attributes = StubAttributes::client(service.package, service.service, parameters);
    let tokens = CodeGenBuilder::new()
        .attributes(attributes.into_tonic())
        .generate_client(&Stubs::new(service), "super");
    complete(service, &lints::of_service(service), tokens)
}

/// Emits tonic's server module.
pub(crate) fn server(
    service: &ServiceCode<'_>,
    parameters: &Parameters,
) -> Result<ItemMod, syn::Error> {
    let attributes = StubAttributes::server(service.package, service.service, parameters);
    let mut stubs = Stubs::new(service);
    let mut builder = CodeGenBuilder::new();
    builder.attributes(attributes.into_tonic());

    let tokens = if names_of_server(service).any(|taken| taken == stubs.type_name) {
        // tonic derives all names from the trait's, but only the trait needs the underscore.
        stubs.type_name.push('_');
        let renamed = [
            (
                format!("{}_Server", service.type_name),
                format!("{}Server", service.type_name),
            ),
            (
                format!("{}__server", service.service.module_stem()),
                format!("{}_server", service.service.module_stem()),
            ),
        ];
        rename(builder.generate_server(&stubs, "super"), &renamed)
    } else {
        builder.generate_server(&stubs, "super")
    };

    complete(service, &lints::of_server(service), tokens)
}

/// Returns the names that the service trait must avoid.
fn names_of_server(service: &ServiceCode<'_>) -> impl Iterator<Item = String> {
    let of_methods = service
        .methods
        .iter()
        .map(|code| format!("{}Svc", code.method.name));
    SERVER_NAMES
        .iter()
        .map(|name| (*name).to_owned())
        .chain(of_methods)
}

/// Renames identifiers, including at the end of a doc comment.
fn rename(tokens: TokenStream, names: &[(String, String)]) -> TokenStream {
    let tokens = tokens.into_iter().map(|token| match token {
        TokenTree::Group(group) => {
            let inner = rename(group.stream(), names);
            let mut renamed = Group::new(group.delimiter(), inner);
            renamed.set_span(group.span());
            renamed.into()
        }
        TokenTree::Ident(ident) => match names.iter().find(|(old, _)| ident == old) {
            Some((_, new)) => Ident::new(new, ident.span()).into(),
            None => ident.into(),
        },
        TokenTree::Literal(literal) => {
            // tonic's doc comment on the trait ends with the server's name.
            let text = literal.to_string();
            let renamed = names.iter().find_map(|(old, new)| {
                let rest = text.strip_suffix(&format!(" {old}.\""))?;
                format!("{rest} {new}.\"").parse::<Literal>().ok()
            });
            renamed.unwrap_or(literal).into()
        }
        other => other,
    });
    tokens.collect()
}

/// Imports tonic from the runtime, adds the lints to those that tonic's module allows, and
/// deprecates the module if the service is deprecated.
fn complete(
    service: &ServiceCode<'_>,
    lints: &[&str],
    module: TokenStream,
) -> Result<ItemMod, syn::Error> {
    let mut module: ItemMod = syn::parse2(module)?;
    if let Some((_, items)) = &mut module.content {
        items.insert(
            0,
            parse_quote!(
                use gorums_runtime::tonic;
            ),
        );
    }

    if !lints.is_empty() {
        let lints = lints::paths(lints);
        module.attrs.push(parse_quote!(#![allow(#(#lints),*)]));
    }
    if service.service.deprecated {
        module.attrs.push(parse_quote!(#[deprecated]));
    }

    Ok(module)
}

/// An adapter that implements [`tonic_build::Service`].
struct Stubs<'a> {
    service: &'a ServiceCode<'a>,
    /// The name of the server trait. tonic derives all other names from it.
    type_name: String,
    /// Lines with a leading space. tonic adds one to lines without it, which would change the
    /// indentation of code.
    comment: Vec<String>,
    methods: Vec<Stub<'a>>,
}

/// An adapter that implements [`tonic_build::Method`].
struct Stub<'a> {
    method: &'a MethodCode<'a>,
    function: String,
    comment: Vec<String>,
}

fn indented(comment: &[String]) -> Vec<String> {
    comment.iter().map(|line| doc::indented(line)).collect()
}

impl<'a> Stubs<'a> {
    fn new(service: &'a ServiceCode<'a>) -> Self {
        let methods = service.methods.iter().map(|method| Stub {
            method,
            function: names::avoid(&method.function, &TAKEN),
            comment: indented(&method.comment),
        });
        Self {
            service,
            type_name: service.type_name.clone(),
            comment: indented(&service.comment),
            methods: methods.collect(),
        }
    }
}

impl<'a> tonic_build::Service for Stubs<'a> {
    type Comment = String;
    type Method = Stub<'a>;

    fn name(&self) -> &str {
        &self.type_name
    }

    fn package(&self) -> &str {
        self.service.package
    }

    fn identifier(&self) -> &str {
        &self.service.service.name
    }

    fn methods(&self) -> &[Stub<'a>] {
        &self.methods
    }

    fn comment(&self) -> &[String] {
        &self.comment
    }
}

impl tonic_build::Method for Stub<'_> {
    type Comment = String;

    fn name(&self) -> &str {
        &self.function
    }

    fn identifier(&self) -> &str {
        &self.method.method.name
    }

    fn codec_path(&self) -> &str {
        CODEC
    }

    fn client_streaming(&self) -> bool {
        self.method.method.shape.client_stream
    }

    fn server_streaming(&self) -> bool {
        self.method.method.shape.server_stream
    }

    fn comment(&self) -> &[String] {
        &self.comment
    }

    fn deprecated(&self) -> bool {
        self.method.method.deprecated
    }

    fn request_response_name(&self, _: &str, _: bool) -> (TokenStream, TokenStream) {
        (
            self.method.request.to_token_stream(),
            self.method.reply.to_token_stream(),
        )
    }
}
