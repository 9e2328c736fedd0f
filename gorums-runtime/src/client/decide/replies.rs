//! The collection of replies that is passed to a quorum function.

mod agreement;
mod outlook;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use std::{iter, slice, vec};

use gorums_quorum::{NodeSet, QuorumSystem, Universe};

use super::buffer_usage::{BufferUsage, ReplyLimitExceeded};
use super::losses::Losses;
use super::outage::Outage;
use crate::client::node_state::NodeError;
use crate::rpc::NodeId;
use crate::wire::Capacity;

/// The replies of a call so far, with their senders, in arrival order.
///
/// A quorum function inspects the replies and, once it has enough, moves its result out with one of
/// the `take` methods. Taking a reply removes it, so do that only when you decide.
///
/// If a method streams its replies, one node may send any number of them. [`form`](Self::form) and
/// [`distinct_nodes`](Self::distinct_nodes) count nodes, not replies.
///
/// With [`errors`](Self::errors), [`can_form`](Self::can_form), [`give_up`](Self::give_up) and
/// [`done_waiting`](Self::done_waiting), a function can [fail early or wait for a better
/// quorum](crate::guide::recipes). Let such a function [observe the call's
/// progress](crate::CallOptions::observe_progress). It then also runs without a new reply, so the
/// collection may be empty, and [`latest`](Self::latest) may return a reply for the second time.
///
/// On the thread of a running function, these four methods always refer to its call, so they still
/// work after it has taken or replaced its collection. That holds even for the result of another
/// call, whose errors they replace. On other threads, they do not reach the call.
///
/// A replacement knows neither the configuration nor earlier failures, so
/// [`is_majority`](Self::is_majority), [`asked`](Self::asked) and [`failed`](Self::failed) are
/// wrong for it. Use `form` and `errors` then.
///
/// ```
/// use gorums_runtime::{NodeId, Replies};
///
/// use gorums_runtime::quorum::Quorums;
///
/// struct State { value: &'static str, timestamp: u64 }
///
/// struct Spec { quorums: Quorums<NodeId> }
///
/// impl Spec {
///     /// The newest state of a quorum.
///     fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
///         if !replies.form(&self.quorums) {
///             return None;
///         }
///         replies.take_max_by_key(|state| state.timestamp)
///     }
/// }
///
/// let spec = Spec { quorums: Quorums::majority([1, 2, 3].map(NodeId::new)) };
/// let mut replies = Replies::from_iter([(NodeId::new(1), State { value: "old", timestamp: 1 })]);
/// assert!(spec.read_qf(&mut replies).is_none());
/// replies.extend([(NodeId::new(2), State { value: "new", timestamp: 2 })]);
/// assert_eq!(spec.read_qf(&mut replies).map(|state| state.value), Some("new"));
/// ```
#[derive(Clone, Debug)]
pub struct Replies<T> {
    replies: Vec<(NodeId, T)>,
    /// The size of the configuration.
    nodes: usize,
    /// The number of nodes that the per-node function skipped. As with `elapsed`, its type keeps
    /// the struct within the 128 bytes that the compiler moves without calling `memcpy`.
    skipped: u32,
    /// The nodes on which the call has failed.
    failed: Vec<NodeId>,
    /// Whether the quorum function has called `failed` on this collection.
    observes_failures: bool,
    losses: Losses,
    streams_replies: bool,
    has_given_up: bool,
    /// The time that has passed for `done_waiting` in a unit test.
    elapsed: Option<Box<Duration>>,
    /// The number of replies so far, including those that were taken.
    arrived: usize,
    /// Whether no node can have two replies. A quorum function can repeat a node with `extend`, or
    /// by replacing the collection of a streaming call.
    has_distinct_senders: bool,
    /// The count and size of each node's replies, if nodes may reply more than once.
    buffer_usage: Option<Box<BufferUsage>>,
    /// A cache of the senders, built by the first quorum check.
    senders: Option<Box<Senders>>,
    /// The requirement that the last quorum check did not meet.
    shortage: Option<Shortage>,
    /// Set if nodes were demoted at the start of the call.
    outage: Option<Arc<Outage>>,
}

/// A quorum requirement that the replies did not meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// Replies from this many nodes.
    Nodes(usize),
    /// A quorum of a system with this many nodes.
    Quorum(usize),
    /// A quorum with equal keys, where the replies have this many different keys.
    Agreement(usize),
}

