//! The errors of quorum calls and multicasts.

use std::any::Any;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

use tonic::Status;

use super::replies::{Replies, Shortage};
use crate::client::node_state::{Listed, NodeError};
use crate::rpc::{CallOutcome, NodeId};
use crate::util::{Panicked, debug_is_text};

/// Why a quorum call was not decided.
#[derive(Clone)]
pub struct QuorumCallError(Box<ErrorDetails>);

#[derive(Clone, Debug)]
struct ErrorDetails {
    method: &'static str,
    cause: Undecided,
    replies: usize,
    replied: Vec<NodeId>,
    /// The [`Replies`], of whatever type the method has.
    held: Option<Arc<dyn Any + Send + Sync>>,
    /// Why these were no quorum, if that is known.
    shortage: Option<Shortage>,
    errors: Vec<NodeError>,
    unanswered: Vec<NodeId>,
    /// The number of nodes contacted. `None` if it is unknown because the call's task was lost.
    contacted: Option<usize>,
}

/// How a quorum call ended without a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum QuorumCallErrorKind {
    /// Every node has answered, failed or been skipped, and the quorum function has not decided.
    Incomplete,
    /// The call's deadline passed.
    DeadlineExceeded,
    /// The manager of the configuration was closed.
    Closed,
    /// A handler made the call, and the caller of the call that the handler serves gave up.
    Cancelled,
    /// The quorum function, or the function that makes each node's request, panicked; see
    /// [`panic_message`](QuorumCallError::panic_message).
    Panicked,
    /// The call was to be [thrifty](crate::Thrifty), and its method is not declared idempotent. It was not sent.
    NotIdempotent,
}

debug_is_text!(QuorumCallError);

/// Why a quorum call ends without a decision: its error's kind, and the panic if there was one.
#[derive(Clone, Debug)]
pub(crate) struct Undecided {
    pub(super) kind: QuorumCallErrorKind,
    panicked: Option<Panicked>,
}

/// For errors that mocks return, too. A panic has no message then.
impl From<QuorumCallErrorKind> for Undecided {
    fn from(kind: QuorumCallErrorKind) -> Self {
        let panicked = kind == QuorumCallErrorKind::Panicked;
        Self {
            kind,
            panicked: panicked.then(Panicked::without_message),
        }
    }
}

impl From<Panicked> for Undecided {
    fn from(panicked: Panicked) -> Self {
        Self {
            kind: QuorumCallErrorKind::Panicked,
            panicked: Some(panicked),
        }
    }
}

impl fmt::Display for Undecided {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.panicked {
            Some(panicked) => panicked.fmt(f),
            None => self.kind.fmt(f),
        }
    }
}

impl QuorumCallError {
    pub(crate) fn new(
        method: &'static str,
        cause: Undecided,
        replies: usize,
        errors: Vec<NodeError>,
    ) -> Self {
        Self(Box::new(ErrorDetails {
            method,
            cause,
            replies,
            replied: Vec::new(),
            held: None,
            shortage: None,
            errors,
            unanswered: Vec::new(),
            contacted: None,
        }))
    }

    /// Records the number of nodes that the call contacted.
    pub(crate) fn with_contacted(mut self, nodes: usize) -> Self {
        self.0.contacted = Some(nodes);
        self
    }

