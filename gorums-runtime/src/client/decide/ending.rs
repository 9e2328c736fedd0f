//! The built-in endings of a call, which decide it without a quorum spec.

use gorums_quorum::{Matching, NodeSet, QuorumSystem, Verdict};

use super::losses::{absent, is_within_reach, positions};
use super::progress::Progress;
use super::replies::Replies;
use super::{Decider, Outstanding};
use crate::client::configuration::Configuration;
use crate::rpc::NodeId;
use crate::util::{Mutex, catch_panic, debug_fields};

/// A rule that ends a call with replies of type `R`. [`Decide`](super::Decide) describes its items.
pub(in crate::client) trait Ending<R> {
    type Output;

    fn decide(&self, replies: &mut Replies<R>, progress: &mut Progress) -> Option<Self::Output>;

    fn decider(&self) -> Decider {
        Decider::Ending
    }

    fn is_complete(&self, _: &mut Replies<R>) -> Option<bool> {
        None
    }

    fn reachable(&self, _: &Replies<R>, _: &Outstanding<'_>) -> bool {
        true
    }

    fn selects_replies(&self) -> bool {
        false
    }
}

/// Takes the replies that count if `ending` has enough of them.
fn take_complete<R>(ending: &impl Ending<R>, replies: &mut Replies<R>) -> Option<Replies<R>> {
    if ending.is_complete(replies)? {
        Some(replies.take_collection())
    } else {
        None
    }
}

/// Returns the number of nodes that count, or may still do so.
fn within_reach<R>(replies: &Replies<R>, rest: &Outstanding<'_>) -> usize {
    if replies.counts_whole_streams() {
        replies.counted() + rest.nodes()
    } else {
        replies.counted() + rest.unanswered()
    }
}

/// Returns whether the call's [minimum](Replies::min_nodes) is within reach. A configuration that
/// is smaller still waits for its own nodes.
fn may_reach_minimum<R>(replies: &Replies<R>, rest: &Outstanding<'_>) -> bool {
    let min_nodes = replies.min_nodes();
    within_reach(replies, rest) >= min_nodes || replies.voters().nodes().len() < min_nodes
}

/// The aggregation of [`AggregateCall::first`](crate::AggregateCall::first).
#[derive(Clone, Copy, Debug)]
pub struct FirstReply;

impl<R> Ending<R> for FirstReply {
    type Output = R;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<R> {
        replies.take_first()
    }
}

/// The aggregation of [`AggregateCall::threshold`](crate::AggregateCall::threshold) and
/// [`AggregateCall::majority`](crate::AggregateCall::majority).
#[derive(Clone, Copy, Debug)]
pub struct Threshold {
    required: usize,
    /// The call fails early once fewer nodes than this are within reach.
    min_within_reach: usize,
}

impl Threshold {
    pub(in crate::client) fn of(replies: usize) -> Self {
        let required = replies.max(1);
        Self {
            required,
            min_within_reach: required,
        }
    }

    #[inline]
    pub(in crate::client) fn majority(nodes: &Configuration) -> Self {
        let required = nodes.voters().majority_size();
        // As with `quorum_of`, a subset that never had a majority still waits for its own nodes.
        let min_within_reach = if nodes.size() < required {
            nodes.size() / 2 + 1
        } else {
            required
        };
        Self {
            required,
            min_within_reach,
        }
    }
}

impl<R> Ending<R> for Threshold {
    type Output = Replies<R>;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<Replies<R>> {
        take_complete(self, replies)
    }

    fn is_complete(&self, replies: &mut Replies<R>) -> Option<bool> {
        Some(replies.reaches_threshold(self.required))
    }

    fn reachable(&self, replies: &Replies<R>, rest: &Outstanding<'_>) -> bool {
        within_reach(replies, rest) >= self.min_within_reach && may_reach_minimum(replies, rest)
    }
}

