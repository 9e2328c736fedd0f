//! Makes busy connections yield, by charging their bytes to tokio's cooperative budget.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use http::Extensions;
use tokio::task::coop::poll_proceed;

/// The bytes that cost one unit of tokio's cooperative budget. A task has 128 units per poll.
const BYTES_PER_UNIT: usize = 2048;

/// The bytes per unit during a bulk transfer. Always using this value would cost 64 KiB calls an
/// eighth of their throughput, and a lower one barely helps concurrent calls.
const BULK_BYTES_PER_UNIT: usize = 512;

/// The units that reads may use in one poll of the task.
const MAX_READ_UNITS: usize = 64;

/// A connection's I/O budget: its task yields after 256 KiB, or 64 KiB during a bulk transfer.
/// Clones share the state.
///
/// tokio itself counts only reads and writes, regardless of their size.
#[derive(Clone, Debug, Default)]
pub(crate) struct IoBudget {
    /// The number of bulk transfers in progress.
    bulk_transfers: Arc<AtomicUsize>,
}

/// A guard that marks a bulk transfer as in progress.
#[derive(Debug)]
pub(crate) struct BulkTransfer(IoBudget);

impl IoBudget {
    pub(crate) fn start_bulk(&self) -> BulkTransfer {
        self.bulk_transfers.fetch_add(1, Ordering::Relaxed);
        BulkTransfer(self.clone())
    }

    /// Charges transferred bytes to the current task's budget.
    #[inline]
    pub(crate) fn charge(&self, cx: &mut Context<'_>, bytes: usize) {
        consume(cx, self.units(bytes));
    }

    #[inline]
    fn units(&self, bytes: usize) -> usize {
        match self.bulk_transfers.load(Ordering::Relaxed) {
            0 => bytes / BYTES_PER_UNIT,
            _ => bytes / BULK_BYTES_PER_UNIT,
        }
    }
}

/// Limits consecutive reads to half of the task's budget.
///
/// h2 0.4 reads until the socket returns `Pending`, and only then writes. If reads could exhaust
/// the budget, no reply would leave while requests keep arriving.
#[derive(Debug, Default)]
pub(crate) struct ReadShare {
    used_units: usize,
}

impl ReadShare {
    /// Yields once if the share is used up.
    #[inline]
    pub(crate) fn poll_proceed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.used_units < MAX_READ_UNITS {
            return Poll::Ready(());
        }

        self.reset();
        pin!(tokio::task::yield_now()).poll(cx)
    }

    /// Charges a read that [`poll_proceed`](Self::poll_proceed) has allowed.
    #[inline]
    pub(crate) fn charge(&mut self, budget: &IoBudget, cx: &mut Context<'_>, bytes: usize) {
        let units = budget.units(bytes).min(MAX_READ_UNITS - self.used_units);
        consume(cx, units);
        // tokio has charged one unit for the read itself.
        self.used_units += units + 1;
    }

    /// Restores the full share, once reading has paused.
    #[inline]
    pub(crate) fn reset(&mut self) {
        self.used_units = 0;
    }
}

/// Takes `units` from the current task's budget.
#[inline]
fn consume(cx: &mut Context<'_>, units: usize) {
    for _ in 0..units {
        match poll_proceed(cx) {
            Poll::Ready(budget) => budget.made_progress(),
            // The budget is exhausted, so the next I/O operation yields.
            Poll::Pending => return,
        }
    }
}

impl Drop for BulkTransfer {
    fn drop(&mut self) {
        self.0.bulk_transfers.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Marks a request as a bulk transfer until its `extensions` are dropped. Does nothing if its
/// connection has no I/O budget.
pub(crate) fn mark_bulk(extensions: &mut Extensions) {
    if let Some(budget) = extensions.get::<IoBudget>() {
        let transfer = Arc::new(budget.start_bulk());
        extensions.insert(transfer);
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::task::coop::has_budget_remaining;
    use tokio::task::yield_now;

    use super::*;

    /// Charges `bytes`, and returns whether the task has budget left.
    async fn has_budget_after(budget: &IoBudget, bytes: usize) -> bool {
        poll_fn(|cx| {
            budget.charge(cx, bytes);
            Poll::Ready(has_budget_remaining())
        })
        .await
    }

    #[tokio::test]
    async fn transferred_bytes_exhaust_task_budget() {
        let budget = IoBudget::default();
        assert!(has_budget_after(&budget, BYTES_PER_UNIT - 1).await);
        assert!(has_budget_after(&budget, 100 * BYTES_PER_UNIT).await);
        assert!(!has_budget_after(&budget, 100 * BYTES_PER_UNIT).await);

        yield_now().await;
        assert!(has_budget_after(&budget, BYTES_PER_UNIT).await);
    }

    #[tokio::test]
    async fn budget_shrinks_during_bulk_transfers() {
        let budget = IoBudget::default();
        let bytes = 100 * BYTES_PER_UNIT;
        let requests = [(); 2].map(|()| {
            let mut request = Extensions::new();
            request.insert(budget.clone());
            mark_bulk(&mut request);
            request
        });

        for request in requests {
            yield_now().await;
            assert!(!has_budget_after(&budget, bytes).await);
            drop(request);
        }

        yield_now().await;
        assert!(has_budget_after(&budget, bytes).await);
        mark_bulk(&mut Extensions::new());
    }
}
