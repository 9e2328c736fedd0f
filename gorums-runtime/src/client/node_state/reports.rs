//! The stream of a manager's node errors.

use std::collections::HashSet;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures::{FutureExt, Stream, StreamExt};
use tokio::sync::broadcast;
use tokio::task::unconstrained;
use tokio_stream::wrappers::BroadcastStream;
use tokio_stream::wrappers::errors::BroadcastStreamRecvError;
use tokio_util::sync::WaitForCancellationFutureOwned;

use super::error::NodeError;
use crate::rpc::NodeId;
use crate::util::{Tasks, debug_fields};

/// A stream of node errors that ends when the manager closes. Created by
/// [`Manager::node_errors`](crate::Manager::node_errors) and
/// [`Configuration::node_errors`](crate::Configuration::node_errors).
///
/// Every failure of a call at a node appears here. That includes failures that no caller sees:
/// one-way messages that could not be sent or were dropped, and stragglers that fail after their
/// call was decided. Cancelled calls do not appear.
///
/// Use the stream for monitoring, not for accounting. It buffers up to [`CAPACITY`](Self::CAPACITY)
/// errors and then drops the oldest, which [`missed`](Self::missed) counts. The buffer is also
/// limited in [bytes](Self::CAPACITY_BYTES).
///
/// ```no_run
/// # async fn example(manager: gorums_runtime::Manager) {
/// use futures::StreamExt;
///
/// let mut errors = manager.node_errors();
/// while let Some(error) = errors.next().await {
///     eprintln!("{error} ({} missed so far)", errors.missed());
/// }
/// # }
/// ```
///
/// # Cancel safety
///
/// Waiting for the next error is cancel safe.
#[must_use = "errors are missed unless the stream is polled"]
pub struct NodeErrors {
    errors: BroadcastStream<Arc<Report>>,
    /// The nodes to report on; `None` means all.
    nodes: Option<HashSet<NodeId>>,
    missed: u64,
    closing: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl NodeErrors {
    /// The maximum number of buffered errors.
    pub const CAPACITY: usize = 1024;

    /// The maximum total size of buffered errors. Beyond it, new errors keep only their code and a
    /// truncated message.
    pub const CAPACITY_BYTES: usize = 4 * 1024 * 1024;

    /// Returns how many errors, from any node, were dropped because the buffer was full.
    pub fn missed(&self) -> u64 {
        self.missed
    }

    /// Restricts the stream to `nodes`.
    pub(crate) fn of(self, nodes: impl Iterator<Item = NodeId>) -> Self {
        Self {
            nodes: Some(nodes.collect()),
            ..self
        }
    }

    fn concerns(&self, error: &NodeError) -> bool {
        self.nodes
            .as_ref()
            .is_none_or(|nodes| nodes.contains(&error.node_id()))
    }
}

impl Stream for NodeErrors {
    type Item = NodeError;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // Checked first, so that the errors from before the close are in the buffer.
        let is_closed = self.closing.poll_unpin(cx).is_ready();
        loop {
            let next = if is_closed {
                // A spent cooperative budget must not look like an empty buffer.
                unconstrained(self.errors.next()).now_or_never().flatten()
            } else {
                ready!(self.errors.poll_next_unpin(cx))
            };

            match next {
                Some(Ok(report)) if self.concerns(&report.error) => {
                    return Poll::Ready(Some(report.error.clone()));
                }
                Some(Ok(_)) => {}
                Some(Err(BroadcastStreamRecvError::Lagged(missed))) => self.missed += missed,
                None => return Poll::Ready(None),
            }
        }
    }
}

debug_fields!(NodeErrors, |errors| {
    nodes: errors.nodes,
    missed: errors.missed,
});

