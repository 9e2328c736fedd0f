//! Node and configuration ids.

use std::fmt;
use std::net::SocketAddr;
use std::num::ParseIntError;
use std::str::FromStr;

/// The id of a node, unique within its manager.
///
/// You can choose any id above 0. Otherwise it is derived with [`NodeId::from_address`], so
/// processes that use the same addresses agree on the ids.
///
/// Ids have 32 bits, as in the wire protocol shared with Gorums for Go. If your protocol has longer
/// ids, number its members and carry the long ids in your own messages.
///
/// ```
/// use gorums_runtime::NodeId;
///
/// let id = NodeId::from_address("127.0.0.1:8080".parse()?);
/// assert_eq!(id, NodeId::new(3670673580));
/// # Ok::<(), std::net::AddrParseError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeId(u32);

impl NodeId {
    /// Creates a node id. A manager rejects the id 0.
    pub const fn new(id: u32) -> Self {
        Self(id)
    }

    /// Derives an id from an address: the 32-bit FNV-1a hash of `ip:port`, as in Gorums for Go up
    /// to v0.11.
    pub fn from_address(address: SocketAddr) -> Self {
        Self::from_text(&address.to_string())
    }

    /// Derives an id from a textual address, such as that of a Unix socket.
    pub(crate) fn from_text(text: &str) -> Self {
        Self(fnv_1a(text.bytes()))
    }

    /// Returns the id as an integer.
    pub const fn get(self) -> u32 {
        self.0
    }
}

impl FromStr for NodeId {
    type Err = ParseIntError;

    fn from_str(id: &str) -> Result<Self, ParseIntError> {
        id.parse().map(Self)
    }
}

impl From<u32> for NodeId {
    fn from(id: u32) -> Self {
        Self(id)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a configuration. It depends only on the set of node ids, so all processes agree on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConfigurationId(u32);

impl ConfigurationId {
    /// Computes the id of a set of nodes: the 32-bit FNV-1a hash of the sorted node ids, each as
    /// four little-endian bytes, as in Gorums before v0.2.
    pub fn of(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let mut nodes: Vec<NodeId> = nodes.into_iter().collect();
        nodes.sort_unstable();
        Self(fnv_1a(nodes.iter().flat_map(|node| node.0.to_le_bytes())))
    }

    /// Returns the id as an integer.
    pub const fn get(self) -> u32 {
        self.0
    }
}

impl fmt::Display for ConfigurationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// FNV-1a with 32 bits: <http://www.isthe.com/chongo/tech/comp/fnv/>.
fn fnv_1a(bytes: impl Iterator<Item = u8>) -> u32 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    bytes.fold(OFFSET_BASIS, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(PRIME)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids() -> Vec<NodeId> {
        ["127.0.0.1:8080", "127.0.0.1:8081", "127.0.0.1:8082"]
            .iter()
            .map(|address| NodeId::from_address(address.parse().expect("an address")))
            .collect()
    }

    #[test]
    fn node_ids_match_go_gorums() {
        assert_eq!(
            ids(),
            [
                NodeId::new(3_670_673_580),
                NodeId::new(3_687_451_199),
                NodeId::new(3_704_228_818)
            ]
        );
    }

    #[test]
    fn configuration_id_ignores_node_order() {
        let mut ids = ids();
        assert_eq!(
            ConfigurationId::of(ids.iter().copied()).get(),
            3_007_678_522
        );
        ids.reverse();
        assert_eq!(ConfigurationId::of(ids).get(), 3_007_678_522);
    }
}
