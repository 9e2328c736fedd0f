//! The errors of quorum calls and multicasts.

use std::any::Any;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

use gorums_quorum::{NodeSet, QuorumSystem};
use tonic::Status;

use crate::client::decide::{Replies, Shortage};
use crate::client::fan_out::{CallKind, Rejection};
use crate::client::node_state::{Listed, NodeError};
use crate::rpc::{CallOutcome, NodeId};
use crate::util::{Panicked, comma_separated, debug_is_text};

/// The error of a quorum call that ended without a decision.
#[derive(Clone)]
pub struct QuorumCallError(Box<ErrorDetails>);

#[derive(Clone, Debug)]
struct ErrorDetails {
    method: &'static str,
    cause: Undecided,
    replies: usize,
    replied: Vec<NodeId>,
    /// The type-erased [`Replies`].
    held: Option<Arc<dyn Any + Send + Sync>>,
    /// The quorum requirement that the replies did not meet, if known.
    shortage: Option<Shortage>,
    /// The sizes of the call's configuration and of its base, if known.
    sizes: Option<(usize, usize)>,
    errors: Vec<NodeError>,
    unanswered: Vec<NodeId>,
    /// The number of nodes contacted. `None` if it is unknown because the call's task was lost.
    contacted: Option<usize>,
    /// The number of nodes that the per-node function skipped.
    skipped: usize,
    /// Whether no request could be encoded. The call may end before it has each node's error.
    is_unsendable: bool,
    /// Whether the quorum function has given up.
    has_given_up: bool,
}

/// The reason that a quorum call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum QuorumCallErrorKind {
    /// The replies did not decide the call, and the remaining nodes cannot change that, or the
    /// quorum function [gave up](crate::Progress::give_up).
    Incomplete,
    /// The call's deadline passed, or its [default limit](crate::CallOptions::with_timeout).
    DeadlineExceeded,
    /// The manager of the configuration was closed.
    Closed,
    /// The call was made by a handler whose own call was cancelled.
    Cancelled,
    /// The quorum function, the per-node function, or the function of `matching` or `grace`
    /// panicked. See [`panic_message`](QuorumCallError::panic_message).
    Panicked,
    /// The call was not sent, because it is [thrifty](crate::Thrifty) and its method is not
    /// declared idempotent.
    NotIdempotent,
    /// The call was not sent, because [admission control](crate::ManagerBuilder::admission_control)
    /// shed it. The error of each node has the code `ResourceExhausted`.
    Overloaded,
}

debug_is_text!(QuorumCallError);

/// The cause of a failed quorum call: the error kind and, if applicable, the panic.
#[derive(Clone, Debug)]
pub(crate) struct Undecided {
    pub(super) kind: QuorumCallErrorKind,
    panicked: Option<Panicked>,
}

