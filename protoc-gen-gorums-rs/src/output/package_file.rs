//! Assembles a package's file from messages, tonic's stubs and the Gorums modules.

use std::panic::resume_unwind;
use std::thread::{self, available_parallelism};

use prettyplease::unparse;
use syn::{File, Item, ItemMod};

use super::deprecated::wrap as wrap_deprecated;
use super::{GeneratedFile, HEADER, file_name, message_attributes, spacing};
use crate::docs::Deprecated;
use crate::emit::{self, ServiceCode};
use crate::messages::Generated;
use crate::model::{Package, Service};
use crate::parameters::Parameters;
use crate::problem::Problem;

/// Generates a package's file. Returns `None` if the package has no code.
pub(crate) fn package_file(
    package: &Package<'_>,
    generated: &Generated,
    deprecated: &Deprecated,
    parameters: &Parameters,
) -> Result<Option<GeneratedFile>, Problem> {
    let name = file_name(package, parameters);
    let unparsable = |error: syn::Error| {
        // All other input has already been validated.
        Problem::new(format!(
            "the code for {name} is not valid Rust: {error}; check the attributes and paths in the \
             parameters"
        ))
    };
    let mut code = String::new();
    if let (true, Some(text)) = (parameters.messages, generated.text.get(&package.name)) {
        let mut file = syn::parse_file(text).map_err(unparsable)?;
        let modules = package.modules();
        let around = modules.last().map(|name| &**name);
        message_attributes::add(&mut file.items, around, parameters.has_usual_prost());
        file.items = wrap_deprecated(file.items).map_err(unparsable)?;
        code.push_str(&unparse(&file));
    }
    let services = services(package, generated, deprecated, parameters).map_err(unparsable)?;
    code += &services.concat();
    if code.is_empty() {
        return Ok(None);
    }
    let content = format!("{HEADER}{}", spacing::space_out(&code));
    Ok(Some(GeneratedFile::new(name, content)))
}

/// Generates the package's services in declaration order. This runs in parallel, because parsing and formatting
/// dominate the generator's run time.
fn services(
    package: &Package<'_>,
    generated: &Generated,
    deprecated: &Deprecated,
    parameters: &Parameters,
) -> Result<Vec<String>, syn::Error> {
    let resolved = package.services.iter().filter_map(|service| {
        let resolved = generated.services.get(&service.full_name)?;
        Some((service, resolved))
    });
    let services: Vec<_> = resolved.collect();
    let code = |services: &[(&Service, &prost_build::Service)]| {
        let services = services.iter();
        services
            .map(|(service, resolved)| {
                service_code(package, service, resolved, deprecated, parameters)
            })
            .collect::<Result<Vec<_>, _>>()
    };
    let processors = available_parallelism().map_or(1, usize::from);
    let share = services.len().div_ceil(processors).max(1);
    let Some((first, others)) = services.split_at_checked(share) else {
        return code(&services);
    };
    thread::scope(|scope| {
        let others: Vec<_> = others
            .chunks(share)
            .map(|services| scope.spawn(move || code(services)))
            .collect();
        let mut all = code(first)?;
        for other in others {
            let other = other.join();
            all.extend(other.unwrap_or_else(|panic| resume_unwind(panic))?);
        }
        Ok(all)
    })
}

/// Generates and formats a service's modules.
fn service_code(
    package: &Package<'_>,
    service: &Service,
    resolved: &prost_build::Service,
    deprecated: &Deprecated,
    parameters: &Parameters,
) -> Result<String, syn::Error> {
    let prost_path = &parameters.prost_path;
    let service = ServiceCode::new(&package.name, service, resolved, deprecated, prost_path)?;
    let mut code = String::new();
    // One module at a time: a syntax tree takes many times the memory of its text.
    if parameters.generates_client() {
        code += &print(emit::client(&service, parameters)?);
    }
    if parameters.server {
        code += &print(emit::server(&service, parameters)?);
    }
    code += &print(emit::module(&service, parameters)?);
    Ok(code)
}

/// Formats a module.
fn print(module: ItemMod) -> String {
    unparse(&File {
        shebang: None,
        attrs: Vec::new(),
        items: vec![Item::Mod(module)],
    })
}
