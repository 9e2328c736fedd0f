//! The error of a call at one node, and the stream of such errors.

use std::collections::HashSet;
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
use crate::util::{Tasks, cut, debug_fields, debug_is_text};

/// Why a call failed on one node.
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

    /// Its size in bytes, without its status's source.
    pub(crate) fn size(&self) -> usize {
        status::size(&self.status)
    }

    /// Reduces it to its code and a part of the message.
    pub(crate) fn shorten(&mut self) {
        let message = cut(self.status.message().to_string(), LISTED);
        self.status = Status::new(self.status.code(), message);
    }

    /// The node on which the call failed.
    pub fn node_id(&self) -> NodeId {
        self.node
    }

    /// The node's address as it was given to the manager, or `unknown`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The status that the node answered with, or the reason why it did not: `Unavailable` if it could not be reached
    /// or its connection broke, `DeadlineExceeded` if the call's deadline passed, `NotFound` if the configuration does
    /// not have it.
    ///
    /// A node's message of more than 4 KiB is cut in the middle. Details or metadata of more than 16 KiB are dropped.
    /// The message says so in square brackets.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Whether the node may have handled the request, or still does. `false` if it certainly has not: the request never left
    /// this process, or HTTP/2 reported that the node did not process it. Then even a request that must
    /// not be handled twice can be sent again.
    ///
    /// An error that the node itself answered with counts as handled.
    pub fn may_be_handled(&self) -> bool {
        self.may_be_handled
    }

    /// Why there is no connection to the node, if that is because of TLS. `None` for all other errors, and in
    /// [lists](crate::errors::QuorumCallError) of errors that were shortened.
    pub fn tls(&self) -> Option<&TlsError> {
        status::find_cause(&self.status)
    }

    /// The code of [`status`](Self::status).
    pub fn code(&self) -> Code {
        self.status.code()
    }

    /// The status alone, for code that passes it on.
    pub fn into_status(self) -> Status {
        self.status
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, address, status) = (self.node, &self.address, &self.status);
        write!(f, "node {node} ({address}): {:?}", status.code())?;
        if !status.message().is_empty() {
            write!(f, ": {}", status.message())?;
        }
        Ok(())
    }
}

impl Error for NodeError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.status)
    }
}

/// The status of a handler whose nested call failed: the same code, with a text that names the node.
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

/// The most bytes of an error in a list, or of a shortened message.
const LISTED: usize = 512;

/// Node errors on one line.
pub(crate) struct Listed<'a>(pub(crate) &'a [NodeError]);

impl fmt::Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, error) in self.0.iter().enumerate() {
            if at > 0 {
                f.write_str("; ")?;
            }
            f.write_str(&cut(error.to_string(), LISTED))?;
        }
        Ok(())
    }
}

/// The errors of nodes from now on: a stream that ends when the manager closes.
/// [`Manager::node_errors`](crate::Manager::node_errors) and
/// [`Configuration::node_errors`](crate::Configuration::node_errors) create it.
///
/// Each call that fails on a node adds an error here, besides the one that its caller gets. Some callers get none:
/// those of one-way calls that could not be sent or were dropped for lack of room, and of decided calls that later fail
/// on a node. Calls that their callers withdraw add no error.
///
/// The stream is for monitoring, not for accounting: at most [`CAPACITY`](Self::CAPACITY) errors wait for a listener,
/// and beyond that the oldest is lost. [`missed`](Self::missed) counts those. The waiting errors are bounded in
/// [bytes](Self::CAPACITY_BYTES), too.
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
/// The stream may be polled, left and polled again.
#[must_use = "errors are missed unless the stream is polled"]
pub struct NodeErrors {
    errors: BroadcastStream<Arc<Report>>,
    /// The nodes to report on; `None` means all.
    nodes: Option<HashSet<NodeId>>,
    missed: u64,
    closing: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl NodeErrors {
    /// The most errors that wait for a listener.
    pub const CAPACITY: usize = 1024;

    /// The most bytes of complete errors that wait for listeners. Beyond that, a new error is reduced to its code and
    /// the beginning and end of its message.
    pub const CAPACITY_BYTES: usize = 4 * 1024 * 1024;

    /// How many errors, of any node, were lost because the stream was not polled in time.
    pub fn missed(&self) -> u64 {
        self.missed
    }

    /// The errors of these nodes only.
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

/// Where the nodes of one manager report their errors.
#[derive(Clone)]
pub(crate) struct Reports {
    ring: broadcast::Sender<Arc<Report>>,
    /// The total size of the errors in the ring, in bytes.
    waiting: Arc<AtomicUsize>,
}

/// An error in the ring.
struct Report {
    error: NodeError,
    /// How many bytes it occupies of those that wait.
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
        }
    }

    /// Reports the error that `make` creates to all listeners, if there are any.
    pub(crate) fn report(&self, make: impl FnOnce() -> NodeError) {
        if self.ring.receiver_count() > 0 {
            // Fails only if the last listener has just left.
            let _ = self.ring.send(self.take_in(make()));
        }
    }

    fn take_in(&self, mut error: NodeError) -> Arc<Report> {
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
    fn what_waits_for_a_listener_is_bounded_in_bytes() {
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
        // There is room again.
        let details = Bytes::from(vec![7; DETAILS]);
        let status = Status::with_details(Code::Internal, "", details);
        reports.report(|| NodeError::new(NodeId::new(1), "10.0.0.1:4000".into(), status));
        let full = next().expect("an error");
        assert_eq!(full.status().details().len(), DETAILS);
    }
}
