//! The quorum checks that judge each node by its latest reply.

use gorums_quorum::{NodeSet, QuorumSystem, Universe};

use super::Replies;
use crate::rpc::NodeId;

impl<T> Replies<T> {
    /// Returns whether the nodes whose latest reply `counts` form a quorum of `system`.
    ///
    /// Senders outside the system are ignored, as are nodes whose whole stream was empty.
    /// [`can_form`](crate::Progress::can_form) tells
    /// whether such a quorum is still possible. It considers all replies of a streaming node, so
    /// keep only each node's latest if a node can withdraw a reply that counts.
    ///
    /// Each run applies `counts` to all senders again, so a call's cost grows with the square of
    /// its nodes.
    ///
    /// ```
    /// use gorums_runtime::{NodeId, testing};
    ///
    /// let mut votes = testing::replies(3, ["yes", "no"]);
    /// let majority = votes.majority();
    /// assert!(!votes.form_with(&majority, |vote| *vote == "yes"));
    /// votes.extend([(NodeId::new(3), "yes")]);
    /// assert!(votes.form_with(&majority, |vote| *vote == "yes"));
    /// ```
    pub fn form_with(
        &self,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
        mut counts: impl FnMut(&T) -> bool,
    ) -> bool {
        let mut counting = NodeSet::new();
        for (position, reply) in self.latest_of_each(system.universe()) {
            if counts(reply) {
                counting.insert(position);
            }
        }

        let is_quorum = system.is_quorum(&counting);
        if is_quorum {
            self.assess_outage(system);
        }
        is_quorum
    }

    /// Returns the key on which a quorum of `system` agrees, whichever node replied last.
    ///
    /// Only each node's latest reply counts. If quorums agree on several keys, this returns the key
    /// whose quorum those replies complete first. Senders outside the system are ignored.
    ///
    /// The key may borrow from the reply, or be the reply: `|reply| reply`. **Build the result from
    /// the key alone.** The latest reply may disagree, and a Byzantine node can match the key while
    /// it forges the other fields. A key that contains a NaN agrees with no other.
    ///
    /// Each run applies `key` to all senders again, and compares it with the keys so far. For a
    /// `quorumcall` method, [`matching`](crate::AggregateCall::matching) computes each key once, and
    /// fails the call as soon as no key can reach a quorum.
    ///
    /// ```
    /// use gorums_runtime::quorum::Quorums;
    /// use gorums_runtime::{NodeId, testing};
    ///
    /// let nodes = [1, 2, 3, 4].map(NodeId::new);
    /// let most_correct = Quorums::most_correct(1, nodes)?;
    /// let replies = testing::replies(4, [7, 7, 7, 6]);
    /// assert_eq!(replies.find_agreed(&most_correct, |reply| reply), Some(&7));
    /// # Ok::<(), gorums_runtime::quorum::QuorumError>(())
    /// ```
    pub fn find_agreed<'a, K: PartialEq>(
        &'a self,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
        mut key: impl FnMut(&'a T) -> K,
    ) -> Option<K> {
        let mut groups: Vec<(K, NodeSet)> = Vec::new();
        for (position, reply) in self.latest_of_each(system.universe()) {
            let key = key(reply);
            let mut agreeing = match groups.iter().position(|(other, _)| *other == key) {
                Some(index) => groups.swap_remove(index).1,
                None => NodeSet::new(),
            };
            agreeing.insert(position);

            if system.is_quorum(&agreeing) {
                self.assess_outage(system);
                return Some(key);
            }
            groups.push((key, agreeing));
        }
        None
    }

    /// Returns the position and the latest reply of each sender in `universe`, in the arrival order
    /// of those replies.
    fn latest_of_each(&self, universe: &Universe<NodeId>) -> Vec<(usize, &T)> {
        let mut seen = NodeSet::new();
        let mut latest = Vec::new();
        for (node, reply) in self.iter().rev() {
            if let Some(position) = universe.position(&node)
                && seen.insert(position)
            {
                latest.push((position, reply));
            }
        }

        latest.reverse();
        latest
    }
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;
    use gorums_quorum::Quorums;

    use super::*;
    use crate::testing::replies;

    const NODES: u32 = 5;

    /// Draws a threshold, and replies from repeated senders and from one outside the system.
    fn draw(seed: u64) -> (usize, Vec<(NodeId, u8)>) {
        let mut rng = Rng::with_seed(seed);
        let threshold = rng.usize(1..=NODES as usize);
        let len = rng.usize(..10);
        let arrivals = (0..len).map(|_| (NodeId::new(rng.u32(1..=NODES + 1)), rng.u8(..3)));
        (threshold, arrivals.collect())
    }

    /// Returns the replies of the system's nodes that no later reply has replaced.
    fn standing(arrivals: &[(NodeId, u8)]) -> Vec<u8> {
        let mut standing: Vec<(NodeId, u8)> = Vec::new();
        for &(node, reply) in arrivals.iter().filter(|(node, _)| node.get() <= NODES) {
            standing.retain(|(other, _)| *other != node);
            standing.push((node, reply));
        }
        standing.into_iter().map(|(_, reply)| reply).collect()
    }

    #[test]
    fn checks_match_a_count_of_the_latest_replies() {
        for seed in 0..2000 {
            let (threshold, arrivals) = draw(seed);
            let system = Quorums::at_least(threshold, (1..=NODES).map(NodeId::new));
            let system = system.expect("a valid threshold");
            let standing = standing(&arrivals);
            let mut replies = Replies::of(NODES as usize);
            replies.extend(arrivals);

            let positive = standing.iter().filter(|reply| **reply > 0).count();
            let is_formed = replies.form_with(&system, |reply| *reply > 0);
            assert_eq!(is_formed, positive >= threshold, "seed {seed}");

            let mut votes = [0; 3];
            let first_complete = standing.iter().find(|reply| {
                votes[usize::from(**reply)] += 1;
                votes[usize::from(**reply)] == threshold
            });
            let agreed = replies.find_agreed(&system, |reply| reply);
            assert_eq!(agreed, first_complete, "seed {seed}");
        }
    }

    #[test]
    fn reply_without_eq_can_be_its_key_and_nan_agrees_with_no_other() {
        let system = Quorums::majority([1, 2, 3].map(NodeId::new));
        let agreeing = replies(3, [0.5, f64::NAN, 0.5]);
        assert_eq!(agreeing.find_agreed(&system, |reply| reply), Some(&0.5));

        let undefined = replies(3, [f64::NAN; 3]);
        assert_eq!(undefined.find_agreed(&system, |reply| reply), None);
    }

    #[test]
    fn agreement_is_found_before_a_dissenter() {
        let system = Quorums::majority([1, 2, 3, 4].map(NodeId::new));
        let replies = replies(4, [7, 7, 7, 6]);
        assert_eq!(replies.find_agreed(&system, |reply| *reply), Some(7));
    }
}
