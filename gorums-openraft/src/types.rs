//! The requirements on the user's node ids and nodes.

use gorums_runtime::NodeId;
use gorums_runtime::tonic::Status;
use openraft::{BasicNode, EmptyNode, NodeInfo, RaftTypeConfig};

/// A [`RaftTypeConfig`] whose nodes can be the members of a [`System`](gorums_runtime::System).
/// It is implemented automatically.
///
/// Ids must convert to and from the system's ids, which range from 1 to [`u32::MAX`]. All integer
/// types do. For other ids, such as 0 or names, implement both conversions on a type of your own.
pub trait TypeConfig: RaftTypeConfig<NodeId: TryFrom<u32> + TryInto<u32>, Node: Address> {}

impl<C> TypeConfig for C where C: RaftTypeConfig<NodeId: TryFrom<u32> + TryInto<u32>, Node: Address> {}

/// The node type of a [`TypeConfig`].
pub trait Address {
    /// Returns the `host:port` of the node's system, or `None` to use the system's member list.
    fn address(&self) -> Option<String>;
}

impl Address for BasicNode {
    fn address(&self) -> Option<String> {
        Some(self.addr.clone())
    }
}

impl Address for NodeInfo {
    fn address(&self) -> Option<String> {
        Some(self.raft_addr.clone())
    }
}

impl Address for String {
    fn address(&self) -> Option<String> {
        Some(self.clone())
    }
}

impl Address for std::net::SocketAddr {
    fn address(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Address for EmptyNode {
    fn address(&self) -> Option<String> {
        None
    }
}

impl Address for () {
    fn address(&self) -> Option<String> {
        None
    }
}

/// Converts an id of openraft to one of the system.
pub(crate) fn system_id<C: TypeConfig>(id: &C::NodeId) -> Result<NodeId, Status> {
    match id.clone().try_into() {
        Ok(id @ 1..) => Ok(NodeId::new(id)),
        _ => Err(Status::invalid_argument(format!(
            "the node id {id} is not between 1 and {}",
            u32::MAX
        ))),
    }
}