/// The senders of the replies, as a node set of a quorum system.
#[derive(Clone, Debug)]
struct Senders {
    universe: Universe<NodeId>,
    nodes: NodeSet,
    /// The number of replies already added to `nodes`.
    counted: usize,
}

impl<T> Replies<T> {
    /// Creates an empty collection for a configuration of `nodes` nodes. Use it to test a quorum
    /// function.
    #[inline]
    pub fn of(nodes: usize) -> Self {
        Self {
            replies: Vec::with_capacity(nodes),
            nodes,
            skipped: 0,
            failed: Vec::new(),
            observes_failures: false,
            losses: Losses::NONE,
            streams_replies: false,
            has_given_up: false,
            elapsed: None,
            arrived: 0,
            has_distinct_senders: false,
            buffer_usage: None,
            senders: None,
            shortage: None,
            outage: None,
        }
    }

    /// Creates the collection of a call in which each of `nodes` nodes replies at most once.
    #[inline]
    pub(in crate::client) fn for_call(nodes: usize) -> Self {
        Self {
            has_distinct_senders: true,
            ..Self::of(nodes)
        }
    }

    /// Lets each node reply more than once, and buffer replies up to `limit`.
    pub(in crate::client) fn allow_streams(&mut self, limit: Capacity) {
        self.buffer_usage = Some(BufferUsage::new(limit));
        self.streams_replies = true;
        self.has_distinct_senders = false;
    }

    /// Records that the call starts during `outage`.
    pub(in crate::client) fn set_outage(&mut self, outage: Arc<Outage>) {
        self.outage = Some(outage);
    }

    pub(in crate::client) fn set_losses(&mut self, losses: Losses) {
        self.losses = losses;
    }

    /// Tells the call's outage, if any, that the replies form a quorum of `system`.
    #[inline]
    pub(in crate::client) fn assess_outage(
        &self,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
    ) {
        if let Some(outage) = &self.outage {
            outage.assess(system);
        }
    }

    /// Marks `nodes` as failed, without [errors](Self::with_errors). Use it to test a quorum
    /// function.
    pub fn with_failed(mut self, nodes: impl IntoIterator<Item = impl Into<NodeId>>) -> Self {
        for node in nodes {
            self.add_failure(node.into(), None);
        }
        self.include_failed_nodes();
        self
    }

    /// Records a failure in a collection that is not filled by a quorum call.
    fn add_failure(&mut self, node: NodeId, error: Option<NodeError>) {
        let has_replied = self.get(node).is_some();
        self.losses.add(node, has_replied, error);
        self.failed.push(node);
    }

    /// Grows the configuration of a test's collection to hold its senders and failed nodes.
    fn include_failed_nodes(&mut self) {
        let all: HashSet<NodeId> = self.node_ids().chain(self.failed.iter().copied()).collect();
        self.nodes = self.nodes.max(all.len());
    }

    /// Records that `node` failed. Returns whether the quorum function should run again.
    pub(crate) fn fail(&mut self, node: NodeId) -> bool {
        self.failed.push(node);
        self.observes_failures
    }

    /// Returns the failed nodes, in order of failure. A streaming node may have replied before it
    /// failed.
    ///
    /// A quorum function normally runs only after a reply. Once it has called this method, it also
    /// runs after each later failure in the same call, so that it can decide early. In that case,
    /// [`latest`](Self::latest) returns a reply that the function has already seen. To run it on
    /// failures before the first reply as well, use
    /// [`observe_progress`](crate::CallOptions::observe_progress).
    ///
    /// [`errors`](Self::errors) has the causes, and [`can_form`](Self::can_form) tells whether a
    /// quorum remains.
    ///
    /// ```
    /// use gorums_runtime::{NodeId, Replies};
    ///
    /// /// Whether a majority grants the lock. `false` as soon as too many have refused or failed.
    /// /// Some nodes may have granted it even then, so the caller must release it on all.
    /// fn lock_qf(replies: &mut Replies<bool>) -> Option<bool> {
    ///     let nodes = replies.asked() + replies.skipped();
    ///     let majority = nodes / 2 + 1;
    ///     let granted = replies.messages().filter(|granted| **granted).count();
    ///     if granted >= majority {
    ///         return Some(true);
    ///     }
    ///     let lost = replies.len() - granted + replies.failed().len() + replies.skipped();
    ///     (nodes - lost < majority).then_some(false)
    /// }
    ///
    /// let mut replies = Replies::of(3);
    /// replies.extend([(NodeId::new(1), false)]);
    /// assert_eq!(lock_qf(&mut replies), None);
    /// assert_eq!(lock_qf(&mut replies.with_failed([3])), Some(false));
    /// ```
    pub fn failed(&mut self) -> &[NodeId] {
        self.observes_failures = true;
        &self.failed
    }

