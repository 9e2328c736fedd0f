//! The collection of replies that is passed to a quorum function.

mod agreement;
mod counting;

use std::collections::HashSet;
use std::sync::Arc;
use std::{iter, slice, vec};

use gorums_quorum::{NodeSet, QuorumSystem, Quorums, Universe};

use super::outage::Outage;
use super::streams::Streams;
use crate::client::configuration::Voters;
use crate::rpc::{NodeId, StreamCounting};
use crate::wire::Capacity;

/// The replies of a call so far, with their senders, in arrival order.
///
/// A quorum function inspects the replies and, once it has enough, moves its result out with one of
/// the `take` methods. Taking a reply removes it, so do that only when you decide.
///
/// If a method streams its replies, one node may send any number of them. [`form`](Self::form) and
/// [`distinct_nodes`](Self::distinct_nodes) count nodes, not replies. With
/// [`whole_streams`](crate::AggregateCall::whole_streams), they and
/// [`is_majority`](Self::is_majority) also count a node whose stream was empty.
///
/// To see failures, fail early or wait, a function also takes the call's
/// [`Progress`](crate::Progress).
///
/// ```
/// use gorums_runtime::{Replies, testing};
///
/// struct State { value: &'static str, timestamp: u64 }
///
/// /// Returns the newest state of a majority.
/// fn read_qf(replies: &mut Replies<State>) -> Option<State> {
///     if !replies.is_majority() {
///         return None;
///     }
///     replies.take_max_by_key(|state| state.timestamp)
/// }
///
/// let old = || State { value: "old", timestamp: 1 };
/// let new = State { value: "new", timestamp: 2 };
/// assert!(read_qf(&mut testing::replies(3, [old()])).is_none());
///
/// let newest = read_qf(&mut testing::replies(3, [new, old()]));
/// assert_eq!(newest.map(|state| state.value), Some("new"));
/// ```
#[derive(Clone, Debug)]
pub struct Replies<T> {
    replies: Vec<(NodeId, T)>,
    /// The nodes that count without a reply, because their whole streams were empty.
    empty_streams: Vec<NodeId>,
    voters: Arc<Voters>,
    /// The number of nodes that the per-node function skipped.
    skipped: usize,
    /// The fewest nodes with which a built-in ending may succeed.
    min_nodes: usize,
    /// Whether a node can have several replies here.
    streams_replies: bool,
    /// The number of replies that have counted, including those that were taken.
    arrived: usize,
    /// Whether the user may have added replies, which can repeat a node or come from any other.
    is_extended: bool,
    /// Set while a call adds streamed replies.
    streams: Option<Box<Streams>>,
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
    /// Whole streams from this many nodes.
    Streams(usize),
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
    /// Creates an empty collection for a configuration of the nodes 1 to `nodes`. Use it to test a
    /// quorum function.
    pub fn of(nodes: usize) -> Self {
        let ids = (1..).map(NodeId::new).take(nodes);
        Self {
            is_extended: true,
            ..Self::for_call(&Arc::new(Voters::new(ids)))
        }
    }

    /// Creates the collection of a call in which each node replies at most once.
    #[inline]
    pub(in crate::client) fn for_call(voters: &Arc<Voters>) -> Self {
        Self {
            replies: Vec::with_capacity(voters.nodes().len()),
            empty_streams: Vec::new(),
            voters: Arc::clone(voters),
            skipped: 0,
            min_nodes: 0,
            streams_replies: false,
            arrived: 0,
            is_extended: false,
            streams: None,
            senders: None,
            shortage: None,
            outage: None,
        }
    }

    /// Lets each node reply more than once, and buffer replies up to `limit`.
    pub(in crate::client) fn allow_streams(
        &mut self,
        limit: Capacity,
        counting: Option<StreamCounting>,
    ) {
        self.streams = Some(Streams::new(limit, counting));
        self.streams_replies = counting != Some(StreamCounting::UntilFirstReply);
    }

