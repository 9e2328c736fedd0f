//! Connections: byte streams, TLS, dialling, HTTP/2 channels and direct streams.

pub(crate) mod channel;
pub(crate) mod dial;
pub(crate) mod direct;
pub(crate) mod flow;
pub(crate) mod io;
pub(crate) mod tls;
