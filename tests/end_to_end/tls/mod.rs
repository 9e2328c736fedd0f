//! TLS, certificates and secrets.

mod certificates;
mod connections;
mod failures;
mod identity;
mod rotation;
mod secrets;
