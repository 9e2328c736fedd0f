//! Emits `{Service}QuorumSpec`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};

use super::associated_type::AssociatedType;
use super::doc::doc;
use super::gorums::Names;
use super::service_code::{MethodCode, ServiceCode};
use crate::model::Form;

/// Emits the trait that declares the service's quorum functions.
pub(super) fn quorum_spec(service: &ServiceCode<'_>, names: &Names) -> TokenStream {
    let quorum_spec = &names.quorum_spec;
    let types = AssociatedType::all(service)
        .into_iter()
        .map(|associated| associated_type(&associated, names));
    let functions = service
        .methods
        .iter()
        .filter(|code| code.method.has_quorum_function())
        .map(|code| function(code, names));
    let doc = doc::<&str>(&[
        &format!(
            "The quorum functions of the `{}` service.",
            service.service.full_name
        ),
        "",
        "A quorum function runs after each reply, with all replies so far in order of arrival. It returns",
        "the result of the call, or `None` to wait for more replies.",
    ]);

    let missing = format!(
        "`{{Self}}` has no quorum functions for the service `{}`",
        service.service.full_name
    );
    let label = format!("this needs a `{quorum_spec}`");
    let note = format!(
        "add one with `with_spec`: `{}::new(members).with_spec(spec)`",
        names.configuration
    );

    quote! {
        #doc
        #[diagnostic::on_unimplemented(message = #missing, label = #label, note = #note)]
        pub trait #quorum_spec: Send + Sync + 'static {
            #(#types)*
            #(#functions)*
        }
    }
}

fn associated_type(associated: &AssociatedType<'_>, names: &Names) -> TokenStream {
    let links: Vec<String> = associated
        .methods
        .iter()
        .map(|code| link(code, names))
        .collect();
    associated.declaration(&format!("The result of {}.", links.join(", ")))
}

fn function(code: &MethodCode<'_>, names: &Names) -> TokenStream {
    let MethodCode { request, reply, .. } = code;
    let decision = code.decision();
    let function = format_ident!("{}", code.quorum_function());

    let verb = match code.method.form() {
        Form::Correctable => "Computes the current result and level of",
        _ => "Computes the result of",
    };
    let mut lines = vec![format!("{verb} {}.", link(code, names))];
    if code.method.qf_with_progress {
        lines.push("It also runs without a new reply, so `replies` may be empty.".to_owned());
    }
    let doc = doc(&lines);

    let request = code.method.shows_request().then(|| {
        let request = request.reference();
        quote!(request: #request,)
    });

    let progress = code
        .method
        .qf_with_progress
        .then(|| quote!(, progress: &mut gorums_runtime::Progress));

    quote! {
        #doc
        fn #function(&self, #request replies: &mut gorums_runtime::Replies<#reply> #progress) -> Option<#decision>;
    }
}

/// Returns a rustdoc link to the method's function on the configuration type.
fn link(code: &MethodCode<'_>, names: &Names) -> String {
    let function = names.configuration_function(code);
    let function = function.strip_prefix("r#").unwrap_or(&function);
    format!("[`{}::{function}`]", names.configuration)
}
