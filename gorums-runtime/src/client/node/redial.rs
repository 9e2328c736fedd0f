//! Reconnects to a member that is evidently up, because it has connected to this process.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Node;
use crate::net::dial::Candidates;
use crate::rpc::Address;

const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);

/// Longer than the 30 s for which Kubernetes caches a DNS record.
const MAX_DNS_LAG: Duration = Duration::from_secs(40);

impl Node {
    /// Looks for the member in DNS if its `source` address is new. A connection to a vanished host
    /// would otherwise stay open until its keepalive fails.
    pub(crate) fn locate(&self, source: Option<SocketAddr>) {
        let addresses = source.zip(self.socket_address());
        let is_known = addresses.is_some_and(|(new, old)| new.ip().to_canonical() == old.ip());
        let has_name = matches!(self.info().address().address, Address::Name { .. });
        if is_known || !has_name {
            return;
        }

        // The new time extends a search that is already running.
        let was_searching = self.inner.seen_at.lock().replace(Instant::now()).is_some();
        if !was_searching {
            self.tasks().spawn(self.without_guard().follow_name());
        }
    }

    /// Resolves the node's name repeatedly, because DNS can lag behind the member.
    async fn follow_name(self) {
        while self.continue_search() {
            if self.lane().channels.abort_stale(Candidates::Doubtful).await {
                self.skip_backoff();
            }
            sleep(LOOKUP_INTERVAL).await;
        }
    }

    /// Ends the search in DNS if it has lasted long enough. Returns whether it goes on.
    fn continue_search(&self) -> bool {
        let mut seen_at = self.inner.seen_at.lock();
        if seen_at.is_some_and(|time| time.elapsed() >= MAX_DNS_LAG) {
            *seen_at = None;
        }
        seen_at.is_some()
    }

    pub(crate) fn skip_backoff(&self) {
        for lane in self.lanes() {
            lane.stream.retry_now();
        }
    }

    /// Ends the node streams, so that the next ones carry the manager's current headers.
    pub(crate) fn reopen_streams(&self) {
        for lane in self.lanes() {
            lane.stream.reset();
        }
    }
}