    /// Records that `nodes` more nodes were skipped.
    pub(crate) fn skip(&mut self, nodes: usize) {
        // Distinct nodes have distinct 32-bit ids, so their number fits.
        self.skipped += nodes as u32;
    }

    /// Returns the number of nodes in the configuration that were not [skipped](Self::skipped).
    pub fn asked(&self) -> usize {
        self.nodes - self.skipped()
    }

    /// Returns the number of nodes for which the per-node function returned no request.
    pub fn skipped(&self) -> usize {
        self.skipped as usize
    }

    /// Returns whether the replies come from more than half of the configuration's nodes.
    ///
    /// Skipped nodes count towards the total, and each sender counts once. The total is that of the
    /// call's own configuration, so it follows membership changes. See [`form`](Self::form) for
    /// other quorums.
    pub fn is_majority(&self) -> bool {
        self.distinct_nodes() > self.nodes / 2
    }

    /// Returns whether the replies form a quorum of `system`.
    ///
    /// Each sender counts once. Senders outside the system are ignored. To count only some replies,
    /// use [`form_with`](Self::form_with).
    ///
    /// ```
    /// use gorums_runtime::quorum::Quorums;
    /// use gorums_runtime::{NodeId, Replies};
    ///
    /// let nodes = [1, 2, 3, 4].map(NodeId::new);
    /// let rows = Quorums::row([&nodes[..2], &nodes[2..]].map(|row| row.iter().copied()))?;
    /// let mut replies = Replies::from_iter([(nodes[0], "a"), (nodes[2], "b")]);
    /// assert!(!replies.form(&rows));
    /// replies.extend([(nodes[3], "c")]);
    /// assert!(replies.form(&rows));
    /// # Ok::<(), gorums_runtime::quorum::QuorumError>(())
    /// ```
    #[doc(alias = "is_quorum")]
    pub fn form(&mut self, system: &(impl QuorumSystem<Node = NodeId> + ?Sized)) -> bool {
        let universe = system.universe();
        let is_quorum = system.is_quorum(self.senders(universe));
        if is_quorum {
            self.assess_outage(system);
        }

        // If replies were taken, the nodes that replied may still be a quorum.
        let is_short = !is_quorum && self.replies.len() == self.arrived;
        self.shortage = is_short.then(|| Shortage::Quorum(universe.len()));
        is_quorum
    }

    /// Returns the set of senders, updating the cache with any new replies.
    pub(crate) fn senders(&mut self, universe: &Universe<NodeId>) -> &NodeSet {
        let cached = self
            .senders
            .take()
            .filter(|senders| senders.universe.is(universe) || senders.universe == *universe);
        let mut senders = cached.unwrap_or_else(|| {
            Box::new(Senders {
                universe: universe.clone(),
                nodes: NodeSet::with_room_for(universe.len()),
                counted: 0,
            })
        });

        let positions = self.replies[senders.counted..]
            .iter()
            .filter_map(|(node, _)| universe.position(node));
        senders.nodes.extend(positions);
        senders.counted = self.replies.len();
        &self.senders.insert(senders).nodes
    }

    /// Adds a reply of `bytes` bytes. Returns whether it is the node's first reply.
    #[inline]
    pub(crate) fn push(
        &mut self,
        node: NodeId,
        reply: T,
        bytes: usize,
    ) -> Result<bool, ReplyLimitExceeded> {
        let is_first = match &mut self.buffer_usage {
            Some(buffer_usage) => buffer_usage.add(node, bytes)?,
            None => true,
        };
        self.replies.push((node, reply));
        self.arrived += 1;
        Ok(is_first)
    }

    /// Returns the number of nodes that have replied, including those whose replies were taken.
    pub(crate) fn replied(&self) -> usize {
        match &self.buffer_usage {
            Some(buffer_usage) => buffer_usage.replied(),
            None => self.arrived,
        }
    }

