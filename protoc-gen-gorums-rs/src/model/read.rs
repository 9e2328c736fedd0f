//! Builds the model from descriptors.

use prost_types::method_options::IdempotencyLevel;
use prost_types::{MethodDescriptorProto, MethodOptions, ServiceDescriptorProto, ServiceOptions};

use super::rules::Declared;
use super::{MessageNames, Method, Package, ReturnType, Service, Shape};
use crate::descriptor::{Element, Source, Sources, mirror};
use crate::options::{MethodOption, Registry};
use crate::parameters::{Parameters, any_matches};
use crate::problems::Problems;

/// Reads the packages to generate and reports invalid methods.
pub(crate) fn read<'a>(
    sources: &'a Sources,
    parameters: &Parameters,
    problems: &mut Problems,
) -> Vec<Package<'a>> {
    let reader = Reader {
        registry: Registry::new(sources),
        messages: MessageNames::new(sources),
        parameters,
    };

    sources
        .packages(parameters)
        .into_iter()
        .map(|(name, files)| Package {
            name: name.to_owned(),
            services: files
                .iter()
                .flat_map(|file| reader.services(file, problems))
                .collect(),
            files,
        })
        .collect()
}

struct Reader<'a> {
    registry: Registry,
    messages: MessageNames,
    parameters: &'a Parameters,
}

impl Reader<'_> {
    fn services(&self, file: &Source, problems: &mut Problems) -> Vec<Service> {
        file.element()
            .services()
            .into_iter()
            .zip(&file.mirror.service)
            .map(|(service, mirror)| Service {
                name: service.proto.name().to_owned(),
                deprecated: service
                    .proto
                    .options
                    .as_ref()
                    .is_some_and(ServiceOptions::deprecated),
                methods: self.methods(file, &service, mirror, problems),
                full_name: service.full_name,
            })
            .collect()
    }

    fn methods(
        &self,
        file: &Source,
        service: &Element<'_, ServiceDescriptorProto>,
        mirror: &mirror::Service,
        problems: &mut Problems,
    ) -> Vec<Method> {
        let available = self.registry.available(file);

        let mut methods = Vec::with_capacity(mirror.method.len());
        for (method, mirror) in service.methods().iter().zip(&mirror.method) {
            match self.method(file, method, &mirror.options, &available) {
                Ok(method) => methods.push(method),
                Err(errors) => {
                    let subject = format!("{}.{}", service.proto.name(), method.proto.name());
                    for text in errors {
                        problems.push(file.problem(&method.path, &subject, text));
                    }
                }
            }
        }
        methods
    }

    /// Reads a method, or returns all of its errors.
    fn method(
        &self,
        file: &Source,
        element: &Element<'_, MethodDescriptorProto>,
        options: &[u8],
        available: &[MethodOption],
    ) -> Result<Method, Vec<String>> {
        let method = element.proto;
        let options = self.registry.read(file, options)?;
        let shape = Shape {
            client_stream: method.client_streaming(),
            server_stream: method.server_streaming(),
        };
        let declared = Declared {
            options: &options,
            shape,
            available,
        };
        let custom_return_type = options
            .custom_return_type
            .as_deref()
            .map(|value| ReturnType::resolve(value, file.package(), &self.messages))
            .transpose();

        let mut errors = declared.broken_rules();
        let custom_return_type = match custom_return_type {
            Ok(return_type) => return_type,
            Err(error) => {
                errors.push(error);
                None
            }
        };
        let call_type = match declared.call_type() {
            Some(call_type) if errors.is_empty() => call_type,
            _ => return Err(errors),
        };

        Ok(Method {
            name: method.name().to_owned(),
            call_type,
            shape,
            qf_with_req: options.has(MethodOption::QfWithReq),
            qf_with_progress: options.has(MethodOption::QfWithProgress)
                || any_matches(&self.parameters.qf_with_progress, &element.full_name),
            per_node_arg: options.has(MethodOption::PerNodeArg),
            custom_return_type,
            concurrent: options.has(MethodOption::Concurrent),
            lane: options.lane,
            max_request_bytes: options.max_request_bytes,
            max_reply_bytes: options.max_reply_bytes,
            idempotent: method.options.as_ref().is_some_and(|options| {
                options.idempotency_level() != IdempotencyLevel::IdempotencyUnknown
            }),
            deprecated: method
                .options
                .as_ref()
                .is_some_and(MethodOptions::deprecated),
        })
    }
}
