//! Connections: byte streams, TLS, dialling and HTTP/2 channels.

pub(crate) mod channel;
pub(crate) mod dial;
pub(crate) mod flow;
pub(crate) mod io;
pub(crate) mod tls;