    /// Returns whether at least `nodes` nodes have replied.
    pub(crate) fn reaches_threshold(&mut self, nodes: usize) -> bool {
        let suffices = self.replied() >= nodes;
        self.shortage = (!suffices).then_some(Shortage::Nodes(nodes));
        suffices
    }

    /// Records that no quorum agrees on any of this many `keys`, or with `None`, that one does.
    pub(in crate::client) fn set_disagreement(&mut self, keys: Option<usize>) {
        self.shortage = keys.map(Shortage::Agreement);
    }

    /// Removes and returns the replies of the nodes that are `selected`. The method must be unary.
    pub(in crate::client) fn take_from(&mut self, selected: impl Fn(NodeId) -> bool) -> Self {
        let mut taken = std::mem::take(self);
        taken.senders = None;
        self.extend(taken.replies.extract_if(.., |(node, _)| !selected(*node)));
        taken
    }

    /// Returns the requirement that the last quorum check did not meet.
    pub(crate) fn shortage(&self) -> Option<Shortage> {
        self.shortage
    }

    /// Returns the number of replies so far, including those that were taken.
    pub(crate) fn arrived(&self) -> usize {
        self.arrived
    }

    /// Returns the number of replies.
    pub fn len(&self) -> usize {
        self.replies.len()
    }

    /// Returns the number of distinct senders. Use this instead of [`len`](Self::len) to count a
    /// quorum.
    pub fn distinct_nodes(&self) -> usize {
        match &self.buffer_usage {
            Some(buffer_usage) if self.replies.len() == self.arrived => buffer_usage.replied(),
            None if self.has_distinct_senders => self.replies.len(),
            _ => self.node_ids().collect::<HashSet<_>>().len(),
        }
    }

    /// Returns whether there are no replies.
    pub fn is_empty(&self) -> bool {
        self.replies.is_empty()
    }

    /// Iterates over the senders and their replies, in arrival order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (NodeId, &T)> + ExactSizeIterator {
        self.replies.iter().map(|(node, reply)| (*node, reply))
    }

    /// Iterates over the replies, in arrival order.
    pub fn messages(&self) -> impl DoubleEndedIterator<Item = &T> + ExactSizeIterator {
        self.replies.iter().map(|(_, reply)| reply)
    }

    /// Iterates over the senders, in arrival order.
    pub fn node_ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + ExactSizeIterator {
        self.replies.iter().map(|(node, _)| *node)
    }

    /// Returns the latest reply from `node`.
    pub fn get(&self, node: NodeId) -> Option<&T> {
        self.iter()
            .rev()
            .find(|(from, _)| *from == node)
            .map(|(_, reply)| reply)
    }

    /// Returns the reply that arrived last, and its sender. That reply may be stale.
    pub fn latest(&self) -> Option<(NodeId, &T)> {
        self.iter().next_back()
    }

    /// Removes and returns the latest reply from `node`.
    pub fn take(&mut self, node: NodeId) -> Option<T> {
        let index = self.replies.iter().rposition(|(from, _)| *from == node)?;
        Some(self.remove(index))
    }

    /// Removes and returns the reply that arrived first.
    pub fn take_first(&mut self) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        Some(self.remove(0))
    }

    /// Removes and returns the reply that arrived last. That reply may be stale; for the newest
    /// state, use [`take_max_by_key`](Self::take_max_by_key).
    pub fn take_latest(&mut self) -> Option<T> {
        let last = self.len().checked_sub(1)?;
        Some(self.remove(last))
    }

    /// Removes and returns the reply with the maximum key.
    ///
    /// On a tie, the reply that arrived last wins. So give different values different keys, such as
    /// a timestamp and a writer's id.
    pub fn take_max_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) -> Option<T> {
        let index = (0..self.len()).max_by_key(|&index| key(&self.replies[index].1))?;
        Some(self.remove(index))
    }

    /// Removes and returns the reply with the minimum key. On a tie, the reply that arrived first
    /// wins.
    pub fn take_min_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) -> Option<T> {
        let index = (0..self.len()).min_by_key(|&index| key(&self.replies[index].1))?;
        Some(self.remove(index))
    }

    /// Removes and returns all replies, in arrival order.
    pub fn take_all(&mut self) -> Vec<(NodeId, T)> {
        self.senders = None;
        if let Some(buffer_usage) = &mut self.buffer_usage {
            buffer_usage.remove_all();
        }
        std::mem::take(&mut self.replies)
    }

    fn remove(&mut self, index: usize) -> T {
        let (node, reply) = self.replies.remove(index);
        self.senders = None;
        if let Some(buffer_usage) = &mut self.buffer_usage {
            buffer_usage.remove(node, index);
        }
        reply
    }
}

