//! Assembles a package's file from messages, the Gorums modules and tonic's stubs.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread::{self, available_parallelism};

use prettyplease::unparse;
use syn::{File, Item, ItemMod};

use super::deprecated::{is_allowed, wrap as wrap_deprecated};
use super::{
    Cache, GeneratedFile, HEADER, conditional, file_name, message_attributes, missing_docs, spacing,
};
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
    cache: &Cache,
) -> Result<Option<GeneratedFile>, Problem> {
    let name = file_name(package, parameters);
    let unparsable = |error: syn::Error| {
        // All other input has already been validated.
        Problem::new(format!(
            "the code for {name} is not valid Rust: {error}; check the attributes and paths in the \
             parameters"
        ))
    };
    let mut parts = messages(package, generated, parameters, cache).map_err(unparsable)?;
    parts.extend(services(package, generated, deprecated, parameters, cache).map_err(unparsable)?);
    parts.retain(|part| !part.is_empty());
    let content = || format!("{HEADER}{}", parts.join("\n"));
    Ok((!parts.is_empty()).then(|| GeneratedFile::new(name, content())))
}

/// Formats the messages and enums of each of the package's files.
fn messages(
    package: &Package<'_>,
    generated: &Generated,
    parameters: &Parameters,
    cache: &Cache,
) -> Result<Vec<Arc<str>>, syn::Error> {
    let files = package.files.iter().filter(|_| parameters.messages);
    let texts = files.filter_map(|file| generated.text.get(file.name()));
    let allows_deprecated = texts.clone().any(|text| is_allowed(text));
    let may_allow_missing_docs = missing_docs::may_allow(package, parameters);
    let modules = package.modules();
    let around = modules.last().map(|name| &**name);
    let (mut parts, mut deprecated_files) = (Vec::new(), 0);
    for text in texts {
        let has_deprecated = text.contains("#[deprecated");
        deprecated_files += usize::from(has_deprecated);
        let number = if has_deprecated { deprecated_files } else { 1 };
        let key = format!(
            "messages {} {number} {allows_deprecated} {may_allow_missing_docs} {text}",
            package.name
        );
        parts.push(cache.get_or_format(key, || {
            let mut file = syn::parse_file(text)?;
            missing_docs::silence(&mut file.items, may_allow_missing_docs);
            message_attributes::add(&mut file.items, around, parameters.has_usual_prost());
            let items = wrap_deprecated(file.items, number)?;
            file.items = conditional::replace_derives(items, 0, allows_deprecated)?;
            Ok(spacing::space_out(&unparse(&file)))
        })?);
    }
    Ok(parts)
}

/// Generates the package's services in declaration order. This runs in parallel, because parsing
/// and formatting dominate the generator's run time.
fn services(
    package: &Package<'_>,
    generated: &Generated,
    deprecated: &Deprecated,
    parameters: &Parameters,
    cache: &Cache,
) -> Result<Vec<Arc<str>>, syn::Error> {
    let resolved = package.services.iter().filter_map(|service| {
        let resolved = generated.services.get(&service.full_name)?;
        Some((service, resolved))
    });
    let services: Vec<_> = resolved.collect();
    let code = |services: &[(&Service, &prost_build::Service)]| {
        let services = services.iter();
        services
            .map(|(service, resolved)| {
                let (package, prost) = (&package.name, &parameters.prost_path);
                let service = ServiceCode::new(package, service, resolved, deprecated, prost)?;
                let key = format!("{service:?}");
                cache.get_or_format(key, || service_code(&service, parameters))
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
fn service_code(service: &ServiceCode<'_>, parameters: &Parameters) -> Result<String, syn::Error> {
    // One module at a time: a syntax tree takes many times the memory of its text.
    let mut code = print(emit::module(service, parameters)?);
    if parameters.generates_client() {
        code += &print(emit::client(service, parameters)?);
    }
    if parameters.server {
        code += &print(emit::server(service, parameters)?);
    }
    Ok(spacing::space_out(&code))
}

/// Formats a module.
fn print(module: ItemMod) -> String {
    unparse(&File {
        shebang: None,
        attrs: Vec::new(),
        items: vec![Item::Mod(module)],
    })
}
