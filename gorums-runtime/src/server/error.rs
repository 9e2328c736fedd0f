//! Server errors.

use std::io;

#[cfg(feature = "_tls-any")]
use crate::net::tls::CredentialsError;
use crate::rpc::UnmatchedName;
use crate::rpc::status::root_cause;
use crate::server::peer::UnguardedReplica;
use crate::util::debug_is_text;

/// An error from binding or running a server.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum ServerError {
    /// The server cannot listen on the address.
    #[error(
        "cannot listen on {address:?}: {source}; give a host:port of this machine that is not in use"
    )]
    Bind {
        /// The address that the server was given.
        address: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The server failed, or one of its options is not valid.
    #[error("the server failed: {}", root_cause(.0))]
    Transport(#[from] tonic::transport::Error),
    /// A guard names a method that the server does not have.
    #[error(transparent)]
    Guard(#[from] UnmatchedName),
    /// A member of `gorums-members` has a replica that is neither guarded nor
    /// [stateless](crate::server::ReplicaServer::stateless).
    #[error(transparent)]
    Unguarded(#[from] UnguardedReplica),
    /// The credentials cannot be used to serve.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The reflection service cannot read a descriptor set.
    #[cfg(feature = "reflection")]
    #[error(
        "the reflection service cannot read its descriptor set: {0}; give an encoded FileDescriptorSet with all imports"
    )]
    DescriptorSet(#[from] tonic_reflection::server::Error),
}

debug_is_text!(ServerError);