/// Compares the replies, their senders and their order.
impl<T: PartialEq> PartialEq for Replies<T> {
    fn eq(&self, other: &Self) -> bool {
        self.replies == other.replies
    }
}

impl<T: Eq> Eq for Replies<T> {}

impl<T> Default for Replies<T> {
    fn default() -> Self {
        Self::of(0)
    }
}

/// Yields the senders and their replies, in arrival order.
impl<T> IntoIterator for Replies<T> {
    type Item = (NodeId, T);
    type IntoIter = vec::IntoIter<(NodeId, T)>;

    fn into_iter(self) -> Self::IntoIter {
        self.replies.into_iter()
    }
}

impl<'a, T> IntoIterator for &'a Replies<T> {
    type Item = (NodeId, &'a T);
    type IntoIter = iter::Map<slice::Iter<'a, (NodeId, T)>, fn(&'a (NodeId, T)) -> Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.replies.iter().map(|(node, reply)| (*node, reply))
    }
}

/// Lets a quorum function write `for (node, reply) in replies`. It takes no reply.
impl<'a, T> IntoIterator for &'a mut Replies<T> {
    type Item = (NodeId, &'a T);
    type IntoIter = <&'a Replies<T> as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        (&*self).into_iter()
    }
}

/// Collects replies for a configuration that consists of their senders. Use it to test a quorum
/// function.
impl<T> FromIterator<(NodeId, T)> for Replies<T> {
    fn from_iter<I: IntoIterator<Item = (NodeId, T)>>(replies: I) -> Self {
        let mut all = Self::default();
        all.extend(replies);
        all
    }
}

/// Appends replies as if they had just arrived.
impl<T> Extend<(NodeId, T)> for Replies<T> {
    fn extend<I: IntoIterator<Item = (NodeId, T)>>(&mut self, replies: I) {
        self.has_distinct_senders = false;
        for (node, reply) in replies {
            self.replies.push((node, reply));
            self.arrived += 1;
        }
        if self.arrived > self.nodes {
            self.nodes = self.nodes.max(self.distinct_nodes());
        }
    }
}

#[cfg(test)]
mod tests {
    use gorums_quorum::Quorums;

    use super::*;

    fn replies(messages: &[u32]) -> Replies<u32> {
        (1..)
            .map(NodeId::new)
            .zip(messages.iter().copied())
            .collect()
    }

    #[test]
    fn take_preserves_arrival_order() {
        let mut replies = replies(&[10, 30, 20]);
        assert_eq!(replies.take(NodeId::new(1)), Some(10));
        assert_eq!(replies.messages().copied().collect::<Vec<_>>(), [30, 20]);
        assert_eq!(
            replies.node_ids().collect::<Vec<_>>(),
            [NodeId::new(2), NodeId::new(3)]
        );
    }

    #[test]
    fn loops_yield_senders_and_replies_in_arrival_order() {
        let mut all = replies(&[30, 10]);
        let expected = [(NodeId::new(1), 30), (NodeId::new(2), 10)];
        let borrowed = expected.each_ref().map(|(node, reply)| (*node, reply));
        assert_eq!(Vec::from_iter(&mut all), borrowed);
        assert_eq!(Vec::from_iter(&all), borrowed);
        assert_eq!(Vec::from_iter(all), expected);
    }

    #[test]
    fn ties_take_latest_max_and_oldest_min() {
        let all = Replies::from_iter([(NodeId::new(1), ("a", 1)), (NodeId::new(2), ("b", 1))]);
        assert_eq!(all.clone().take_max_by_key(|reply| reply.1), Some(("b", 1)));
        assert_eq!(all.clone().take_min_by_key(|reply| reply.1), Some(("a", 1)));
    }

    #[test]
    fn lookup_by_node_returns_its_latest_reply() {
        let mut all = Replies::from_iter([(NodeId::new(1), 1), (NodeId::new(1), 2)]);
        assert_eq!(all.get(NodeId::new(1)), Some(&2));
        assert_eq!(all.take(NodeId::new(1)), Some(2));
        assert_eq!(all.get(NodeId::new(1)), Some(&1));
    }

