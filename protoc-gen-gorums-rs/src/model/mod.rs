//! The validated model of packages, services and methods.
//!
//! [`read`] builds it from descriptors and reports invalid options. Later stages use only the
//! model.

mod call_type;
mod message_names;
mod method;
mod package;
mod read;
mod return_type;
mod rules;
mod service;

pub(crate) use call_type::CallType;
pub(crate) use message_names::MessageNames;
pub(crate) use method::{Form, Method, Shape, Start};
pub(crate) use package::{Package, declared_types, is_one_way};
pub(crate) use read::read;
pub(crate) use return_type::ReturnType;
pub(crate) use service::Service;
