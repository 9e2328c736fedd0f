//! Calls whose caller chooses how to aggregate the replies: `quorumcall` and `async`.

use std::marker::PhantomData;
use std::sync::Arc;

use gorums_quorum::{NodeSet, QuorumSystem};

use super::correctable::{Correct, Correctable, CorrectableCall, Correction};
use super::decide::{Decide, Outstanding, Tally};
use super::error::QuorumCallError;
use super::quorum::{QuorumCall, QuorumCallHandle};
use super::replies::Replies;
use super::responses::Responses;
use super::stub::{Caller, Unsent};
use crate::client::options::option_methods;
use crate::rpc::{Idempotent, Method, MethodDescriptor, NodeId};
use crate::util::debug_fields;

/// A call to all nodes that has not started, without a quorum spec. Choose how to aggregate the replies, then await the
/// result.
///
/// ```no_run
/// # use gorums_runtime::errors::QuorumCallError;
/// # use gorums_runtime::{AggregateCall, Method};
/// # use prost::Message;
/// # async fn example<M: Method>(call: impl Fn() -> AggregateCall<M>) -> Result<(), QuorumCallError> {
/// use futures::StreamExt;
///
/// let mut replies = call().majority().await?;
/// let newest = replies.take_max_by_key(|reply| reply.encoded_len());
///
/// let decided = call().quorum(|replies| replies.is_majority().then(|| replies.len())).await?;
///
/// let mut responses = call().responses();
/// while let Some((node, reply)) = responses.next().await {
///     println!("{node}: {}", if reply.is_ok() { "a reply" } else { "an error" });
/// }
/// # Ok(())
/// # }
/// ```
#[must_use = "a call does nothing until it is told how to aggregate its replies"]
pub struct AggregateCall<M: Method>(pub(super) Unsent<M::Request>);

impl<M: Method> AggregateCall<M> {
    /// A call of `request` on every node of `caller`. For generated code.
    pub fn new<Q>(caller: &Caller<Q>, request: M::Request) -> Self {
        Self(Unsent::new(caller, request))
    }

    /// A call that sends each node what `per_node` makes of `request` for it, or nothing. For generated code.
    pub fn per_node<Q>(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self(Unsent::new(caller, request).per_node(per_node))
    }

    option_methods!(decided 0.options);

    /// The reply that arrives first.
    pub fn first(self) -> QuorumCall<Aggregated<M>, FirstReply> {
        self.decided_by(FirstReply)
    }

    /// The replies of more than half of the configuration's nodes, skipped ones included, so that any two majorities
    /// have a node in common. A node that streams its replies counts once; all its replies so far are returned.
    pub fn majority(self) -> QuorumCall<Aggregated<M>, Threshold> {
        let majority = self.0.configuration.size() / 2 + 1;
        self.threshold(majority)
    }

    /// The replies of all nodes that are not skipped.
    pub fn all(self) -> QuorumCall<Aggregated<M>, AllReplies> {
        self.decided_by(AllReplies)
    }

    /// The replies of the first `nodes` nodes that reply. 0 counts as 1. A node that streams its replies counts once;
    /// all its replies so far are returned.
    pub fn threshold(self, nodes: usize) -> QuorumCall<Aggregated<M>, Threshold> {
        self.decided_by(Threshold::of(nodes))
    }

    /// The replies of a quorum of `system`. The call ends as
    /// [`Incomplete`](crate::errors::QuorumCallErrorKind::Incomplete) once the nodes that have failed leave no quorum. A
    /// node that streams its replies counts once; all its replies so far are returned.
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::{AggregateCall, Configuration, Method};
    /// # async fn example<M: Method>(call: AggregateCall<M>, configuration: Configuration) -> Result<(), QuorumCallError> {
    /// let writes = configuration.majority();
    /// let replies = call.quorum_of(&writes).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn quorum_of<S>(self, system: &S) -> QuorumCall<Aggregated<M>, QuorumOf<S>>
    where
        S: QuorumSystem<Node = NodeId> + Clone,
    {
        self.decided_by(QuorumOf(system.clone()))
    }

    /// The replies that `aggregation` selects.
    ///
    /// # Errors
    ///
    /// When there will not be as many replies, or the deadline passes: see [`QuorumCall`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future before it has ended withdraws the call.
    pub async fn replies(
        self,
        aggregation: Aggregation,
    ) -> Result<Replies<M::Reply>, QuorumCallError> {
        match aggregation {
            Aggregation::First => self.threshold(1).await,
            Aggregation::Majority => self.majority().await,
            Aggregation::All => self.all().await,
            Aggregation::Threshold(replies) => self.threshold(replies).await,
        }
    }