/// Mocks may pass `Panicked`, which yields a panic without a message.
impl From<QuorumCallErrorKind> for Undecided {
    fn from(kind: QuorumCallErrorKind) -> Self {
        let is_panic = kind == QuorumCallErrorKind::Panicked;
        Self {
            kind,
            panicked: is_panic.then(Panicked::without_message),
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
            sizes: None,
            errors,
            unanswered: Vec::new(),
            contacted: None,
            skipped: 0,
            is_unsendable: false,
            has_given_up: false,
        }))
    }

    /// Creates the error of a call that was not sent.
    #[cold]
    pub(super) fn rejected(
        method: &'static str,
        rejection: &Rejection,
        call: CallKind<'_>,
    ) -> Self {
        let (kind, errors) = match rejection {
            Rejection::Interceptor(_) => (QuorumCallErrorKind::Incomplete, rejection.errors(call)),
            Rejection::Overloaded => (QuorumCallErrorKind::Overloaded, rejection.errors(call)),
            Rejection::Closed => (QuorumCallErrorKind::Closed, Vec::new()),
            Rejection::DeadlineExceeded => (QuorumCallErrorKind::DeadlineExceeded, Vec::new()),
            Rejection::ParentCancelled => (QuorumCallErrorKind::Cancelled, Vec::new()),
            Rejection::NotIdempotent => (QuorumCallErrorKind::NotIdempotent, Vec::new()),
        };
        Self::new(method, kind.into(), 0, errors).with_contacted(0)
    }

    /// Records the number of nodes that the call contacted.
    pub(crate) fn with_contacted(mut self, nodes: usize) -> Self {
        self.0.contacted = Some(nodes);
        self
    }

    /// Records the number of nodes that the per-node function skipped.
    pub(super) fn with_skipped(mut self, nodes: usize) -> Self {
        self.0.skipped = nodes;
        self
    }

    /// Records whether the encoding of every request failed.
    pub(crate) fn with_unsendable(mut self, is_unsendable: bool) -> Self {
        self.0.is_unsendable = is_unsendable;
        self
    }

    /// Records whether the quorum function has given up.
    pub(super) fn with_given_up(mut self, has_given_up: bool) -> Self {
        self.0.has_given_up = has_given_up;
        self
    }

    /// Records the nodes that have replied, and those that have neither replied nor failed.
    pub(crate) fn with_nodes(mut self, replied: Vec<NodeId>, unanswered: Vec<NodeId>) -> Self {
        self.0.replied = replied;
        self.0.unanswered = unanswered;
        self
    }

    /// Records the number of replies that have `arrived`, and keeps those that were not taken.
    pub(crate) fn set_replies<T: Send + Sync + 'static>(
        &mut self,
        arrived: usize,
        held: Replies<T>,
    ) {
        self.0.replies = arrived;
        self.0.shortage = held.shortage();
        self.0.sizes = Some((held.voters().nodes().len(), held.voters().base_size()));
        self.0.held = Some(Arc::new(held));
    }

    /// Returns the reason that the call failed.
    pub fn kind(&self) -> QuorumCallErrorKind {
        self.0.cause.kind
    }

    /// Returns the panic message if a panic ended the call. The error's text omits the message,
    /// because a handler may pass that text on to its caller.
    pub fn panic_message(&self) -> Option<&str> {
        let Panicked(message) = self.0.cause.panicked.as_ref()?;
        Some(message)
    }

    /// Returns the number of replies that the quorum function saw.
    pub fn replies(&self) -> usize {
        self.0.replies
    }

    /// Returns the nodes that replied, in arrival order. With `whole_streams`, these are the nodes
    /// whose streams were whole.
    pub fn replied(&self) -> &[NodeId] {
        &self.0.replied
    }

    /// Returns the replies that the quorum function did not take, if `T` is the method's reply
    /// type.
    ///
    /// ```no_run
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
    /// # use register::{ReadRequest, State};
    /// # use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
    /// # async fn example(register: RegisterConfiguration<impl RegisterQuorumSpec>) {
    /// if let Err(error) = register.read(ReadRequest {}).await {
    ///     for (node, state) in error.replies_of::<State>().into_iter().flatten() {
    ///         println!("node {node} has {state:?}");
    ///     }
    ///     println!("failed: {:?}; no answer from {:?}", error.errors(), error.unanswered());
    /// }
    /// # }
    /// ```
    pub fn replies_of<T: 'static>(&self) -> Option<&Replies<T>> {
        self.0.held.as_ref()?.downcast_ref()
    }

    /// Returns the nodes that had neither replied nor failed when the call ended.
    pub fn unanswered(&self) -> &[NodeId] {
        &self.0.unanswered
    }

    /// Returns the errors of individual nodes, in arrival order. If the deadline passed, this
    /// includes the nodes that had not answered.
    pub fn errors(&self) -> &[NodeError] {
        &self.0.errors
    }

    /// Returns the cause on which the errors of a quorum of `system` agree. `cause` extracts it
    /// from a node's error.
    ///
    /// If some nodes may lie, use a system whose quorums contain an honest node, such as
    /// [`one_correct`](crate::quorum::Quorums::one_correct). If several causes have a quorum, this
    /// returns the one with the most nodes, and among those the earliest.
    ///
    /// A call fails as soon as it cannot succeed, which may be before enough errors have arrived.
    /// To wait for more, give a built-in ending a [grace period](crate::QuorumCall::grace), and let
    /// a quorum function [wait](crate::Progress::done_waiting) before it gives up. If an error such as
    /// `NotFound` is an answer in your protocol, turn it into a reply with
    /// [`each`](crate::guide::call_types#each-several-steps-per-node) instead.
    ///
    /// ```
    /// use gorums_runtime::errors::{NodeError, QuorumCallError};
    /// use gorums_runtime::quorum::Quorums;
    /// use gorums_runtime::{NodeId, tonic::Code};
    ///
    /// fn is_refused(error: &QuorumCallError, one_correct: &Quorums<NodeId>) -> bool {
    ///     error.agreed_cause(one_correct, NodeError::code) == Some(Code::InvalidArgument)
    /// }
    /// ```
    pub fn agreed_cause<K: Eq>(
        &self,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
        mut cause: impl FnMut(&NodeError) -> K,
    ) -> Option<K> {
        let mut groups: Vec<(K, NodeSet)> = Vec::new();
        for error in self.errors() {
            let Some(position) = system.universe().position(&error.node_id()) else {
                continue;
            };
            let key = cause(error);
            match groups.iter_mut().find(|(other, _)| *other == key) {
                Some((_, nodes)) => {
                    nodes.insert(position);
                }
                None => groups.push((key, NodeSet::from_iter([position]))),
            }
        }

        groups.retain(|(_, nodes)| system.is_quorum(nodes));
        // `max_by_key` returns the last of several maxima, so search backwards for the earliest.
        let largest = groups
            .into_iter()
            .rev()
            .max_by_key(|(_, nodes)| nodes.len());
        largest.map(|(cause, _)| cause)
    }

    /// Returns whether any node may have handled the request, or may still do so. See
    /// [`NodeError::may_be_handled`].
    pub fn may_be_handled(&self) -> bool {
        let ErrorDetails {
            replies,
            errors,
            unanswered,
            contacted,
            is_unsendable,
            ..
        } = &*self.0;
        if *is_unsendable {
            return false;
        }

        contacted.is_none_or(|contacted| contacted > errors.len())
            || *replies > 0
            || !unanswered.is_empty()
            || errors.iter().any(NodeError::may_be_handled)
    }
}