/// The aggregation of [`AggregateCall::all`](crate::AggregateCall::all).
#[derive(Clone, Copy, Debug)]
pub struct AllReplies;

impl<R> Ending<R> for AllReplies {
    type Output = Replies<R>;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<Replies<R>> {
        take_complete(self, replies)
    }

    fn is_complete(&self, replies: &mut Replies<R>) -> Option<bool> {
        // A call that has skipped every node must not succeed.
        Some(replies.reaches_threshold(replies.asked().max(1)))
    }

    fn reachable(&self, replies: &Replies<R>, rest: &Outstanding<'_>) -> bool {
        within_reach(replies, rest) >= replies.asked()
    }
}

/// The aggregation of [`AggregateCall::quorum_of`](crate::AggregateCall::quorum_of).
#[derive(Clone, Debug)]
pub struct QuorumOf<S> {
    system: S,
    /// The nodes of the system that are not in the call's configuration.
    absent: NodeSet,
}

impl<S: QuorumSystem<Node = NodeId> + Clone> QuorumOf<S> {
    pub(in crate::client) fn new(system: &S, nodes: &Configuration) -> Self {
        Self {
            system: system.clone(),
            absent: absent(system, nodes.voters()),
        }
    }
}

impl<R, S: QuorumSystem<Node = NodeId>> Ending<R> for QuorumOf<S> {
    type Output = Replies<R>;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<Replies<R>> {
        take_complete(self, replies)
    }

    fn is_complete(&self, replies: &mut Replies<R>) -> Option<bool> {
        let is_quorum = replies.form(&self.system);
        Some(is_quorum && replies.reaches_threshold(replies.min_nodes()))
    }

    fn reachable(&self, replies: &Replies<R>, rest: &Outstanding<'_>) -> bool {
        // A streaming node can count although it is lost.
        let mut lost = positions(&self.system, rest.lost().iter().copied());
        lost.subtract(&replies.counted_in(&self.system));
        is_within_reach(&self.system, lost, &self.absent) && may_reach_minimum(replies, rest)
    }
}

/// The aggregation of [`AggregateCall::quorum`](crate::AggregateCall::quorum).
#[derive(Clone)]
pub struct Decision<F>(pub(in crate::client) F);

debug_fields!([F] Decision<F>, |_| {});

impl<R, T, F: Fn(&mut Replies<R>) -> Option<T>> Ending<R> for Decision<F> {
    type Output = T;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<T> {
        self.0(replies)
    }

    fn decider(&self) -> Decider {
        Decider::Function
    }
}

/// The aggregation of
/// [`AggregateCall::quorum_with_progress`](crate::AggregateCall::quorum_with_progress).
#[derive(Clone)]
pub struct DecisionWithProgress<F>(pub(in crate::client) F);

debug_fields!([F] DecisionWithProgress<F>, |_| {});

impl<R, T, F> Ending<R> for DecisionWithProgress<F>
where
    F: Fn(&mut Replies<R>, &mut Progress) -> Option<T>,
{
    type Output = T;

    fn decide(&self, replies: &mut Replies<R>, progress: &mut Progress) -> Option<T> {
        self.0(replies, progress)
    }

    fn decider(&self) -> Decider {
        Decider::FunctionWithProgress
    }
}

/// The aggregation of [`AggregateCall::matching`](crate::AggregateCall::matching).
pub struct MatchingReplies<S, K, F> {
    system: S,
    state: Mutex<MatchingState<S, K, F>>,
}

struct MatchingState<S, K, F> {
    key: F,
    groups: Matching<S, K>,
    /// The number of replies already added to `groups`.
    counted: usize,
    /// The nodes of the system that are lost, or are not in the call's configuration.
    unavailable: NodeSet,
    /// The number of lost nodes already added to `unavailable`.
    counted_lost: usize,
    /// The position of the node that completed the first quorum. Disjoint quorums may form during a
    /// grace period.
    winner: Option<usize>,
}

