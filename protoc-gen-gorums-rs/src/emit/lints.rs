//! Selects the lints that generated code must allow.

use proc_macro2::TokenStream;

use super::service_code::ServiceCode;

/// Returns the lints triggered by method names such as `new` or `cmp`.
fn function_names(service: &ServiceCode<'_>) -> Vec<&'static str> {
    let names: Vec<_> = service
        .methods
        .iter()
        .map(|code| code.function.as_str())
        .collect();

    let mut lints = Vec::new();
    if names.contains(&"cmp") {
        lints.push("clippy::should_implement_trait");
    }
    if names
        .iter()
        .any(|&name| name == "new" || name.starts_with("from_") || name.starts_with("into_"))
    {
        lints.push("clippy::wrong_self_convention");
    }
    lints
}

/// Returns the lints to allow in all of a service's modules.
pub(super) fn of_service(service: &ServiceCode<'_>) -> Vec<&'static str> {
    let mut lints = function_names(service);
    if service.uses_deprecated {
        lints.push("deprecated");
    }
    lints
}

/// Returns the lints to allow in tonic's server module.
pub(super) fn of_server(service: &ServiceCode<'_>) -> Vec<&'static str> {
    let mut lints = of_service(service);
    if service.methods.is_empty() {
        lints.push("clippy::match_single_binding");
    }

    // tonic names a type `{Method}Stream` without converting the method's case.
    let mut streams = service
        .methods
        .iter()
        .filter(|code| code.method.shape.server_stream);
    if streams.any(|code| code.marker != code.method.name) {
        lints.push("non_camel_case_types");
    }

    lints
}

/// Converts lint names to tokens for an `allow` attribute.
pub(super) fn paths(lints: &[&str]) -> Vec<TokenStream> {
    lints.iter().filter_map(|lint| lint.parse().ok()).collect()
}