/// Formats the error like `register.Register/Read: incomplete call (replies: 1, errors: 1): node 1
/// (127.0.0.1:8080): Unavailable: ...; no answer from node 2; got 1 of 2 required replies (from
/// node 3)`.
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
            skipped,
            has_given_up,
            ..
        } = &*self.0;

        let failed = errors.len();
        write!(
            f,
            "{method}: {} (replies: {replies}, errors: {failed})",
            cause.kind
        )?;

        let mut separator = ':';
        if *has_given_up && self.kind().lacks_replies() {
            write!(f, "{separator} the quorum function gave up")?;
            separator = ';';
        }
        if !errors.is_empty() {
            write!(f, "{separator} {}", Listed(errors))?;
            separator = ';';
        }
        // After a timeout, the unanswered nodes already appear among the errors.
        if !unanswered.is_empty() && self.kind() != QuorumCallErrorKind::DeadlineExceeded {
            write!(f, "{separator} no answer from {}", NodeList(unanswered))?;
            separator = ';';
        }
        if *skipped > 0 && self.kind() == QuorumCallErrorKind::Incomplete {
            let noun = node_noun(*skipped);
            write!(
                f,
                "{separator} the per-node function skipped {skipped} {noun}"
            )?;
            separator = ';';
        }

        if let Some((nodes, base)) = self.0.sizes
            && self.kind().lacks_replies()
            && !matches!(shortage, Some(Shortage::Nodes(n) | Shortage::Streams(n)) if *n != base / 2 + 1)
            && (nodes / 2 + 1..=base / 2).contains(&nodes.saturating_sub(failed + skipped))
        {
            write!(
                f,
                "{separator} a majority of this subset must be one of the {base} nodes that it \
                 was cut from"
            )?;
            // A subset that can hold such a majority may be as its program intends.
            if nodes <= base / 2 {
                write!(f, ", and `Manager::configuration_of` defines a new set")?;
            }
            separator = ';';
        }

        if replied.is_empty() || !self.kind().lacks_replies() {
            return Ok(());
        }
        let count = replied.len();
        let senders = NodeList(replied);
        write!(f, "{separator} ")?;
        match shortage {
            Some(Shortage::Nodes(required)) => write!(
                f,
                "got {count} of {required} required replies (from {senders})"
            ),
            Some(Shortage::Streams(required)) => write!(
                f,
                "got {count} of {required} required whole streams (from {senders})"
            ),
            Some(Shortage::Quorum(nodes)) => write!(
                f,
                "{senders} replied, which is not a quorum of the {nodes} nodes"
            ),
            Some(Shortage::Agreement(0 | 1)) => {
                write!(f, "{senders} replied, which is not a quorum")
            }
            Some(Shortage::Agreement(values)) => write!(
                f,
                "{senders} replied with {values} different values, and no quorum agrees on one"
            ),
            None => write!(f, "{senders} replied, which did not decide the call"),
        }
    }
}

