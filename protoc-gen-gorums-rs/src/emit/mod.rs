//! Emits the code for a service: tonic's stubs and the Gorums module.
//!
//! All code is a function of a [`ServiceCode`]: the model, with the Rust paths from prost-build.

mod associated_type;
mod calls_trait;
mod configuration;
mod doc;
mod gorums;
mod lints;
mod methods;
mod node;
mod quorum_spec;
mod replica;
mod rust_type;
mod service_code;
mod stub_attributes;
mod tonic;

pub(crate) use gorums::module;
pub(crate) use service_code::ServiceCode;
pub(crate) use stub_attributes::StubAttributes;
pub(crate) use tonic::{client, server};
