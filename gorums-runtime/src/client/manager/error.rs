//! The error type of managers.

use std::io;

use crate::client::configuration::UnknownNode;
use crate::client::node_state::{Listed, NodeError};
#[cfg(feature = "_tls-any")]
use crate::net::tls::CredentialsError;
use crate::rpc::NodeSpec;
use crate::rpc::status::root_cause;
use crate::util::debug_is_text;

/// The forms of an address on this platform.
const ADDRESS_FORMS: &str = if cfg!(unix) {
    "host:port, or unix:PATH"
} else {
    "host:port"
};

/// An error from creating a manager or changing its nodes.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum ManagerError {
    /// An address is not of the form `host:port`, or an id cannot be derived from it because its
    /// name cannot be resolved.
    #[error("the address {address:?} of a node cannot be used: {source}; give {ADDRESS_FORMS}")]
    InvalidAddress {
        /// The address as it was given.
        address: String,
        /// The parse or resolution error.
        source: io::Error,
    },
    /// A node was given the id 0.
    #[error("{node}: the node id 0 is reserved; use an id of 1 or higher")]
    ReservedId {
        /// The node.
        node: NodeSpec,
    },
    /// Two nodes have the same id.
    #[error("{first} and {second} have the same id; choose different ids")]
    DuplicateId {
        /// The node that was given first.
        first: NodeSpec,
        /// The node that was given later.
        second: NodeSpec,
    },
    /// Two nodes have the same address.
    #[error("{first} and {second} have the same address; give each address once")]
    DuplicateAddress {
        /// The node that was given first.
        first: NodeSpec,
        /// The node that was given later.
        second: NodeSpec,
    },
    /// A guard of the [served](crate::ManagerBuilder::serve) services names a method that they do
    /// not have.
    #[error(transparent)]
    Guard(#[from] crate::rpc::UnmatchedName),
    /// The name of the cluster cannot be sent in a header.
    #[error("the cluster's name {name:?} is not valid; give 1 to 128 visible ASCII characters")]
    InvalidCluster {
        /// The invalid name.
        name: String,
    },
    /// The builder's options are not valid for a node.
    #[error(
        "{node}: invalid connection options: {}; correct the user agent",
        root_cause(source)
    )]
    InvalidOptions {
        /// The node.
        node: NodeSpec,
        /// The error reported by tonic.
        source: tonic::transport::Error,
    },
    /// The credentials cannot be used to connect to nodes.
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The manager has no node with the given id.
    #[error(transparent)]
    UnknownNode(#[from] UnknownNode),
    /// A node cannot be added because the manager is closed.
    #[error("cannot add {node}: the manager is closed")]
    Closed {
        /// The node.
        node: NodeSpec,
    },
    /// Connecting to one or more nodes failed.
    #[error(
        "cannot connect to {} of {nodes} nodes: {}; \
         use `ManagerBuilder::connect_lazy` if nodes may be down",
        failed.len(),
        Listed(failed)
    )]
    Connect {
        /// The total number of nodes.
        nodes: usize,
        /// The error of each node that failed.
        failed: Vec<NodeError>,
    },
}

debug_is_text!(ManagerError);
