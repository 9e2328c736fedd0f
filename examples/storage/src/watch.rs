//! The client side of `watch`.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::StreamExt;
use gorums_runtime::{Context, Manager};
use harness::prompt::notice;

use crate::proto::membership_gorums::MembershipNode;
use crate::proto::watcher_gorums::{WatcherReplica, WatcherReplicaServer};
use crate::proto::{WatchRequest, WriteRequest};

/// The watched keys and their recent writes. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watch(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    keys: BTreeSet<String>,
    /// Recent reports, for deduplication: every replica reports each write.
    seen: Vec<WriteRequest>,
}

const MAX_SEEN_REPORTS: usize = 256;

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

    /// Records a report, and returns whether it is the first for its write.
    fn record(&self, written: &WriteRequest) -> bool {
        let mut state = self.state();
        if state.seen.contains(written) {
            return false;
        }

        if state.seen.len() == MAX_SEEN_REPORTS {
            state.seen.remove(0);
        }
        state.seen.push(written.clone());
        true
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WatcherReplica for Watch {
    async fn written(&self, _: &Context, written: WriteRequest) {
        let is_first = self.record(&written);
        if is_first {
            notice(format!("{} = {} (watched)", written.key, written.value));
        }
    }
}

#[cfg(test)]
mod tests {
    use gorums_runtime::prost_types::Timestamp;

    use super::*;

    fn written(value: &str, seconds: i64) -> WriteRequest {
        WriteRequest {
            key: "k".to_owned(),
            value: value.to_owned(),
            time: Some(Timestamp { seconds, nanos: 0 }),
        }
    }

    #[test]
    fn each_write_is_reported_once_however_many_replicas_report_it() {
        let watch = Watch::default();
        let writes = [written("a", 1), written("b", 2), written("a", 3)];
        for write in &writes {
            assert!(watch.record(write));
            assert!(!watch.record(write));
        }
        assert!(writes.iter().all(|write| !watch.record(write)));
    }

    #[test]
    fn seen_reports_are_bounded() {
        let watch = Watch::default();
        for seconds in 0..1000 {
            assert!(watch.record(&written("a", seconds)));
        }
        assert_eq!(watch.state().seen.len(), MAX_SEEN_REPORTS);
    }
}
