//! Bounds the number and lifetime of orphans: one-way handlers whose sender has disconnected.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::observe::telemetry;
use crate::util::{Mutex, WarningLimit};

/// Max orphans per IP address. Clients without an address share one such limit.
const MAX_ORPHANS_PER_ADDRESS: usize = 16_384;

/// Max orphans in total. They outlive their connections, so the connection limit does not bound
/// them.
const MAX_ORPHANS: usize = 4 * MAX_ORPHANS_PER_ADDRESS;

/// The orphans of a server. Clones share the counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Orphans {
    counts: Arc<Mutex<Counts>>,
    /// Cancelled when the server has ended, which cancels its orphans.
    pub(crate) closed: CancellationToken,
}

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_address: HashMap<Option<IpAddr>, usize>,
    refusals: WarningLimit,
}

/// A guard that counts a handler as an orphan.
#[derive(Debug)]
pub(crate) struct OrphanPermit {
    counts: Arc<Mutex<Counts>>,
    address: Option<IpAddr>,
    /// Dropping it ends the task that waits for the server's end.
    _watched: oneshot::Receiver<()>,
}

impl Orphans {
    /// Admits an orphan of the client at `address`. Calls `cancel` if the server ends before the
    /// permit is dropped.
    ///
    /// Returns `None` at a limit, or if the server has ended.
    pub(crate) fn admit(
        &self,
        address: Option<SocketAddr>,
        cancel: impl FnOnce() + Send + 'static,
    ) -> Option<OrphanPermit> {
        let runtime = Handle::try_current().ok()?;
        if self.closed.is_cancelled() {
            return None;
        }

        let address = address.map(|address| address.ip());
        if !self.try_add(address) {
            return None;
        }

        let (mut watcher, watched) = oneshot::channel();
        let closed = self.closed.clone();
        runtime.spawn(async move {
            tokio::select! {
                biased;
                () = watcher.closed() => {}
                () = closed.cancelled() => cancel(),
            }
        });

        Some(OrphanPermit {
            counts: Arc::clone(&self.counts),
            address,
            _watched: watched,
        })
    }

    /// Counts another orphan of `address` if the limits allow it. Returns whether they do.
    fn try_add(&self, address: Option<IpAddr>) -> bool {
        let mut counts = self.counts.lock();
        let of_address = counts.by_address.get(&address).copied().unwrap_or(0);
        if of_address < MAX_ORPHANS_PER_ADDRESS && counts.total < MAX_ORPHANS {
            counts.by_address.insert(address, of_address + 1);
            counts.total += 1;
            return true;
        }

        let refusals = counts.refusals.record();
        drop(counts);
        if let Some(count) = refusals {
            telemetry::orphan_limit_reached(address, count);
        }
        false
    }
}

impl Drop for OrphanPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.lock();
        counts.total -= 1;
        if let Entry::Occupied(mut entry) = counts.by_address.entry(self.address) {
            *entry.get_mut() -= 1;
            if *entry.get() == 0 {
                entry.remove();
            }
        }
    }
}