    #[test]
    fn repeated_sender_counts_once() {
        let mut all = Replies::from_iter([1, 2, 1, 1].map(|node| (NodeId::new(node), node)));
        assert_eq!((all.len(), all.distinct_nodes()), (4, 2));
        all.take(NodeId::new(2));
        assert_eq!(all.distinct_nodes(), 1);
    }

    #[test]
    fn reply_limit_is_per_node_and_take_frees_capacity() {
        let limit = Capacity {
            messages: 2,
            bytes: 100,
        };
        let bad = NodeId::new(1);
        let good = NodeId::new(2);
        let mut replies = Replies::of(3);
        replies.allow_streams(limit);
        let push = |replies: &mut Replies<_>, node, bytes| replies.push(node, bytes, bytes).ok();

        assert_eq!(push(&mut replies, bad, 10), Some(true));
        assert_eq!(push(&mut replies, bad, 20), Some(false));
        assert_eq!(push(&mut replies, bad, 30), None);
        assert_eq!(push(&mut replies, good, 60), Some(true));
        assert_eq!(push(&mut replies, good, 60), None);
        assert_eq!((replies.replied(), replies.distinct_nodes()), (2, 2));

        assert_eq!(replies.take_first(), Some(10));
        assert_eq!(push(&mut replies, bad, 40), Some(false));
        assert_eq!(replies.take(good), Some(60));
        assert_eq!((replies.replied(), replies.distinct_nodes()), (2, 1));

        assert_eq!(replies.take_all().len(), 2);
        assert_eq!(push(&mut replies, bad, 100), Some(false));
    }

    #[test]
    fn majority_counts_skipped_nodes() {
        let mut replies = Replies::of(4);
        replies.extend([1, 1, 1, 2].map(|node| (NodeId::new(node), ())));
        assert!(!replies.is_majority());

        replies.skip(1);
        assert!(!replies.is_majority());
        assert_eq!((replies.asked(), replies.skipped()), (3, 1));

        replies.extend([(NodeId::new(3), ())]);
        assert!(replies.is_majority());
    }

    #[test]
    fn taken_replies_do_not_count_towards_a_quorum() {
        let majority = Quorums::majority([1, 2, 3].map(NodeId::new));
        let mut replies = Replies::from_iter([1, 1, 4].map(|node| (NodeId::new(node), node)));
        assert!(!replies.form(&majority));

        replies.extend([(NodeId::new(2), 2)]);
        assert!(replies.form(&majority));
        assert!(!replies.form(&Quorums::all([1, 2, 3].map(NodeId::new))));

        replies.take(NodeId::new(2));
        assert!(!replies.form(&majority));
        replies.extend([(NodeId::new(3), 3)]);
        assert!(replies.form(&majority));

        replies.take_all();
        assert!(!replies.form(&majority));
    }

    #[test]
    fn take_from_empty_returns_none() {
        let mut none = Replies::<u32>::default();
        assert!(none.is_empty());
        assert_eq!(none.latest(), None);
        assert_eq!(none.take_first(), None);
        assert_eq!(none.take_latest(), None);
        assert_eq!(none.take_max_by_key(|reply| *reply), None);
        assert_eq!(none.take_min_by_key(|reply| *reply), None);
        assert_eq!(none.take_all(), []);
    }

    #[test]
    fn take_methods_follow_arrival_order() {
        let mut all = replies(&[1, 2, 3, 4]);
        assert_eq!(all.latest(), Some((NodeId::new(4), &4)));
        assert_eq!(all.take_first(), Some(1));
        assert_eq!(all.take_latest(), Some(4));
        assert_eq!(all.take_all(), [(NodeId::new(2), 2), (NodeId::new(3), 3)]);
        assert!(all.is_empty());
    }

    #[test]
    fn node_that_extend_repeats_counts_once() {
        let node = NodeId::new(1);
        let mut replies = Replies::for_call(3);
        assert!(replies.push(node, "received", 0).is_ok());
        replies.extend([(node, "added")]);
        assert_eq!(replies.distinct_nodes(), 1);
        assert!(!replies.is_majority());
    }

    #[test]
    fn streaming_node_counts_once_in_a_users_collection() {
        let mut replies = Replies::of(3);
        for reply in ["first", "second"] {
            assert!(replies.push(NodeId::new(1), reply, 0).is_ok());
        }
        assert!(!replies.is_majority());
    }
}
