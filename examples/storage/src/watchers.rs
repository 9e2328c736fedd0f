//! The replica side of `watch`.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use gorums_runtime::server::Clients;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, NodeId};

use crate::proto::WriteRequest;
use crate::proto::watcher_gorums::WatcherConfiguration;

const MAX_KEYS_PER_CLIENT: usize = 1024;

/// The keys that each client watches at this replica.
#[derive(Debug)]
pub(crate) struct Watchers {
    clients: Clients,
    keys: Mutex<HashMap<NodeId, HashSet<String>>>,
}

impl Watchers {
    pub(crate) fn new(clients: Clients) -> Self {
        Self {
            clients,
            keys: Mutex::default(),
        }
    }

    /// Reports new values of `key` to the caller from now on.
    pub(crate) fn add(&self, ctx: &Context, key: String) -> Result<(), Status> {
        let caller = ctx.caller().ok_or_else(|| {
            Status::failed_precondition("watch requires a client that accepts reverse calls")
        })?;

        // Forget the watches of clients that have disconnected. A new client could be missing from
        // `connectivity()`, or from a configuration that was read before taking the lock.
        let mut keys = self.keys();
        let connected = self.clients.configuration();
        keys.retain(|&id, _| connected.contains(id));

        let watched = keys.entry(caller.id()).or_default();
        if watched.len() >= MAX_KEYS_PER_CLIENT {
            return Err(Status::resource_exhausted(format!(
                "a client may watch at most {MAX_KEYS_PER_CLIENT} keys"
            )));
        }
        watched.insert(key);
        Ok(())
    }

    /// Reports a write to the clients that watch its key. A slow client may miss it.
    pub(crate) fn report(&self, written: WriteRequest) {
        let clients = self.clients.configuration();
        let keys = self.keys();
        let others = clients.node_ids().filter(|id| {
            keys.get(id)
                .is_none_or(|watched| !watched.contains(&written.key))
        });
        let watching = clients.without(others);
        drop(keys);

        if let Ok(watching) = watching {
            WatcherConfiguration::new(watching)
                .written(written)
                .detach();
        }
    }

    fn keys(&self) -> MutexGuard<'_, HashMap<NodeId, HashSet<String>>> {
        // A change is a single insertion or removal, so a panic cannot leave it half done.
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