    /// The result of `decide`, which is called after each successful reply with all replies so far, until it returns
    /// `Some`.
    pub fn quorum<T, F>(self, decide: F) -> QuorumCall<Aggregated<M>, Decision<F>>
    where
        T: Send + 'static,
        F: Fn(&mut Replies<M::Reply>) -> Option<T> + Send + Sync + 'static,
    {
        self.decided_by(Decision(decide))
    }

    /// Starts the call and publishes each reply as a value. Its level is the number of nodes that have replied so far.
    /// The reply of the `nodes`-th node is the last (0 counts as 1). A node that streams its replies counts once.
    pub fn correctable(self, nodes: usize) -> Correctable<M::Reply> {
        let threshold = Arc::new(Threshold::of(nodes));
        CorrectableCall::<Aggregated<M>, Threshold>::of(self.0, threshold).start()
    }

    /// The replies and errors as they arrive.
    pub fn responses(self) -> Responses<M> {
        Responses::new(self)
    }

    fn decided_by<A>(self, aggregation: A) -> QuorumCall<Aggregated<M>, A>
    where
        Aggregated<M>: Decide<A, Request = M::Request>,
    {
        QuorumCall {
            unsent: self.0,
            spec: Arc::new(aggregation),
        }
    }
}

debug_fields!([M: Method] AggregateCall<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    configuration: it.0.configuration.id(),
    options: it.0.options,
});

/// Which replies a call waits for, as a value. [`AggregateCall::replies`] takes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Aggregation {
    /// The reply that arrives first.
    First,
    /// All replies up to the moment when more than half of the configuration's nodes, skipped ones included, have
    /// replied.
    Majority,
    /// The replies of all nodes that are not skipped.
    All,
    /// All replies up to the moment when this many nodes have replied. 0 counts as 1. A node that streams its replies
    /// counts once.
    Threshold(usize),
}

/// The method `M`, called with an aggregation in place of a quorum spec.
pub struct Aggregated<M>(PhantomData<fn() -> M>);

debug_fields!([M] Aggregated<M>, |_| {});

impl<M: Method> Method for Aggregated<M> {
    type Request = M::Request;
    type Reply = M::Reply;
    const PATH: &str = M::PATH;
    const DESCRIPTOR: MethodDescriptor = M::DESCRIPTOR;
}

impl<M: Idempotent> Idempotent for Aggregated<M> {}

/// Takes the reply that arrives first.
#[derive(Clone, Copy, Debug)]
pub struct FirstReply;

impl<M: Method> Decide<FirstReply> for Aggregated<M> {
    type Output = M::Reply;

    fn decide(tally: Tally<'_, Self, FirstReply>) -> Option<M::Reply> {
        tally.replies.take_first()
    }
}

/// Takes a number of replies.
#[derive(Clone, Copy, Debug)]
pub struct Threshold(usize);

impl Threshold {
    fn of(replies: usize) -> Self {
        Self(replies.max(1))
    }
}

impl<M: Method> Decide<Threshold> for Aggregated<M> {
    type Output = Replies<M::Reply>;

    fn decide(tally: Tally<'_, Self, Threshold>) -> Option<Replies<M::Reply>> {
        let replies = tally.replies;
        replies
            .are_of(tally.spec.0)
            .then(|| std::mem::take(replies))
    }

    fn reachable(
        threshold: &Threshold,
        replies: &Replies<M::Reply>,
        rest: &Outstanding<'_>,
    ) -> bool {
        replies.replied() + rest.nodes() >= threshold.0
    }
}

impl<M: Method> Correct<Threshold> for Aggregated<M> {
    type Output = M::Reply;

    fn correct(tally: Tally<'_, Self, Threshold>) -> Option<Correction<M::Reply>> {
        let replied = tally.replies.replied();
        let level = i32::try_from(replied).unwrap_or(i32::MAX);
        let latest = tally.replies.take_latest()?;
        Some(if replied >= tally.spec.0 {
            Correction::last(latest, level)
        } else {
            Correction::preliminary(latest, level)
        })
    }
}

/// Takes the replies of all nodes that are not skipped.
#[derive(Clone, Copy, Debug)]
pub struct AllReplies;

impl<M: Method> Decide<AllReplies> for Aggregated<M> {
    type Output = Replies<M::Reply>;

    fn decide(tally: Tally<'_, Self, AllReplies>) -> Option<Replies<M::Reply>> {
        let replies = tally.replies;
        let asked = replies.asked();
        replies.are_of(asked).then(|| std::mem::take(replies))
    }

