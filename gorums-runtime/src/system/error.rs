//! System errors.

use crate::client::manager::ManagerError;
#[cfg(feature = "_tls-any")]
use crate::net::tls::CredentialsError;
use crate::rpc::NodeId;
use crate::server::ServerError;
use crate::util::{comma_separated, debug_is_text};

/// An error from building, serving or changing a [`System`](crate::System).
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum SystemError {
    /// The member list does not contain this process's id.
    #[error(
        "node {node_id} is not among the members {}; add it, with its own address",
        comma_separated(members)
    )]
    NotAMember {
        /// The process's own id.
        node_id: NodeId,
        /// The ids of the members.
        members: Vec<NodeId>,
    },
    /// The name of the cluster cannot be sent in a header.
    #[error("the cluster's name {name:?} is not valid; give 1 to 128 visible ASCII characters")]
    InvalidCluster {
        /// The invalid name.
        name: String,
    },
    /// The process's own certificate does not prove its id, so the other members would refuse it.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    #[error("{why}; give node {node_id} a certificate of its own")]
    Unproved {
        /// The process's own id.
        node_id: NodeId,
        /// A description of the identity that the certificate proves instead.
        why: String,
    },
    /// The credentials lack a certificate or a CA, or their certificate cannot replace the current
    /// one.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    #[error("{}", refused(.0))]
    Credentials(#[from] CredentialsError),
    /// The system does not use TLS, so it has no credentials to replace.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    #[error("the system does not use TLS; set it up with credentials")]
    NoTls,
    /// The builder or the server has a setting that would have no effect in a system, or would let
    /// any process pose as a member.
    #[error("a system cannot use {setting}; {remedy}")]
    #[non_exhaustive]
    Unsupported {
        /// A description of the setting.
        setting: &'static str,
        /// The way to get its purpose.
        remedy: &'static str,
    },
    /// The system is already serving, or has been stopped.
    #[error(
        "the system is already serving, or has been stopped; serve all services with one router"
    )]
    ServesAlready,
    /// A member address or connection option is invalid, or a membership change failed.
    #[error(transparent)]
    Manager(#[from] ManagerError),
    /// The process cannot listen on its address, or the server failed.
    #[error(transparent)]
    Server(#[from] ServerError),
}

debug_is_text!(SystemError);

/// Formats a credentials error for a system.
#[cfg(feature = "_tls-any")]
fn refused(error: &CredentialsError) -> String {
    match error {
        CredentialsError::NotValidNow { .. } | CredentialsError::PublicAuthorities => {
            error.to_string()
        }
        _ => format!("members of a system need a certificate and a CA: {error}"),
    }
}
