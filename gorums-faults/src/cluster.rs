//! An in-memory cluster for tests that script their own faults.

use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::errors::{ManagerError, SystemError};
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::{Backoff, Manager, ManagerBuilder, NodeId, Server, System};

use crate::disk::{Disk, SimulatedDisk};
use crate::host::Host;
use crate::lockstep;

const CLIENT_ID_OFFSET: u32 = 1000;

/// An in-memory cluster with simulated disks, for tests that script their own faults. Dropping it
/// kills the replicas.
///
/// Start it within [`simulate`](crate::simulate), which checks panics and facts. Anywhere else, it
/// prints a warning.
///
/// ```
/// use gorums_faults::{Cluster, Disk, Failure, simulate};
/// use gorums_runtime::{NodeId, Server, System};
///
/// fn survives_a_crash(replica: fn(&System, Disk) -> Server) -> Result<(), Failure> {
///     simulate(async {
///         let cluster = Cluster::start(3, 1, replica).await?;
///         let manager = cluster.client(1).await?;
///         // Write something with calls on the manager's configuration.
///         cluster.kill(NodeId::new(2));
///         cluster.restart(NodeId::new(2)).await?;
///         // Read it.
///         # drop(manager);
///         Ok(())
///     })
/// }
/// ```
#[derive(Debug)]
pub struct Cluster {
    systems: Systems,
    disks: Arc<Vec<SimulatedDisk>>,
    _token: Arc<()>,
}

impl Cluster {
    /// Starts the replicas 1 to `n`. `replica` creates a replica's services from its system and its
    /// disk, at the start and at each restart.
    ///
    /// # Errors
    ///
    /// If `n` is 0.
    pub async fn start<S: Into<Server>>(
        n: u32,
        seed: u64,
        replica: impl Fn(&System, Disk) -> S + Send + Sync + 'static,
    ) -> Result<Self, SystemError> {
        Self::start_with(n, seed, |manager| manager, replica).await
    }

    /// Like [`start`](Self::start), but `configure` sets options of each replica's manager. For a
    /// client with options, use [`Systems::client`].
    ///
    /// # Errors
    ///
    /// If `n` is 0, or an option is not valid.
    pub async fn start_with<S: Into<Server>>(
        n: u32,
        seed: u64,
        configure: impl Fn(ManagerBuilder) -> ManagerBuilder + Send + Sync + 'static,
        replica: impl Fn(&System, Disk) -> S + Send + Sync + 'static,
    ) -> Result<Self, SystemError> {
        // The runtime draws its jitter from this generator.
        fastrand::seed(seed);
        let token = lockstep::start_cluster(seed);

        // The index in the high bits gives each disk its own seed.
        let disks = (0..u64::from(n)).map(|index| SimulatedDisk::new(seed ^ (index << 48)));
        let disks: Arc<Vec<_>> = Arc::new(disks.collect());

        let replica_disks = Arc::clone(&disks);
        let systems = testing::systems_on(
            n,
            lockstep::start_process,
            move |_, builder| builder.manager(|manager| configure(manager.backoff(backoff()))),
            move |system| {
                let host = Host::Replica(system.id().get());
                let opened = disk(&replica_disks, system.id()).open();
                lockstep::with_facts(host, || replica(system, opened))
            },
        );

        Ok(Self {
            systems: systems.await?,
            disks,
            _token: token,
        })
    }

    /// Returns the systems, through which a test can cut and delay links.
    pub fn systems(&self) -> &Systems {
        &self.systems
    }

    /// Creates the manager of a client. Its id on the network is
    /// [`client_id(number)`](Self::client_id).
    ///
    /// # Errors
    ///
    /// See [`ManagerBuilder::connect_lazy`](gorums_runtime::ManagerBuilder::connect_lazy).
    pub async fn client(&self, number: u32) -> Result<Manager, ManagerError> {
        let manager = self.systems.client(Self::client_id(number));
        manager.backoff(backoff()).connect_lazy().await
    }

    /// Returns the id that identifies a client when links are cut or delayed.
    pub fn client_id(number: u32) -> NodeId {
        NodeId::new(CLIENT_ID_OFFSET + number)
    }

    /// Crashes a replica. A random prefix of its pending commits survives. Within
    /// [`simulate`](crate::simulate), all its handlers and tasks end as well; on any other runtime
    /// they continue, without network or disk.
    pub fn kill(&self, id: NodeId) {
        self.systems.kill(id);
        disk(&self.disks, id).crash();
    }

    /// [Kills](Self::kill) a replica if it is running, and [loses](SimulatedDisk::lose) its disk.
    /// [`restart`](Self::restart) then starts it on an empty one.
    pub fn lose_disk(&self, id: NodeId) {
        self.kill(id);
        disk(&self.disks, id).lose();
    }

    /// Restarts a replica from its disk.
    ///
    /// # Errors
    ///
    /// See [`Systems::start`].
    pub async fn restart(&self, id: NodeId) -> Result<(), SystemError> {
        self.systems.start(id).await
    }
}

fn disk(disks: &[SimulatedDisk], id: NodeId) -> &SimulatedDisk {
    &disks[id.get() as usize - 1]
}

fn backoff() -> Backoff {
    Backoff::new(Duration::from_millis(10), Duration::from_millis(100))
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use crate::simulate;
    use crate::sync::lock;

    #[test]
    fn replica_restarts_empty_after_losing_its_disk() {
        let opened = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&opened);
        let replica = move |_: &System, disk: Disk| {
            lock(&shared).push(disk);
            gorums_runtime::server::Router::new()
        };

        let result = simulate(async {
            let cluster = Cluster::start(1, 1, replica).await?;
            let old = lock(&opened)[0].clone();
            let old_id = old.views().disk_id;
            old.commit([("a", Some([1]))]).await?;

            // The second loss hits a replica that is down.
            cluster.lose_disk(NodeId::new(1));
            cluster.lose_disk(NodeId::new(1));
            cluster.restart(NodeId::new(1)).await?;

            let new = lock(&opened)[1].clone();
            assert!(new.load().is_empty());
            assert_ne!(new.views().disk_id, old_id);
            Ok(())
        });
        result.unwrap();
    }
}
