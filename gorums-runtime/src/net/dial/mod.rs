//! Establishes connections: name resolution, Happy Eyeballs, the preface and back-off.

mod backoff;
mod connector;
mod dialer;
mod handshake;
mod last_answers;
mod lookup;
mod lookup_backoff;
mod loss;
mod opening;
mod options;
mod preface;
mod reconnect;
mod resolver;

pub use backoff::Backoff;
pub(crate) use backoff::BackoffState;
pub(crate) use connector::Connector;
pub(crate) use handshake::aborted;
pub(crate) use opening::Opening;
pub(crate) use options::{ConnectionOptions, EndpointHook};
pub(crate) use preface::PrefacedIo;
pub(crate) use reconnect::{Candidates, Reconnector};
pub(crate) use resolver::Resolver;