    fn reachable(_: &AllReplies, replies: &Replies<M::Reply>, rest: &Outstanding<'_>) -> bool {
        replies.replied() + rest.nodes() >= replies.asked()
    }
}

/// Takes the replies of a quorum.
#[derive(Clone, Debug)]
pub struct QuorumOf<S>(pub(super) S);

impl<M, S> Decide<QuorumOf<S>> for Aggregated<M>
where
    M: Method,
    S: QuorumSystem<Node = NodeId>,
{
    type Output = Replies<M::Reply>;

    fn decide(tally: Tally<'_, Self, QuorumOf<S>>) -> Option<Replies<M::Reply>> {
        let replies = tally.replies;
        replies.form(&tally.spec.0).then(|| std::mem::take(replies))
    }

    fn reachable(
        QuorumOf(system): &QuorumOf<S>,
        replies: &Replies<M::Reply>,
        rest: &Outstanding<'_>,
    ) -> bool {
        let universe = system.universe();
        let positions = |nodes: &mut dyn Iterator<Item = NodeId>| -> NodeSet {
            nodes.filter_map(|node| universe.position(&node)).collect()
        };
        let mut lost = positions(&mut rest.lost().iter().copied());
        lost.subtract(&positions(&mut replies.node_ids()));
        system.is_quorum_without(&lost)
    }
}

/// Takes the result of the caller's own function of the replies.
#[derive(Clone)]
pub struct Decision<F>(pub(super) F);

debug_fields!([F] Decision<F>, |_| {});

impl<M, T, F> Decide<Decision<F>> for Aggregated<M>
where
    M: Method,
    T: Send + 'static,
    F: Fn(&mut Replies<M::Reply>) -> Option<T>,
{
    type Output = T;

    fn decide(tally: Tally<'_, Self, Decision<F>>) -> Option<T> {
        tally.spec.0(tally.replies)
    }
}

/// An [`AggregateCall`] that is sent as soon as its caller chooses an aggregation.
#[must_use = "a call does nothing until it is told how to aggregate its replies"]
pub struct AsyncCall<M: Method>(AggregateCall<M>);

impl<M: Method> AsyncCall<M> {
    /// A call of `request` on every node of `caller`. For generated code.
    pub fn new<Q>(caller: &Caller<Q>, request: M::Request) -> Self {
        Self(AggregateCall::new(caller, request))
    }

    /// A call that sends each node what `per_node` makes of `request` for it, or nothing. For generated code.
    pub fn per_node<Q>(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self(AggregateCall::per_node(caller, request, per_node))
    }

    option_methods!(decided 0.0.options);

    /// Sends the call; the result is the reply that arrives first.
    pub fn first(self) -> QuorumCallHandle<M::Reply> {
        self.0.first().start()
    }

    /// Sends the call; the result is the replies of a majority. See [`AggregateCall::majority`].
    pub fn majority(self) -> QuorumCallHandle<Replies<M::Reply>> {
        self.0.majority().start()
    }

    /// Sends the call; the result is the replies of all nodes. See [`AggregateCall::all`].
    pub fn all(self) -> QuorumCallHandle<Replies<M::Reply>> {
        self.0.all().start()
    }

    /// Sends the call; the result is the replies of the first `nodes` nodes that reply. See
    /// [`AggregateCall::threshold`].
    pub fn threshold(self, nodes: usize) -> QuorumCallHandle<Replies<M::Reply>> {
        self.0.threshold(nodes).start()
    }

    /// Sends the call; the result is the replies of a quorum of `system`. See [`AggregateCall::quorum_of`].
    pub fn quorum_of<S>(self, system: &S) -> QuorumCallHandle<Replies<M::Reply>>
    where
        S: QuorumSystem<Node = NodeId> + Clone + Send + Sync + 'static,
    {
        self.0.quorum_of(system).start()
    }

    /// Sends the call; the result is the replies that `aggregation` selects.
    pub fn replies(self, aggregation: Aggregation) -> QuorumCallHandle<Replies<M::Reply>> {
        match aggregation {
            Aggregation::First => self.threshold(1),
            Aggregation::Majority => self.majority(),
            Aggregation::All => self.all(),
            Aggregation::Threshold(replies) => self.threshold(replies),
        }
    }

    /// Sends the call; the result is that of `decide`. See [`AggregateCall::quorum`].
    pub fn quorum<T, F>(self, decide: F) -> QuorumCallHandle<T>
    where
        T: Send + 'static,
        F: Fn(&mut Replies<M::Reply>) -> Option<T> + Send + Sync + 'static,
    {
        self.0.quorum(decide).start()
    }
}

debug_fields!([M: Method] AsyncCall<M>, |it| (it.0));
