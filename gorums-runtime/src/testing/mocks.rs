//! Errors and correctables for mocks to return.

use std::fmt;
use std::sync::Arc;

use tokio::sync::watch;
use tonic::Status;

use super::network::address;
use crate::client::call::{
    Correctable, Correction, MulticastError, Published, QuorumCallError, QuorumCallErrorKind,
};
use crate::client::decide::Replies;
use crate::client::node_state::NodeError;
use crate::rpc::{Method, NodeId};

/// Creates the error of a call that failed with `status` on a node, for a mock to return.
///
/// ```
/// use gorums_runtime::tonic::{Code, Status};
/// use gorums_runtime::{NodeId, testing};
///
/// let error = testing::node_error(NodeId::new(2), Status::unavailable("down"));
/// assert_eq!((error.node_id(), error.code()), (NodeId::new(2), Code::Unavailable));
/// ```
pub fn node_error(node: NodeId, status: Status) -> NodeError {
    NodeError::new(node, Arc::from(address(node).to_string()), status)
}

/// Creates a quorum call error for method `M` from a reply count and node errors.
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// use gorums_runtime::tonic::Status;
/// use gorums_runtime::errors::QuorumCallErrorKind;
/// use gorums_runtime::{NodeId, testing};
/// use register::register_gorums::methods::Read;
///
/// let down = testing::node_error(NodeId::new(2), Status::unavailable("down"));
/// let error = testing::quorum_call_error::<Read>(QuorumCallErrorKind::Incomplete, 1, [down]);
/// assert!(error.to_string().starts_with("register.Register/Read: incomplete call"));
/// ```
pub fn quorum_call_error<M: Method>(
    kind: QuorumCallErrorKind,
    replies: usize,
    errors: impl IntoIterator<Item = NodeError>,
) -> QuorumCallError {
    let errors = errors.into_iter().collect();
    QuorumCallError::new(M::DESCRIPTOR.full_name(), kind.into(), replies, errors).with_contacted(0)
}

/// Creates a quorum call error for method `M` from the replies, the node errors and the nodes that
/// did not answer.
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// use gorums_runtime::errors::QuorumCallErrorKind;
/// use gorums_runtime::{NodeId, testing};
/// use register::register_gorums::methods::Read;
///
/// let replies = testing::replies(3, [register::State::default()]);
/// let error = testing::undecided_call::<Read>(QuorumCallErrorKind::Closed, replies, [], [2]);
/// assert_eq!((error.replied(), error.unanswered()), (&[NodeId::new(1)][..], &[NodeId::new(2)][..]));
/// ```
pub fn undecided_call<M: Method>(
    kind: QuorumCallErrorKind,
    replies: Replies<M::Reply>,
    errors: impl IntoIterator<Item = NodeError>,
    unanswered: impl IntoIterator<Item = impl Into<NodeId>>,
) -> QuorumCallError {
    let mut replied = Vec::new();
    for node in replies.node_ids() {
        if !replied.contains(&node) {
            replied.push(node);
        }
    }

    let unanswered = unanswered.into_iter().map(Into::into).collect();
    let mut error = quorum_call_error::<M>(kind, 0, errors);
    error.set_replies(replies.len(), replies);
    error.with_nodes(replied, unanswered)
}

/// Creates a multicast error for method `M` from the number of target nodes and the errors of the
/// nodes that failed.
///
/// ```
/// # mod storage { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/storage.rs")); }
/// use gorums_runtime::tonic::Status;
/// use gorums_runtime::{NodeId, testing};
/// use storage::storage_gorums::methods::Spread;
///
/// let down = testing::node_error(NodeId::new(2), Status::unavailable("down"));
/// let error = testing::multicast_error::<Spread>(3, [down]);
/// assert!(error.to_string().starts_with("storage.Storage/Spread: not sent to 1 of 3 nodes"));
/// ```
pub fn multicast_error<M: Method>(
    nodes: usize,
    errors: impl IntoIterator<Item = NodeError>,
) -> MulticastError {
    let errors = errors.into_iter().collect();
    MulticastError::not_sent(M::DESCRIPTOR.full_name(), nodes, errors)
}

/// Creates a mock correctable and the handle that sets its levels.
///
/// ```
/// use gorums_runtime::{Correction, testing};
///
/// # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
/// let (levels, correctable) = testing::correctable();
/// levels.give(Correction::preliminary("weak", 1));
/// assert!(correctable.reached(1).await);
/// levels.give(Correction::last("strong", 2));
/// let (value, level) = correctable.done().await.unwrap();
/// assert_eq!((*value, level), ("strong", 2));
/// # });
/// ```
pub fn correctable<T>() -> (Levels<T>, Correctable<T>) {
    let progress = watch::Sender::new(Published::start());
    let correctable = Correctable::watching("testing.correctable", progress.subscribe());
    (Levels(progress), correctable)
}

/// The handle that controls a mock correctable, created by [`correctable`].
///
/// If it is dropped before the last level, the correctable ends with the error `Closed`.
pub struct Levels<T>(watch::Sender<Published<T>>);

impl<T> Levels<T> {
    /// Publishes a correction, as a quorum function would return it. Has no effect after the last
    /// one.
    pub fn give(&self, correction: Correction<T>) {
        self.0.send_modify(|progress| {
            if progress.end.is_none() {
                let Correction { value, level, last } = correction;
                let published = progress.publish(value, level, last);
                progress.end = last.then_some(Ok(published));
            }
        });
    }

    /// Fails the correctable, unless it has already ended.
    pub fn fail(&self, error: QuorumCallError) {
        self.0.send_modify(|progress| {
            progress.end.get_or_insert(Err(error));
        });
    }
}

impl<T> fmt::Debug for Levels<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Levels")
    }
}