    /// Adds what the nodes answered: those that `replied`, with the `replies` that are left, and those that are
    /// `unanswered`.
    pub(crate) fn with_answers<T: Send + Sync + 'static>(
        mut self,
        replied: Vec<NodeId>,
        replies: Replies<T>,
        unanswered: Vec<NodeId>,
    ) -> Self {
        self.0.replied = replied;
        self.0.shortage = replies.shortage();
        self.0.held = Some(Arc::new(replies));
        self.0.unanswered = unanswered;
        self
    }

    /// How the call ended.
    pub fn kind(&self) -> QuorumCallErrorKind {
        self.0.cause.kind
    }

    /// The message of the panic that ended the call, if one did.
    pub fn panic_message(&self) -> Option<&str> {
        let panicked = self.0.cause.panicked.as_ref();
        panicked.map(|panicked| &*panicked.0)
    }

    /// How many replies the quorum function saw.
    pub fn replies(&self) -> usize {
        self.0.replies
    }

    /// The nodes that replied, in order of arrival.
    pub fn replied(&self) -> &[NodeId] {
        &self.0.replied
    }

    /// The replies themselves, if `T` is the type of the method's replies. Those that the quorum function has taken out are
    /// missing.
    ///
    /// ```no_run
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
    /// # use register::{ReadRequest, State};
    /// # use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
    /// # async fn example(register: RegisterConfiguration<impl RegisterQuorumSpec>) {
    /// if let Err(error) = register.read(ReadRequest {}).await {
    ///     for (node, state) in error.replies_of::<State>().into_iter().flat_map(|it| it.iter()) {
    ///         println!("node {node} has {state:?}");
    ///     }
    ///     println!("failed: {:?}; no answer from {:?}", error.errors(), error.unanswered());
    /// }
    /// # }
    /// ```
    pub fn replies_of<T: 'static>(&self) -> Option<&Replies<T>> {
        self.0.held.as_ref()?.downcast_ref()
    }

    /// The nodes that had neither replied nor failed when the call ended.
    pub fn unanswered(&self) -> &[NodeId] {
        &self.0.unanswered
    }

    /// The nodes on which the call failed, and why, in order of arrival. When the deadline passed, the nodes that
    /// had not answered are among them.
    pub fn errors(&self) -> &[NodeError] {
        &self.0.errors
    }

    /// Whether some node may have handled the request, or still does; see [`NodeError::may_be_handled`].
    pub fn may_be_handled(&self) -> bool {
        let ErrorDetails {
            replies,
            errors,
            unanswered,
            contacted,
            ..
        } = &*self.0;
        contacted.is_none_or(|contacted| contacted > errors.len())
            || *replies > 0
            || !unanswered.is_empty()
            || errors.iter().any(NodeError::may_be_handled)
    }
}

/// `register.Register/Read: incomplete call (replies: 1, errors: 1): node 1 (127.0.0.1:8080): Unavailable: ...;
/// no answer from node 2; node 3 replied, but 2 nodes have to`
impl fmt::Display for QuorumCallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ErrorDetails {
            method,
            cause,
            replies,
            replied,
            shortage,
            errors,
            unanswered,
            ..
        } = &*self.0;
        let failed = errors.len();
        write!(
            f,
            "{method}: {cause} (replies: {replies}, errors: {failed})"
        )?;
        let mut separator = ':';
        if !errors.is_empty() {
            write!(f, "{separator} {}", Listed(errors))?;
            separator = ';';
        }
        // At the deadline, each of them has an error that says more.
        if !unanswered.is_empty() && self.kind() != QuorumCallErrorKind::DeadlineExceeded {
            write!(f, "{separator} no answer from {}", Named(unanswered))?;
            separator = ';';
        }
        if replied.is_empty() || !self.kind().is_for_want_of_replies() {
            return Ok(());
        }
        write!(f, "{separator} {} replied, ", Named(replied))?;
        match shortage {
            Some(Shortage::Nodes(nodes)) => write!(f, "but {nodes} nodes have to"),
            Some(Shortage::Quorum(nodes)) => write!(f, "which is no quorum of the {nodes} nodes"),
            None => f.write_str("which did not decide the call"),
        }
    }
}

/// `node 1`, or `nodes 1, 2`.
struct Named<'a>(&'a [NodeId]);

