//! The client side of `watch`.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::StreamExt;
use gorums_runtime::prost_types::Timestamp;
use gorums_runtime::{Context, Manager};
use harness::prompt::notice;

use crate::proto::membership_gorums::MembershipNode;
use crate::proto::watcher_gorums::{WatcherReplica, WatcherReplicaServer};
use crate::proto::{WatchRequest, WriteRequest};
use crate::quorum::written_at;

/// The watched keys and the times of their newest values. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watch(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    keys: BTreeSet<String>,
    /// The time of each key's newest reported write.
    newest: HashMap<String, Option<Timestamp>>,
}

impl State {
    /// Records a report, and returns whether it has a newer value of a watched key. Every replica
    /// reports each write, and a slow replica reports old ones.
    fn record(&mut self, written: &WriteRequest) -> bool {
        if !self.keys.contains(&written.key) {
            return false;
        }
        if let Some(newest) = self.newest.get(&written.key)
            && written_at(&written.time) <= written_at(newest)
        {
            return false;
        }

        self.newest.insert(written.key.clone(), written.time);
        true
    }
}

impl Watch {
    /// Returns the service that receives the replicas' reports.
    pub(crate) fn server(&self) -> WatcherReplicaServer {
        WatcherReplicaServer::new(self.clone())
    }

    /// Watches a key from now on.
    pub(crate) fn add(&self, key: String) {
        self.state().keys.insert(key);
    }

    /// Registers the watches again after each reconnect, because a replica forgets disconnected
    /// clients. Runs until the manager closes.
    pub(crate) async fn renew(self, manager: Manager) {
        let mut events = manager.connectivity().events();
        while let Some(event) = events.next().await {
            let Ok(node) = manager.node(event.node_id()) else {
                continue;
            };
            if !event.is_connected() {
                continue;
            }

            let replica = MembershipNode::new(node);
            let keys = self.state().keys.clone();
            for key in keys {
                // The next reconnect retries a failed call.
                let _ = replica.watch(WatchRequest { key }).await;
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WatcherReplica for Watch {
    async fn written(&self, _: &Context, written: WriteRequest) {
        // Print under the lock, because the reports of different replicas arrive concurrently.
        let mut state = self.state();
        if state.record(&written) {
            notice(format!("{} = {} (watched)", written.key, written.value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(value: &str, seconds: i64) -> WriteRequest {
        WriteRequest {
            key: "k".to_owned(),
            value: value.to_owned(),
            time: Some(Timestamp { seconds, nanos: 0 }),
        }
    }

    fn watching(keys: &[&str]) -> Watch {
        let watch = Watch::default();
        for &key in keys {
            watch.add(key.to_owned());
        }
        watch
    }

    #[test]
    fn each_write_is_reported_once_however_many_replicas_report_it() {
        let watch = watching(&["k"]);
        let writes = [written("a", 1), written("b", 2), written("a", 3)];
        for write in &writes {
            assert!(watch.state().record(write));
            assert!(!watch.state().record(write));
        }
        assert!(writes.iter().all(|write| !watch.state().record(write)));
    }

    #[test]
    fn older_value_is_not_reported_after_a_newer_one_of_its_key() {
        let watch = watching(&["k", "other"]);
        assert!(watch.state().record(&written("new", 2)));

        watch.add("k".to_owned());
        assert!(!watch.state().record(&written("old", 1)));

        let mut other = written("old", 1);
        other.key = "other".to_owned();
        assert!(watch.state().record(&other));
    }

    #[test]
    fn lagging_replica_repeats_no_write() {
        let watch = watching(&["k"]);
        for seconds in 0..1000 {
            assert!(watch.state().record(&written("a", seconds)));
        }
        assert!(!watch.state().record(&written("a", 0)));
    }

    #[test]
    fn reports_of_unwatched_keys_are_not_kept() {
        let watch = watching(&[]);
        assert!(!watch.state().record(&written("a", 1)));
        assert!(watch.state().newest.is_empty());
    }
}
