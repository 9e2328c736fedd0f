//! Checks the Rust names generated for services.

use prost_types::ServiceDescriptorProto;

use super::{Named, Scope};
use crate::descriptor::{Element, Source};
use crate::model::Package;
use crate::names;
use crate::parameters::Parameters;
use crate::problems::Problems;

/// Reports names of services and methods that collide or cannot become Rust names. `scope` is the
/// package's module.
pub(super) fn check(
    package: &Package<'_>,
    scope: &mut Scope,
    parameters: &Parameters,
    problems: &mut Problems,
) {
    let declared = package.files.iter().flat_map(|file| {
        let services = file.element().services().into_iter();
        services.map(move |service| (file, service))
    });

    let mut types = Scope::default();
    for (service, (file, declared)) in package.services.iter().zip(declared) {
        let name = &service.name;
        let Some(named) = Named::new(file, &declared.path, name, "service", name, problems) else {
            continue;
        };

        let is_free = types.item(service.type_name(), &named, problems);
        if is_free {
            let modules = service.modules(parameters.client, parameters.server);
            scope.companions("module", modules, &named, problems);
        }

        check_methods(file, &declared, problems);
    }
}

/// Checks method names. This reads the descriptor, because the model omits methods with invalid
/// options.
fn check_methods(
    file: &Source,
    service: &Element<'_, ServiceDescriptorProto>,
    problems: &mut Problems,
) {
    let mut functions = Scope::default();
    let mut types = Scope::default();
    for method in service.methods() {
        let name = method.proto.name();
        let subject = format!("{}.{name}", service.proto.name());
        let Some(named) = Named::new(file, &method.path, &subject, "method", name, problems) else {
            continue;
        };

        let is_free = functions.item(names::snake(name), &named, problems);
        if is_free {
            types.item(names::upper_camel(name), &named, problems);
        }
    }
}