/// Formats ids as `node 1` or `nodes 1, 2`.
struct NodeList<'a>(&'a [NodeId]);

impl fmt::Display for NodeList<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = node_noun(self.0.len());
        write!(f, "{noun} {}", comma_separated(self.0))
    }
}

fn node_noun(count: usize) -> &'static str {
    if count == 1 { "node" } else { "nodes" }
}

impl QuorumCallErrorKind {
    /// Returns whether more replies could have decided the call.
    pub(super) fn lacks_replies(self) -> bool {
        matches!(self, Self::Incomplete | Self::DeadlineExceeded)
    }
}

impl fmt::Display for QuorumCallErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incomplete => f.write_str("incomplete call"),
            Self::DeadlineExceeded => f.write_str("deadline exceeded"),
            Self::Closed => f.write_str("the manager is closed"),
            Self::Cancelled => f.write_str("parent call was cancelled"),
            Self::Panicked => f.write_str("a user-supplied function panicked"),
            Self::Overloaded => f.write_str("the nodes are overloaded"),
            Self::NotIdempotent => f.write_str(
                "a thrifty call needs a method with `option idempotency_level = NO_SIDE_EFFECTS` or `IDEMPOTENT` in its proto",
            ),
        }
    }
}

impl From<QuorumCallErrorKind> for CallOutcome {
    fn from(kind: QuorumCallErrorKind) -> Self {
        match kind {
            QuorumCallErrorKind::Incomplete => Self::Incomplete,
            QuorumCallErrorKind::DeadlineExceeded => Self::DeadlineExceeded,
            QuorumCallErrorKind::Closed => Self::Closed,
            QuorumCallErrorKind::Cancelled => Self::Cancelled,
            QuorumCallErrorKind::Panicked => Self::Panicked,
            QuorumCallErrorKind::NotIdempotent => Self::Failed,
            QuorumCallErrorKind::Overloaded => Self::Overloaded,
        }
    }
}

/// Returns the errors of individual nodes.
impl AsRef<[NodeError]> for QuorumCallError {
    fn as_ref(&self) -> &[NodeError] {
        self.errors()
    }
}

impl Error for QuorumCallError {}

/// Converts the error, so that a handler can propagate a failed quorum call with `?`.
impl From<QuorumCallError> for Status {
    fn from(error: QuorumCallError) -> Self {
        let message = error.to_string();
        match error.kind() {
            QuorumCallErrorKind::Incomplete | QuorumCallErrorKind::Closed => {
                Status::unavailable(message)
            }
            QuorumCallErrorKind::DeadlineExceeded => Status::deadline_exceeded(message),
            QuorumCallErrorKind::Cancelled => Status::cancelled(message),
            QuorumCallErrorKind::Overloaded => Status::resource_exhausted(message),
            QuorumCallErrorKind::Panicked | QuorumCallErrorKind::NotIdempotent => {
                Status::internal(message)
            }
        }
    }
}

/// The error of a multicast that could not be sent to some nodes. It was still sent to the others.
#[derive(Clone)]
pub struct MulticastError {
    method: &'static str,
    nodes: usize,
    failed: Vec<NodeError>,
    /// Set if the per-node function panicked, in which case nothing was sent.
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

    /// Returns the panic message if the per-node function panicked.
    pub fn panic_message(&self) -> Option<&str> {
        let Panicked(message) = self.panicked.as_ref()?;
        Some(message)
    }

    /// Returns an error for each node that the request could not be sent to. After the end of
    /// its [parent call](crate::Multicast#cancel-safety), the request may still reach those nodes.
    ///
    /// The list is empty if the per-node function panicked, in which case nothing was sent.
    pub fn errors(&self) -> &[NodeError] {
        &self.failed
    }
}

/// Formats the error like `log.Log/Append: not sent to 1 of 3 nodes: node 2 (127.0.0.1:8081):
/// Unavailable: connection refused`.
impl fmt::Display for MulticastError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            method,
            nodes,
            failed,
            panicked,
        } = self;
        if panicked.is_some() {
            return write!(f, "{method}: {}", QuorumCallErrorKind::Panicked);
        }

        let failures = failed.len();
        write!(
            f,
            "{method}: not sent to {failures} of {nodes} nodes: {}",
            Listed(failed)
        )
    }
}

/// Returns the errors of individual nodes.
impl AsRef<[NodeError]> for MulticastError {
    fn as_ref(&self) -> &[NodeError] {
        self.errors()
    }
}

impl Error for MulticastError {}