impl<S: QuorumSystem<Node = NodeId>, K: PartialEq, F> MatchingState<S, K, F> {
    /// Adds `reply` to the group of its key. Returns whether that group is a quorum.
    fn add<R>(&mut self, node: NodeId, reply: &R) -> bool
    where
        F: FnMut(&R) -> K,
    {
        let key = (self.key)(reply);
        self.groups.add(&node, key).is_some()
    }

    /// Returns the group of the node at `position`.
    fn group_of(&self, position: usize) -> Option<&NodeSet> {
        let mut groups = self.groups.groups().map(|(_, nodes)| nodes);
        groups.find(|nodes| nodes.contains(position))
    }
}

debug_fields!([S, K, F] MatchingReplies<S, K, F>, |_| {});

impl<S: QuorumSystem<Node = NodeId> + Clone, K: PartialEq, F> MatchingReplies<S, K, F> {
    pub(in crate::client) fn new(system: &S, key: F, nodes: &Configuration) -> Self {
        Self {
            system: system.clone(),
            state: Mutex::new(MatchingState {
                key,
                groups: Matching::new(system.clone()),
                counted: 0,
                unavailable: absent(system, nodes.voters()),
                counted_lost: 0,
                winner: None,
            }),
        }
    }
}

impl<S: QuorumSystem<Node = NodeId>, K: PartialEq, F> MatchingReplies<S, K, F> {
    /// Adds the new replies to their groups, and records any disagreement in `replies`. Returns the
    /// [winner](MatchingState::winner), if there is one.
    fn count_new_replies<R>(&self, replies: &mut Replies<R>) -> Option<usize>
    where
        F: FnMut(&R) -> K,
    {
        let state = &mut *self.state.lock();
        for (node, reply) in replies.iter().skip(state.counted) {
            if state.winner.is_some() {
                // A panic during the grace period leaves out the reply, and does not undo the
                // decision.
                let _ = catch_panic(|| state.add(node, reply));
            } else {
                let has_quorum = state.add(node, reply);
                if has_quorum {
                    let position = self.system.universe().position(&node);
                    let group = position.and_then(|position| state.group_of(position));
                    let is_large = group.is_some_and(|group| group.len() >= replies.min_nodes());
                    state.winner = position.filter(|_| is_large);
                }
            }
        }
        state.counted = replies.len();

        let is_complete = state.winner.is_some();
        replies.set_disagreement((!is_complete).then(|| state.groups.groups().count()));
        state.winner
    }
}

impl<R, S, K, F> Ending<R> for MatchingReplies<S, K, F>
where
    S: QuorumSystem<Node = NodeId>,
    K: PartialEq,
    F: FnMut(&R) -> K,
{
    type Output = Replies<R>;

    fn decide(&self, replies: &mut Replies<R>, _: &mut Progress) -> Option<Replies<R>> {
        let winner = self.count_new_replies(replies)?;

        let state = self.state.lock();
        let universe = self.system.universe();
        let agreeing = state.group_of(winner)?;

        replies.assess_outage(&self.system);
        Some(replies.take_from(|node| {
            universe
                .position(&node)
                .is_some_and(|position| agreeing.contains(position))
        }))
    }

    fn is_complete(&self, replies: &mut Replies<R>) -> Option<bool> {
        let winner = self.count_new_replies(replies);
        Some(winner.is_some())
    }

    fn reachable(&self, replies: &Replies<R>, rest: &Outstanding<'_>) -> bool {
        let state = &mut *self.state.lock();
        let newly_lost = rest.lost().iter().skip(state.counted_lost).copied();
        state
            .unavailable
            .extend_from(&positions(&self.system, newly_lost));
        state.counted_lost = rest.lost().len();

        state.groups.verdict(&state.unavailable) != Verdict::Impossible
            && may_reach_minimum(replies, rest)
    }

    fn selects_replies(&self) -> bool {
        true
    }
}
