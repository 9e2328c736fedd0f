//! A cluster of stores that can be stopped and started again.

use std::path::Path;

use gorums_runtime::testing::{Systems, systems};
use gorums_runtime::{NodeId, Server, System};
use gorums_store::{Batch, Owner, Store, StoreError};
use tokio::runtime;

pub(crate) const MEMBERS: u32 = 3;

/// The running members of a cluster. The others are down.
pub(crate) struct Run {
    stores: Vec<(u32, Store)>,
    pub(crate) systems: Systems,
}

impl Run {
    async fn start(stores: Vec<(u32, Store)>) -> Self {
        for (_, store) in &stores {
            store.start().unwrap();
        }

        let served = stores.clone();
        let server = move |system: &System| match find(&served, system.id().get()) {
            Some(store) => Server::new(store.service()),
            None => Server::new(system.status_service()),
        };
        let systems = systems(MEMBERS, server).await.unwrap();
        for id in (1..=MEMBERS).filter(|id| find(&stores, *id).is_none()) {
            systems.kill(NodeId::new(id));
        }

        Self { stores, systems }
    }

    pub(crate) fn store(&self, id: u32) -> &Store {
        find(&self.stores, id).unwrap()
    }

    pub(crate) fn system(&self, id: u32) -> System {
        self.systems.system(NodeId::new(id))
    }

    pub(crate) async fn meet(&self, id: u32) -> Result<(), StoreError> {
        self.store(id).meet(&self.system(id)).await
    }

    /// Checks the member's state, and completes a commit.
    pub(crate) async fn serve(&self, id: u32) -> Result<(), StoreError> {
        self.meet(id).await?;
        let batch = Batch::new().put("key", "value");
        self.store(id).disk().commit(batch).await.unwrap();
        Ok(())
    }
}

fn find(stores: &[(u32, Store)], id: u32) -> Option<&Store> {
    let found = stores.iter().find(|(member, _)| *member == id);
    found.map(|(_, store)| store)
}

pub(crate) fn open(dir: impl AsRef<Path>, member: u32) -> (u32, Store) {
    let owner = Owner {
        system: "map",
        member,
        founders: Vec::new(),
        replacement: "replace this member",
    };
    let path = dir.as_ref().join(format!("{member}.redb"));
    (member, Store::open(path, owner).unwrap())
}

/// Runs `script` on its own runtime, whose end closes the files as a process's exit would.
pub(crate) fn run<T>(
    stores: impl Into<Vec<(u32, Store)>>,
    script: impl AsyncFnOnce(Run) -> T,
) -> T {
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async { script(Run::start(stores.into()).await).await })
}