impl fmt::Display for Named<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.len() == 1 { "node" } else { "nodes" })?;
        for (at, id) in self.0.iter().enumerate() {
            write!(f, "{} {id}", if at == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl QuorumCallErrorKind {
    /// Whether other replies would have decided the call.
    fn is_for_want_of_replies(self) -> bool {
        matches!(self, Self::Incomplete | Self::DeadlineExceeded)
    }
}

impl fmt::Display for QuorumCallErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incomplete => f.write_str("incomplete call"),
            Self::DeadlineExceeded => f.write_str("deadline exceeded"),
            Self::Closed => f.write_str("the manager is closed"),
            Self::Cancelled => f.write_str("the caller of the call that this one serves gave up"),
            Self::Panicked => f.write_str("a function of the caller panicked"),
            Self::NotIdempotent => f.write_str(
                "a thrifty call needs a method with `option idempotency_level = NO_SIDE_EFFECTS` or `IDEMPOTENT` in its proto",
            ),
        }
    }
}

/// How the call ended, for its span.
impl From<QuorumCallErrorKind> for CallOutcome {
    fn from(kind: QuorumCallErrorKind) -> Self {
        match kind {
            QuorumCallErrorKind::Incomplete => Self::Incomplete,
            QuorumCallErrorKind::DeadlineExceeded => Self::DeadlineExceeded,
            QuorumCallErrorKind::Closed => Self::Closed,
            QuorumCallErrorKind::Cancelled => Self::Cancelled,
            QuorumCallErrorKind::Panicked => Self::Panicked,
            QuorumCallErrorKind::NotIdempotent => Self::Failed,
        }
    }
}

/// The nodes on which the call failed.
impl AsRef<[NodeError]> for QuorumCallError {
    fn as_ref(&self) -> &[NodeError] {
        self.errors()
    }
}

impl Error for QuorumCallError {}

/// The status with which a server answers when it could not complete a quorum call of its own.
impl From<QuorumCallError> for Status {
    fn from(error: QuorumCallError) -> Self {
        let message = error.to_string();
        match error.kind() {
            QuorumCallErrorKind::Incomplete | QuorumCallErrorKind::Closed => {
                Status::unavailable(message)
            }
            QuorumCallErrorKind::DeadlineExceeded => Status::deadline_exceeded(message),
            QuorumCallErrorKind::Cancelled => Status::cancelled(message),
            QuorumCallErrorKind::Panicked | QuorumCallErrorKind::NotIdempotent => {
                Status::internal(message)
            }
        }
    }
}

/// Why a multicast did not reach all its nodes. It was sent to the others.
#[derive(Clone)]
pub struct MulticastError {
    method: &'static str,
    nodes: usize,
    failed: Vec<NodeError>,
    /// Set if nothing was sent, because a function of the caller panicked.
    panicked: Option<Panicked>,
}

debug_is_text!(MulticastError);

impl MulticastError {
    pub(crate) fn not_sent(method: &'static str, nodes: usize, failed: Vec<NodeError>) -> Self {
        Self {
            method,
            nodes,
            failed,
            panicked: None,
        }
    }

    pub(super) fn panicked(method: &'static str, panicked: Panicked) -> Self {
        Self {
            panicked: Some(panicked),
            ..Self::not_sent(method, 0, Vec::new())
        }
    }

    /// The message of the panic, if one kept the request from being sent to any node.
    pub fn panic_message(&self) -> Option<&str> {
        let panicked = self.panicked.as_ref();
        panicked.map(|panicked| &*panicked.0)
    }

    /// The nodes that the request could not be sent to, and why. Empty if the function that makes each node's request
    /// panicked: then nothing was sent.
    pub fn errors(&self) -> &[NodeError] {
        &self.failed
    }
}

/// `log.Log/Append: not sent to 1 of 3 nodes: node 2 (127.0.0.1:8081): Unavailable: connection refused`
impl fmt::Display for MulticastError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            method,
            nodes,
            failed,
            panicked,
        } = self;
        if let Some(panicked) = panicked {
            return write!(f, "{method}: {panicked}");
        }
        let failures = failed.len();
        write!(
            f,
            "{method}: not sent to {failures} of {nodes} nodes: {}",
            Listed(failed)
        )
    }
}

/// The nodes on which the call failed.
impl AsRef<[NodeError]> for MulticastError {
    fn as_ref(&self) -> &[NodeError] {
        self.errors()
    }
}

impl Error for MulticastError {}