/// The sending side of a manager's [`NodeErrors`] streams.
#[derive(Clone)]
pub(crate) struct Reports {
    ring: broadcast::Sender<Arc<Report>>,
    /// The total size of the errors in the ring, in bytes.
    waiting: Arc<AtomicUsize>,
    /// The one-way messages that all nodes have lost, including nodes that were removed since.
    pub(crate) lost_messages: Arc<AtomicUsize>,
}

/// An error in the ring.
struct Report {
    error: NodeError,
    /// The size that this error adds to `waiting`.
    bytes: usize,
    waiting: Arc<AtomicUsize>,
}

impl Drop for Report {
    fn drop(&mut self) {
        self.waiting.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl Reports {
    pub(crate) fn new() -> Self {
        Self {
            ring: broadcast::Sender::new(NodeErrors::CAPACITY),
            waiting: Arc::default(),
            lost_messages: Arc::default(),
        }
    }

    /// Reports the error that `make` creates to all listeners, if there are any.
    pub(crate) fn report(&self, make: impl FnOnce() -> NodeError) {
        if self.ring.receiver_count() > 0 {
            // Fails only if the last listener has just left.
            let _ = self.ring.send(self.account(make()));
        }
    }

    fn account(&self, mut error: NodeError) -> Arc<Report> {
        let mut bytes = error.size();
        // Concurrent reports may exceed the bound by one error each.
        if self.waiting.load(Ordering::Relaxed) + bytes > NodeErrors::CAPACITY_BYTES {
            error.shorten();
            bytes = error.size();
        }

        self.waiting.fetch_add(bytes, Ordering::Relaxed);
        Arc::new(Report {
            error,
            bytes,
            waiting: Arc::clone(&self.waiting),
        })
    }

    /// Returns the errors that are reported from now on, until `tasks` end.
    pub(crate) fn listen(&self, tasks: &Tasks) -> NodeErrors {
        NodeErrors {
            errors: BroadcastStream::new(self.ring.subscribe()),
            nodes: None,
            missed: 0,
            closing: Box::pin(tasks.closed().clone().cancelled_owned()),
        }
    }
}

debug_fields!(Reports, |reports| {
    waiting: reports.waiting,
});

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::task::unconstrained;
    use tonic::{Code, Status};

    use super::*;

    #[test]
    fn buffered_errors_are_bounded_in_bytes() {
        let reports = Reports::new();
        let tasks_end = tokio_util::sync::CancellationToken::new();
        let mut listener = NodeErrors {
            errors: BroadcastStream::new(reports.ring.subscribe()),
            nodes: None,
            missed: 0,
            closing: Box::pin(tasks_end.cancelled_owned()),
        };

        const DETAILS: usize = 16 * 1024;
        for round in 0..3 {
            for _ in 0..NodeErrors::CAPACITY {
                let details = Bytes::from(vec![7; DETAILS]);
                let status = Status::with_details(Code::Internal, "x".repeat(4000), details);
                reports.report(|| NodeError::new(NodeId::new(1), "10.0.0.1:4000".into(), status));
            }
            let waiting = reports.waiting.load(Ordering::Relaxed);
            let shortened = NodeErrors::CAPACITY * 512;
            assert!(
                waiting <= NodeErrors::CAPACITY_BYTES + shortened,
                "{round}: {waiting}"
            );
        }

        let mut next = || unconstrained(listener.next()).now_or_never().flatten();
        let read: Vec<_> = std::iter::from_fn(&mut next).collect();
        assert_eq!(read.len(), NodeErrors::CAPACITY);
        assert!(read.iter().all(|error| error.code() == Code::Internal));
        assert!(reports.waiting.load(Ordering::Relaxed) < NodeErrors::CAPACITY_BYTES);

        // The buffer has capacity again.
        let details = Bytes::from(vec![7; DETAILS]);
        let status = Status::with_details(Code::Internal, "", details);
        reports.report(|| NodeError::new(NodeId::new(1), "10.0.0.1:4000".into(), status));
        let full = next().expect("an error");
        assert_eq!(full.status().details().len(), DETAILS);
    }
}