    /// Lets [`can_form`](crate::Progress::can_form) expect further replies from the senders that
    /// have not failed. Use it to test the quorum function of a method that streams its replies.
    pub fn with_open_streams(mut self) -> Self {
        self.streams_replies = true;
        self
    }

    pub(in crate::client) fn streams_replies(&self) -> bool {
        self.streams_replies
    }

    pub(in crate::client) fn voters(&self) -> &Voters {
        &self.voters
    }

    /// Records that the call starts during `outage`.
    pub(in crate::client) fn set_outage(&mut self, outage: Arc<Outage>) {
        self.outage = Some(outage);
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

    /// Records that `nodes` more nodes were skipped.
    pub(crate) fn skip(&mut self, nodes: usize) {
        self.skipped += nodes;
    }

    /// Returns the number of nodes in the configuration that were not [skipped](Self::skipped).
    pub fn asked(&self) -> usize {
        self.voters.nodes().len().saturating_sub(self.skipped)
    }

    /// Returns the number of nodes for which the per-node function returned no request.
    pub fn skipped(&self) -> usize {
        self.skipped
    }

    /// Returns whether the replies come from more than half of the configuration's nodes, and also
    /// of its base if it is a [subset](crate::Configuration).
    ///
    /// Skipped nodes count towards the total, and each sender counts once. This is the same as
    /// [`form`](Self::form) with [`majority`](Self::majority), but faster.
    #[inline]
    pub fn is_majority(&self) -> bool {
        if self.is_extended {
            let majority = self.majority();
            return majority.is_quorum(&self.counted_in(&majority));
        }
        self.distinct_nodes() >= self.voters.majority_size()
    }

    /// Returns the [majorities](crate::Configuration::majority) of the call's configuration.
    ///
    /// Unlike a system that the quorum spec stores, these follow changes of the members.
    ///
    /// ```
    /// use gorums_runtime::testing;
    ///
    /// let votes = testing::replies(3, ["yes", "no", "yes"]);
    /// assert!(votes.form_with(&votes.majority(), |vote| *vote == "yes"));
    /// ```
    pub fn majority(&self) -> Quorums<NodeId> {
        self.voters.majority()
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
    /// let mut replies = Replies::of(4);
    /// replies.extend([(nodes[0], "a"), (nodes[2], "b")]);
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
        let is_short = !is_quorum && self.replies.len() >= self.arrived;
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
            let mut nodes = NodeSet::with_room_for(universe.len());
            let empty_streams = self.empty_streams.iter();
            nodes.extend(empty_streams.filter_map(|node| universe.position(node)));
            Box::new(Senders {
                universe: universe.clone(),
                nodes,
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

    /// Records that no quorum agrees on any of this many `keys`, or with `None`, that one does.
    pub(in crate::client) fn set_disagreement(&mut self, keys: Option<usize>) {
        self.shortage = keys.map(Shortage::Agreement);
    }

    /// Removes and returns the replies whose senders are `selected`, which sees them in order.
    pub(in crate::client) fn take_from(
        &mut self,
        mut selected: impl FnMut(NodeId) -> bool,
    ) -> Self {
        let mut taken = self.take_collection();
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
        match (self.is_extended, &self.streams) {
            (false, None) if !self.streams_replies => self.replies.len(),
            (false, Some(streams))
                if self.replies.len() == self.arrived && !self.counts_whole_streams() =>
            {
                streams.usage.replied()
            }
            _ => self.counted_nodes().collect::<HashSet<_>>().len(),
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

    /// Returns the reply that arrived last, and its sender. For the newest state, use
    /// [`take_max_by_key`](Self::take_max_by_key).
    pub fn last_arrived(&self) -> Option<(NodeId, &T)> {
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
        self.empty_streams.clear();
        if let Some(streams) = &mut self.streams {
            streams.usage.remove_all();
        }
        std::mem::take(&mut self.replies)
    }

    /// Removes all replies, and returns them as a collection that knows the same configuration.
    ///
    /// ```
    /// use gorums_runtime::Replies;
    ///
    /// fn majority_qf<T>(replies: &mut Replies<T>) -> Option<Replies<T>> {
    ///     replies.is_majority().then(|| replies.take_collection())
    /// }
    /// ```
    #[inline]
    pub fn take_collection(&mut self) -> Self {
        Self {
            senders: self.senders.take(),
            empty_streams: std::mem::take(&mut self.empty_streams),
            replies: self.take_all(),
            voters: Arc::clone(&self.voters),
            streams: None,
            outage: self.outage.clone(),
            ..*self
        }
    }

    /// Removes the replies for which `keep` returns `false`. They no longer count towards a quorum,
    /// or towards the [`reply_limit`](crate::ManagerBuilder::reply_limit).
    ///
    /// `keep` sees each reply once, in arrival order. Afterwards, only the nodes with a reply count,
    /// and so no node whose stream was empty.
    ///
    /// ```
    /// use gorums_runtime::testing;
    ///
    /// let mut votes = testing::replies(3, ["yes", "no"]);
    /// votes.retain(|_, vote| *vote == "yes");
    /// assert!(!votes.is_majority());
    /// ```
    pub fn retain(&mut self, mut keep: impl FnMut(NodeId, &T) -> bool) {
        self.senders = None;
        self.empty_streams.clear();

        let mut index = 0;
        self.replies.retain(|(node, reply)| {
            let is_kept = keep(*node, reply);
            if is_kept {
                index += 1;
            } else if let Some(streams) = &mut self.streams {
                streams.usage.remove(index);
            }
            is_kept
        });
    }

    fn remove(&mut self, index: usize) -> T {
        let (_, reply) = self.replies.remove(index);
        self.senders = None;
        if let Some(streams) = &mut self.streams {
            streams.usage.remove(index);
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

/// Appends replies as if they had just arrived. The configuration stays the same.
impl<T> Extend<(NodeId, T)> for Replies<T> {
    fn extend<I: IntoIterator<Item = (NodeId, T)>>(&mut self, replies: I) {
        self.is_extended = true;
        for reply in replies {
            self.replies.push(reply);
            if let Some(streams) = &mut self.streams {
                streams.usage.add_free();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{RefUnwindSafe, UnwindSafe};

    use super::*;

    const _: () = {
        const fn has_auto_traits<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
        has_auto_traits::<Replies<u8>>();
    };

    fn replies(messages: &[u32]) -> Replies<u32> {
        crate::testing::replies(4, messages.iter().copied())
    }

    fn collect<T>(replies: impl IntoIterator<Item = (NodeId, T)>) -> Replies<T> {
        let mut all = Replies::of(3);
        all.extend(replies);
        all
    }

    /// Adds a reply as a call does. Returns whether it is the node's first, or `None` at the limit.
    fn receive<T>(replies: &mut Replies<T>, node: NodeId, reply: T, bytes: usize) -> Option<bool> {
        let is_first = replies.charge(node, bytes).ok()?;
        replies.push(node, reply, bytes);
        Some(is_first)
    }

    fn for_call<T>() -> Replies<T> {
        Replies::for_call(&Arc::new(Voters::new([1, 2, 3].map(NodeId::new))))
    }

    #[test]
    fn extend_and_take_collection_keep_the_configuration() {
        let mut all = collect([1, 7, 8, 9].map(|node| (NodeId::new(node), ())));
        assert!(!all.is_majority());
        assert_eq!(all.asked(), 3);

        let mut taken = all.take_collection();
        all.extend([(NodeId::new(1), ())]);
        assert!(!all.is_majority());
        taken.extend([(NodeId::new(2), ())]);
        assert!(taken.is_majority());
    }

    #[test]
    fn retain_frees_exactly_the_capacity_of_the_removed_replies() {
        let limit = Capacity {
            messages: 10,
            bytes: 100,
        };
        let node = NodeId::new(1);
        let mut replies = for_call();
        replies.allow_streams(limit, None);

        replies.extend([(node, 0)]);
        for bytes in [10, 50, 30] {
            assert!(receive(&mut replies, node, bytes, bytes).is_some());
        }
        replies.retain(|_, bytes| ![0, 50].contains(bytes));

        assert_eq!(Vec::from_iter(replies.messages().copied()), [10, 30]);
        assert!(receive(&mut replies, node, 61, 61).is_none());
        assert!(receive(&mut replies, node, 60, 60).is_some());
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
        let all = collect([(NodeId::new(1), ("a", 1)), (NodeId::new(2), ("b", 1))]);
        assert_eq!(all.clone().take_max_by_key(|reply| reply.1), Some(("b", 1)));
        assert_eq!(all.clone().take_min_by_key(|reply| reply.1), Some(("a", 1)));
    }

    #[test]
    fn lookup_by_node_returns_its_latest_reply() {
        let mut all = collect([(NodeId::new(1), 1), (NodeId::new(1), 2)]);
        assert_eq!(all.get(NodeId::new(1)), Some(&2));
        assert_eq!(all.take(NodeId::new(1)), Some(2));
        assert_eq!(all.get(NodeId::new(1)), Some(&1));
    }

    #[test]
    fn repeated_sender_counts_once() {
        let mut all = collect([1, 2, 1, 1].map(|node| (NodeId::new(node), node)));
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
        let mut replies = for_call();
        replies.allow_streams(limit, None);
        let push = |replies: &mut Replies<_>, node, bytes| receive(replies, node, bytes, bytes);

        assert_eq!(push(&mut replies, bad, 10), Some(true));
        assert_eq!(push(&mut replies, bad, 20), Some(false));
        assert_eq!(push(&mut replies, bad, 30), None);
        assert_eq!(push(&mut replies, good, 60), Some(true));
        assert_eq!(push(&mut replies, good, 60), None);
        assert_eq!((replies.counted(), replies.distinct_nodes()), (2, 2));

        assert_eq!(replies.take_first(), Some(10));
        assert_eq!(push(&mut replies, bad, 40), Some(false));
        assert_eq!(replies.take(good), Some(60));
        assert_eq!((replies.counted(), replies.distinct_nodes()), (2, 1));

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
        let mut replies = collect([1, 1, 4].map(|node| (NodeId::new(node), node)));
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
        let mut none = Replies::<u32>::of(3);
        assert!(none.is_empty());
        assert_eq!(none.last_arrived(), None);
        assert_eq!(none.take_first(), None);
        assert_eq!(none.take_max_by_key(|reply| *reply), None);
        assert_eq!(none.take_min_by_key(|reply| *reply), None);
        assert_eq!(none.take_all(), []);
    }

    #[test]
    fn take_methods_follow_arrival_order() {
        let mut all = replies(&[1, 2, 3, 4]);
        assert_eq!(all.last_arrived(), Some((NodeId::new(4), &4)));
        assert_eq!(all.take_first(), Some(1));
        assert_eq!(all.take(NodeId::new(4)), Some(4));
        assert_eq!(all.take_all(), [(NodeId::new(2), 2), (NodeId::new(3), 3)]);
        assert!(all.is_empty());
    }

    #[test]
    fn node_that_extend_repeats_counts_once() {
        let node = NodeId::new(1);
        let mut replies = for_call();
        assert!(receive(&mut replies, node, "received", 0).is_some());
        replies.extend([(node, "added")]);
        assert_eq!(replies.distinct_nodes(), 1);
        assert!(!replies.is_majority());
    }

    #[test]
    fn streaming_node_counts_once_in_a_users_collection() {
        let mut replies = Replies::of(3);
        for reply in ["first", "second"] {
            assert!(receive(&mut replies, NodeId::new(1), reply, 0).is_some());
        }
        assert!(!replies.is_majority());
    }
}
