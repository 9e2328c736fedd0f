//! A released helper for other transports. Only the alpha versions of openraft 0.10 needed it.

use std::collections::VecDeque;
use std::iter;

use futures::{Stream, StreamExt, stream};
use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{RaftMetrics, raft};
use tokio::sync::watch;

use crate::Types;

type Append = raft::AppendEntriesRequest<Types>;
type MetricsReceiver = WatchReceiverOf<Types, RaftMetrics<Types>>;

/// A queue that tells, for each unanswered message of an append stream, whether it has entries.
#[derive(Clone, Debug, Default)]
pub struct Unanswered(watch::Sender<VecDeque<bool>>);

impl Unanswered {
    /// Records that `messages` messages were sent.
    pub fn add(&self, messages: usize, has_entries: bool) {
        let added = iter::repeat_n(has_entries, messages);
        self.0.send_modify(|queue| queue.extend(added));
    }

    /// Removes the oldest message. Returns false if its result must be left to the next reply,
    /// which implies it.
    pub fn may_report(&self, result: &raft::StreamAppendResult<Types>) -> bool {
        self.0.send_modify(|queue| _ = queue.pop_front());
        result.is_err() || self.0.borrow().front() != Some(&false)
    }

    /// Takes a request behind unanswered ones only if the log has new entries, so that few results
    /// have to wait.
    pub fn pace<S: Stream<Item = Append> + Unpin>(
        &self,
        requests: S,
        metrics: Option<MetricsReceiver>,
    ) -> impl Stream<Item = Append> + use<S> {
        let state = (requests, self.0.subscribe(), metrics, None);
        stream::unfold(
            state,
            async |(mut requests, mut queue, mut metrics, sent)| {
                while let Some(log) = &mut metrics
                    && log.borrow_watched().last_log_index <= sent
                    && !queue.borrow_and_update().is_empty()
                {
                    tokio::select! {
                        changed = log.changed() => changed.ok()?,
                        changed = queue.changed() => changed.ok()?,
                    }
                }
                let request = requests.next().await?;
                let sent = request.last_log_id().map(|log_id| log_id.index());
                Some((request, (requests, queue, metrics, sent)))
            },
        )
    }
}
