//! Peers for tests, without files or sockets.

use std::error::Error;

use gorums_members::Operator;
use gorums_runtime::errors::ManagerError;
use gorums_runtime::testing::{Systems, systems};
use gorums_runtime::{Manager, NodeId, System};
use gorums_store::Disk;

use crate::{client, service};

/// The clients' host in the network of the test.
const CLIENT_HOST: NodeId = NodeId::new(101);

/// Three peers, which stop when this is dropped.
pub struct TestCluster(Systems);

impl TestCluster {
    /// Starts each peer on a disk from `new_disk`, and runs `init`.
    pub async fn found(new_disk: fn() -> Disk) -> Result<Self, Box<dyn Error>> {
        let server =
            move |system: &System| service().load(system, new_disk()).expect("an empty disk");
        let cluster = Self(systems(3, server).await?);

        let register = client::register(cluster.connect().await?);
        Operator::new(register).init().await?;
        Ok(cluster)
    }

    pub fn kill(&self, id: u32) {
        self.0.kill(NodeId::new(id));
    }

    /// Returns a client's manager, with connections of its own.
    pub async fn connect(&self) -> Result<Manager, ManagerError> {
        let builder = self.0.client(CLIENT_HOST);
        builder.default_timeout(client::TIMEOUT).connect().await
    }
}
