//! The task that searches for the view while no call waits for it.

use std::sync::Arc;

use gorums_runtime::members::Task;

use super::route::Known;

/// Starts a task that searches whenever the view is in [doubt](Known::doubts). The doubts that arise
/// during a search cause one more.
pub(super) fn search_on_doubt<H: Send + Sync + 'static>(known: &Arc<Known<H>>) -> Task {
    let doubts = known.doubts.clone();
    // The program's last handle must be the one that drops the manager, because that drop waits for
    // stragglers.
    let client = Arc::downgrade(known);

    Task::spawn(&known.manager, async move {
        loop {
            doubts.raised().await;
            let Some(known) = client.upgrade() else {
                return;
            };
            // The next call reports a failure.
            let _ = known.search().await;
        }
    })
}
