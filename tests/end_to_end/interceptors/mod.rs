//! Client and server interceptors.

mod client;
mod refusals;
mod reverse_calls;
mod server;
mod shipped;
