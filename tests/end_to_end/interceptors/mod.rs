//! Client and server interceptors.

mod client;
mod server;
mod shipped;
