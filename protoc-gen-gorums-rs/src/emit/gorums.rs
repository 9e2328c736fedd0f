//! Emits the `{service}_gorums` module.

use proc_macro2::{Ident, TokenStream};
use quote::{format_ident, quote};
use syn::ItemMod;

use super::service_code::{MethodCode, ServiceCode};
use super::{calls_trait, configuration, doc, lints, methods, node, quorum_spec, replica};
use crate::parameters::Parameters;
use crate::{names, runtime_version};

/// Names taken by the configuration type's own functions and by prelude traits.
const CONFIGURATION_FUNCTIONS: [&str; 11] = [
    "clone",
    "configuration",
    "each",
    "into",
    "new",
    "node",
    "nodes",
    "spec",
    "try_into",
    "with_options",
    "with_spec",
];

/// Names taken by the node type's own functions and by prelude traits.
const NODE_FUNCTIONS: [&str; 8] = [
    "as_node",
    "client",
    "clone",
    "id",
    "into",
    "new",
    "try_into",
    "with_options",
];

/// The names of the module's types and traits.
#[derive(Debug)]
pub(super) struct Names {
    pub(super) quorum_spec: Ident,
    pub(super) configuration: Ident,
    pub(super) node: Ident,
    /// The trait for mocks.
    pub(super) calls: Ident,
    /// The trait that replicas implement.
    pub(super) replica: Ident,
    /// The service's marker type.
    pub(super) service: Ident,
    /// The adapter that adds a replica to a server.
    pub(super) replica_server: Ident,
}

impl Names {
    fn new(service: &ServiceCode<'_>) -> Self {
        let name = &service.type_name;
        Self {
            quorum_spec: format_ident!("{name}QuorumSpec"),
            configuration: format_ident!("{name}Configuration"),
            node: format_ident!("{name}Node"),
            calls: format_ident!("{name}Calls"),
            replica: format_ident!("{name}Replica"),
            service: format_ident!("{name}Service"),
            replica_server: format_ident!("{name}ReplicaServer"),
        }
    }

    /// Returns the method's name on the configuration type.
    pub(super) fn configuration_function(&self, code: &MethodCode<'_>) -> String {
        names::avoid(&code.function, &CONFIGURATION_FUNCTIONS)
    }

    /// Returns the method's name on the node type.
    pub(super) fn node_function(&self, code: &MethodCode<'_>) -> String {
        names::avoid(&code.function, &NODE_FUNCTIONS)
    }
}

/// Emits the module with the service's clients, traits and marker types.
pub(crate) fn module(
    service: &ServiceCode<'_>,
    parameters: &Parameters,
) -> Result<ItemMod, syn::Error> {
    let names = Names::new(service);
    let module = format_ident!("{}", service.service.gorums_module());

    let mut lines = vec![format!(
        "Quorum calls and single-node calls for the `{}` service.",
        service.service.full_name
    )];
    if !service.comment.is_empty() {
        lines.push(String::new());
        lines.extend(service.comment.iter().cloned());
    }
    let doc = doc::doc(&lines);

    // Most crates use only part of a service.
    let mut lints = vec!["dead_code"];
    lints.extend(lints::of_service(service));
    let lints = lints::paths(&lints);

    let quorum_spec = service
        .service
        .has_quorum_functions()
        .then(|| quorum_spec::quorum_spec(service, &names));
    let configuration = configuration::configuration(service, &names);
    let node = node::node(service, &names, parameters);
    let calls_trait = parameters
        .calls_trait
        .then(|| calls_trait::calls_trait(service, &names));
    let replica = parameters
        .replica
        .then(|| replica::replica(service, &names));
    let methods = methods::methods(service, &names);

    let version_marker = runtime_version::marker();
    let deprecated = service.service.deprecated.then(|| quote!(#[deprecated]));
    syn::parse2(quote! {
        #doc
        #deprecated
        pub mod #module {
            #![allow(#(#lints),*)]

            const _: () = gorums_runtime::codegen::#version_marker;

            #quorum_spec
            #configuration
            #node
            #calls_trait
            #replica
            #methods
        }
    })
}

/// Emits the doc comment and attributes of a client function.
pub(super) fn function_doc(
    code: &MethodCode<'_>,
    mut lines: Vec<String>,
    function: &str,
) -> TokenStream {
    if function != code.function {
        lines.push(String::new());
        lines.push(format!(
            "The name ends in an underscore because `{}` is reserved on this type.",
            code.function
        ));
    }

    let doc = doc::doc(&lines);
    let deprecated = code.method.deprecated.then(|| quote!(#[deprecated]));
    quote!(#doc #deprecated)
}
