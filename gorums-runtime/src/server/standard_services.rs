//! Adds gRPC's health and reflection services to a server.

#[cfg(feature = "reflection")]
use tonic::server::NamedService;
#[cfg(feature = "reflection")]
use tonic_reflection::server::{Builder, v1, v1alpha};

use super::error::ServerError;
#[cfg(feature = "reflection")]
use super::service::Admitted;
#[cfg(feature = "health")]
use super::service::Health;
use super::service::Router;
#[cfg(feature = "reflection")]
use crate::rpc::MethodDescriptor;

#[cfg(feature = "reflection")]
static REFLECTION_METHODS: [MethodDescriptor; 2] = [
    MethodDescriptor::new("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"),
    MethodDescriptor::new("/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"),
];

/// The standard gRPC services that are enabled: health and reflection.
#[derive(Debug, Default)]
pub(super) struct StandardServices {
    #[cfg(feature = "health")]
    pub(super) health: Option<Health>,
    /// The services that the reflection service describes.
    #[cfg(feature = "reflection")]
    pub(super) descriptor_sets: Vec<Vec<u8>>,
}

impl StandardServices {
    /// Adds the enabled services to `router`.
    pub(super) fn add_to(&self, router: Router) -> Result<Router, ServerError> {
        #[cfg(feature = "health")]
        let router = match &self.health {
            Some(health) => {
                health.serve(router.names());
                router.add_unguarded_service(health.service())
            }
            None => router,
        };

        #[cfg(feature = "reflection")]
        let router = with_reflection(router, &self.descriptor_sets)?;
        Ok(router)
    }

    /// Returns the full names of the enabled methods that pass the interceptors.
    pub(super) fn guarded_methods(&self) -> Vec<&'static str> {
        #[cfg(feature = "reflection")]
        if !self.descriptor_sets.is_empty() {
            return REFLECTION_METHODS
                .iter()
                .map(MethodDescriptor::full_name)
                .collect();
        }
        Vec::new()
    }

    /// Makes the health service report `NOT_SERVING` for all services.
    pub(super) fn stop(&self) {
        #[cfg(feature = "health")]
        if let Some(health) = &self.health {
            health.stop();
        }
    }
}

#[cfg(feature = "reflection")]
fn with_reflection(router: Router, descriptor_sets: &[Vec<u8>]) -> Result<Router, ServerError> {
    if descriptor_sets.is_empty() {
        return Ok(router);
    }

    // Clients of both versions are in use.
    let v1 = reflection_builder(&router, descriptor_sets).build_v1()?;
    let v1alpha = reflection_builder(&router, descriptor_sets).build_v1alpha()?;
    let v1 = Admitted::new(v1, &REFLECTION_METHODS[0], router.shared());
    let v1alpha = Admitted::new(v1alpha, &REFLECTION_METHODS[1], router.shared());
    Ok(router
        .add_unguarded_service(v1)
        .add_unguarded_service(v1alpha))
}

/// Describes the services of `router`, and both versions of the reflection service.
#[cfg(feature = "reflection")]
fn reflection_builder<'a>(router: &'a Router, descriptor_sets: &'a [Vec<u8>]) -> Builder<'a> {
    // By default, each version would describe only itself.
    let standard_sets = [
        tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
        #[cfg(feature = "health")]
        tonic_health::pb::FILE_DESCRIPTOR_SET,
    ];
    let sets = standard_sets
        .into_iter()
        .chain(descriptor_sets.iter().map(Vec::as_slice))
        .chain(router.descriptor_sets());

    let mut builder = Builder::configure();
    for set in sets {
        builder = builder.register_encoded_file_descriptor_set(set);
    }

    // A descriptor set may have services that are not served, so list the served ones.
    let reflection_names = [
        v1::ServerReflectionServer::<()>::NAME,
        v1alpha::ServerReflectionServer::<()>::NAME,
    ];
    for name in router.names().chain(reflection_names) {
        builder = builder.with_service_name(name);
    }
    builder
}
