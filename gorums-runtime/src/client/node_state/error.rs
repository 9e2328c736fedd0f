//! The error of a call at one node, and the stream of such errors.

use std::collections::{HashMap, HashSet};
use std::error::Error;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures::{FutureExt, Stream, StreamExt};
use tokio::sync::broadcast;
use tokio_stream::wrappers::BroadcastStream;
use tokio_stream::wrappers::errors::BroadcastStreamRecvError;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Code, Status};

use crate::net::tls::TlsError;
use crate::rpc::{CallOutcome, NodeId, status};
use crate::util::{Tasks, debug_fields, debug_is_text, escape, truncate};

/// The error of a call at one node.
///
/// Its text escapes line breaks and other control characters, so it is safe to log.
/// [`status`](Self::status) has the node's original message.
#[derive(Clone)]
pub struct NodeError {
    node: NodeId,
    address: Arc<str>,
    status: Status,
    may_be_handled: bool,
}

debug_is_text!(NodeError);

impl NodeError {
    pub(crate) fn new(node: NodeId, address: Arc<str>, status: Status) -> Self {
        Self {
            node,
            address,
            may_be_handled: status::may_be_handled(&status),
            status,
        }
    }

    /// Returns the size in bytes, excluding the status's source.
    pub(crate) fn size(&self) -> usize {
        status::size(&self.status)
    }

    /// Keeps only the code and a truncated message.
    pub(crate) fn shorten(&mut self) {
        let message = truncate(self.status.message().to_string(), MAX_LISTED_BYTES);
        self.status = Status::new(self.status.code(), message);
    }

    /// Returns the id of the node.
    pub fn node_id(&self) -> NodeId {
        self.node
    }

    /// Returns the node's address as it was given to the manager, or `unknown`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the node's error status, or the reason why it did not answer: `Unavailable` if it
    /// was unreachable or its connection broke, `DeadlineExceeded` if the call timed out, or
    /// `NotFound` if it is not in the configuration.
    ///
    /// A message longer than 4 KiB is truncated in the middle, and details or metadata larger than
    /// 16 KiB are dropped. A note in square brackets marks either change.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Returns `true` if the node may have handled the request, or may still handle it.
    ///
    /// `false` means that the request never left this process, or that HTTP/2 reported it as
    /// unprocessed. It is then safe to retry even a non-idempotent request.
    ///
    /// An error returned by the node itself counts as handled.
    pub fn may_be_handled(&self) -> bool {
        self.may_be_handled
    }

    /// Returns the TLS error that prevented the connection, if any. Errors that were shortened to
    /// fit a [`QuorumCallError`](crate::errors::QuorumCallError) return `None`.
    pub fn tls(&self) -> Option<&TlsError> {
        status::find_cause(&self.status)
    }

    /// Returns the code of [`status`](Self::status).
    pub fn code(&self) -> Code {
        self.status.code()
    }

    /// Consumes the error and returns its status.
    pub fn into_status(self) -> Status {
        self.status
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, address) = (self.node, escape(&self.address));
        write!(f, "node {node} ({address}): {}", Cause(&self.status))
    }
}

/// Formats a status as `Unavailable: connection refused`.
pub(crate) struct Cause<'a>(pub(crate) &'a Status);

impl fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.code())?;
        if !self.0.message().is_empty() {
            write!(f, ": {}", escape(self.0.message()))?;
        }
        Ok(())
    }
}

impl Error for NodeError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.status)
    }
}

/// Lets a handler propagate the error of a nested call. The code is kept, and the message names the
/// node.
impl From<NodeError> for Status {
    fn from(error: NodeError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

/// The outcome of a call to one node that failed with this error.
impl From<&NodeError> for CallOutcome {
    fn from(error: &NodeError) -> Self {
        match error.code() {
            Code::DeadlineExceeded => Self::DeadlineExceeded,
            _ => Self::Failed,
        }
    }
}

/// The maximum length of a listed or shortened error message.
const MAX_LISTED_BYTES: usize = 512;

/// The maximum number of addresses listed for one cause. Further nodes appear only by id.
const MAX_LISTED_ADDRESSES: usize = 3;

/// Formats node errors on one line, grouped by cause: `nodes 1 (a:80), 3 (c:80): Unavailable:
/// connection refused; node 2 (b:80): Aborted`.
pub(crate) struct Listed<'a>(pub(crate) &'a [NodeError]);

impl Listed<'_> {
    /// Groups the errors by code and message, in order of first occurrence.
    fn groups(&self) -> Vec<Vec<&NodeError>> {
        let (mut groups, mut positions) = (Vec::new(), HashMap::new());
        for error in self.0 {
            let cause = (error.code(), error.status.message());
            let position = *positions.entry(cause).or_insert_with(|| {
                groups.push(Vec::new());
                groups.len() - 1
            });
            groups[position].push(error);
        }
        groups
    }
}

impl fmt::Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, group) in self.groups().iter().enumerate() {
            if at > 0 {
                f.write_str("; ")?;
            }
            if let [error] = group[..] {
                f.write_str(&truncate(error.to_string(), MAX_LISTED_BYTES))?;
                continue;
            }
            for (at, error) in group.iter().enumerate() {
                let prefix = if at == 0 { "nodes" } else { "," };
                write!(f, "{prefix} {}", error.node)?;
                if at < MAX_LISTED_ADDRESSES {
                    write!(f, " ({})", escape(&error.address))?;
                }
            }
            let cause = Cause(&group[0].status).to_string();
            write!(f, ": {}", truncate(cause, MAX_LISTED_BYTES))?;
        }
        Ok(())
    }
}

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
        let nodes = self.nodes.as_ref();
        nodes.is_none_or(|nodes| nodes.contains(&error.node_id()))
    }
}

impl Stream for NodeErrors {
    type Item = NodeError;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        while let Poll::Ready(next) = self.errors.poll_next_unpin(cx) {
            match next {
                Some(Ok(report)) if self.concerns(&report.error) => {
                    return Poll::Ready(Some(report.error.clone()));
                }
                Some(Ok(_)) => {}
                Some(Err(BroadcastStreamRecvError::Lagged(missed))) => self.missed += missed,
                None => return Poll::Ready(None),
            }
        }
        ready!(self.closing.poll_unpin(cx));
        Poll::Ready(None)
    }
}

debug_fields!(NodeErrors, |it| {
    nodes: it.nodes,
    missed: it.missed,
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

debug_fields!(Reports, |it| {
    waiting: it.waiting,
});

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::task::unconstrained;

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
