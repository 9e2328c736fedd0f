//! The methods with which a quorum function sees its call's errors, fails early or waits, and their
//! counterparts for unit tests.

use std::time::Duration;

use gorums_quorum::{NodeSet, QuorumSystem};

use super::Replies;
use crate::client::decide::function_state;
use crate::client::decide::losses::{absent, is_within_reach, positions};
use crate::client::node_state::NodeError;
use crate::rpc::NodeId;

impl<T> Replies<T> {
    /// Returns the errors of the failed nodes, in order of failure. A node that will be retried has
    /// not failed yet.
    ///
    /// The result borrows the collection mutably. To use the replies beside it, take a copy with
    /// `errors().to_vec()`.
    ///
    /// If nodes may lie, believe an error only once it has come from more nodes than may be faulty.
    ///
    /// Once a quorum function has called this method, it also runs after each later failure. To run
    /// it on failures before the first reply as well, let it [observe the call's
    /// progress](crate::CallOptions::observe_progress). A skipped node or the end of a reply stream
    /// is no failure, and has no error.
    ///
    /// A single error may come from a stale or misconfigured node, so let errors decide only once
    /// the quorum is out of reach. Even after `BackOff`, some nodes may have handled the request:
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::quorum::Quorums;
    /// # use gorums_runtime::{AggregateCall, Method, NodeId};
    /// # async fn example<M: Method>(call: AggregateCall<M>, majority: Quorums<NodeId>) -> Result<Outcome, QuorumCallError> {
    /// use gorums_runtime::tonic::Code;
    ///
    /// let call = call.observe_progress().quorum(move |replies| {
    ///     if replies.can_form(&majority, |_| true) {
    ///         return replies.form(&majority).then_some(Outcome::Done);
    ///     }
    ///     if replies.errors().iter().any(|error| error.code() == Code::ResourceExhausted) {
    ///         return Some(Outcome::BackOff);
    ///     }
    ///     replies.give_up()
    /// });
    /// call.await
    /// # }
    /// # enum Outcome { Done, BackOff }
    /// ```
    pub fn errors(&mut self) -> &[NodeError] {
        self.observe_losses();
        self.losses.errors()
    }

    /// Returns whether a quorum of `system` is still possible among the nodes whose reply `counts`
    /// and the nodes that may still reply.
    ///
    /// The answer is never `false` while a quorum is possible:
    ///
    /// | A node that | Belongs to a possible quorum |
    /// |---|---|
    /// | has a reply that `counts` | yes, even if its stream has ended or failed since |
    /// | may still reply, or stream further replies | yes |
    /// | has replied, but whose replies were all taken | yes, even if its stream has ended or failed since |
    /// | will send no more, and has sent no reply that `counts` | no |
    /// | is not in the call's configuration | no, unless the configuration has no quorum at all |
    ///
    /// So a node never drops out once it has sent a reply that counts. To ask whether a quorum of
    /// streams is still open, pass `|_| false`, and keep each node's latest reply.
    ///
    /// Absent nodes have an exception, because an early failure would keep the request from the
    /// configuration's nodes. A unit test has no configuration, so mark an absent node with
    /// [`with_failed`](Self::with_failed) there.
    ///
    /// Once a quorum function has called this method, it also runs after each later failure. To run
    /// it on failures before the first reply as well, and on skipped nodes and the ends of streams,
    /// let it [observe the call's progress](crate::CallOptions::observe_progress).
    ///
    /// Each run applies `counts` to all replies again, so a call's cost grows with the square of
    /// its nodes.
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::quorum::Quorums;
    /// # use gorums_runtime::NodeId;
    /// # struct Vote { is_granted: bool }
    /// # async fn example(call: gorums_runtime::calls::EachCall<Vote>, majority: Quorums<NodeId>) -> Result<(), QuorumCallError> {
    /// let is_elected = call.observe_progress().quorum(move |votes| {
    ///     if !votes.can_form(&majority, |vote| vote.is_granted) {
    ///         return Some(false);
    ///     }
    ///     votes.form_with(&majority, |vote| vote.is_granted).then_some(true)
    /// });
    /// println!("elected: {}", is_elected.await?);
    /// # Ok(())
    /// # }
    /// ```
    pub fn can_form(
        &mut self,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
        mut counts: impl FnMut(&T) -> bool,
    ) -> bool {
        self.observe_losses();
        let call = function_state::current_call();
        let streams_replies = match &call {
            Some(call) => call.streams_replies,
            None => self.streams_replies,
        };

        // A lost node that has replied is judged by its replies.
        let ended = positions(system, self.losses.nodes().iter().copied());
        let mut lost = ended.clone();
        lost.subtract(&positions(system, self.losses.replied().iter().copied()));

        let universe = system.universe();
        let mut counting = NodeSet::new();
        for (node, reply) in self.iter() {
            let Some(position) = universe.position(&node) else {
                continue;
            };
            if counts(reply) {
                counting.insert(position);
            } else if !streams_replies || ended.contains(position) {
                lost.insert(position);
            }
        }
        lost.subtract(&counting);

        // A function may have added the reply of an absent node, such as its own.
        let mut absent = match &call {
            Some(call) => absent(system, &call.configuration),
            None => NodeSet::new(),
        };
        absent.subtract(&counting);
        is_within_reach(system, lost, &absent)
    }

    /// Fails the call, and returns `None` for the quorum function to return.
    ///
    /// The call fails as a built-in ending does: with
    /// [`Incomplete`](crate::errors::QuorumCallErrorKind::Incomplete), or at its deadline with
    /// `DeadlineExceeded`. It cancels its pending requests, and the function never runs again. To
    /// let the requests continue, return the failure as a value instead.
    ///
    /// The call's error lacks the errors of slower nodes. To collect those, as for an
    /// [`agreed_cause`](crate::errors::QuorumCallError::agreed_cause), give up only once
    /// [`done_waiting`](Self::done_waiting) is true. A call that has a
    /// [grace period](crate::QuorumCall::grace) collects them by itself.
    ///
    /// If the function still returns a result from the same run, that result decides the call. A
    /// correctable publishes a preliminary value, and then fails.
    ///
    /// Within a call, giving up on any collection fails the whole call, even on a part of the
    /// replies that a helper has built. A unit test of that helper does not show this.
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::quorum::Quorums;
    /// # use gorums_runtime::{AggregateCall, Method, NodeId};
    /// # async fn example<M: Method>(call: AggregateCall<M>, majority: Quorums<NodeId>) -> Result<(), QuorumCallError> {
    /// let call = call.observe_progress().quorum(move |replies| {
    ///     if !replies.can_form(&majority, |_| true) {
    ///         return replies.give_up();
    ///     }
    ///     replies.form(&majority).then_some(())
    /// });
    /// call.await
    /// # }
    /// ```
    pub fn give_up<R>(&mut self) -> Option<R> {
        self.has_given_up = true;
        function_state::give_up();
        None
    }

    /// Returns whether `limit` has passed since the call started, or the call cannot wait any
    /// longer. A wait for [admission](crate::ManagerBuilder::admission_control) counts only in the
    /// steps of `each`.
    ///
    /// After `false`, the quorum function runs again when `limit` has passed, without a new reply.
    /// It runs earlier, and this method returns `true`, if no node is left or the deadline passes.
    /// So a call that has a slow quorum never fails because it waited for a fast one. There is no
    /// such run once the parent call is cancelled or the manager is closed. A
    /// [grace period](crate::QuorumCall::grace) does not extend the wait. A call that is polled
    /// only after `limit` gets `true` at once, even if further replies are ready.
    ///
    /// The wait takes effect only once the function has run. If it must end even when all nodes are
    /// silent, let the function [observe the call's progress](crate::CallOptions::observe_progress).
    ///
    /// Keep `limit` well below the timeout. In a handler, the deadline is also that of its caller.
    /// To give the function a last run at the deadline instead, pass `Duration::MAX`.
    ///
    /// A [thrifty](crate::Thrifty) call that waits contacts its other nodes only after its first
    /// quorum has replied, so build its policy from the fast system.
    ///
    /// **`true` never proves that `limit` has passed.** Do not use this method to wait out a lease,
    /// or for anything else whose safety depends on time.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::quorum::Quorums;
    /// # use gorums_runtime::{AggregateCall, Method, NodeId};
    /// # async fn example<M: Method>(call: AggregateCall<M>, all: Quorums<NodeId>) -> Result<(), QuorumCallError> {
    /// const PATIENCE: Duration = Duration::from_millis(20);
    ///
    /// let call = call.observe_progress().quorum(move |replies| {
    ///     if !replies.is_majority() {
    ///         return None;
    ///     }
    ///     let expects_more = !replies.form(&all) && replies.can_form(&all, |_| true);
    ///     let settles = !expects_more || replies.done_waiting(PATIENCE);
    ///     settles.then(|| replies.take_all())
    /// });
    /// println!("{} replies", call.await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn done_waiting(&mut self, limit: Duration) -> bool {
        let elapsed = self.elapsed.as_deref().copied().unwrap_or_default();
        function_state::done_waiting(limit).unwrap_or(limit <= elapsed)
    }

    /// Marks the nodes of `errors` as failed. Use it to test a quorum function, with errors from
    /// [`testing::node_error`](crate::testing::node_error).
    pub fn with_errors(mut self, errors: impl IntoIterator<Item = NodeError>) -> Self {
        for error in errors {
            self.add_failure(error.node_id(), Some(error));
        }
        self.include_failed_nodes();
        self
    }

    /// Sets the time since the call started, for [`done_waiting`](Self::done_waiting). Use it to
    /// test a quorum function. The default is zero, and `Duration::MAX` stands for a call that
    /// cannot wait any longer.
    pub fn with_elapsed(mut self, elapsed: Duration) -> Self {
        self.elapsed = Some(Box::new(elapsed));
        self
    }

    /// Lets [`can_form`](Self::can_form) expect further replies from the senders that have not
    /// failed. Use it to test the quorum function of a method that streams its replies.
    pub fn with_open_streams(mut self) -> Self {
        self.streams_replies = true;
        self
    }

    /// Returns whether [`give_up`](Self::give_up) was called on this collection. Use it to test a
    /// quorum function.
    pub fn has_given_up(&self) -> bool {
        self.has_given_up
    }

    /// Inside a quorum function, adopts the losses of its call, which a replaced collection lacks.
    fn observe_losses(&mut self) {
        if let Some(losses) = function_state::observe_losses() {
            self.losses = losses;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{RefUnwindSafe, UnwindSafe};

    use gorums_quorum::Quorums;
    use tonic::Status;

    use super::*;
    use crate::testing::{node_error, replies};

    const SECOND: Duration = Duration::from_secs(1);

    fn can_win(votes: &mut Replies<bool>) -> bool {
        let majority = Quorums::majority([1, 2, 3].map(NodeId::new));
        votes.can_form(&majority, |is_granted| *is_granted)
    }

    #[test]
    fn refusing_and_failed_nodes_are_lost() {
        assert!(can_win(&mut replies([false])));
        assert!(can_win(&mut replies([true]).with_failed([2])));
        assert!(!can_win(&mut replies([false, false])));
        assert!(!can_win(&mut replies([false]).with_failed([2])));
    }

    #[test]
    fn streaming_node_is_lost_only_if_it_ends_without_a_reply_that_counts() {
        let streams = |votes: [bool; 2]| replies(votes).with_open_streams();
        assert!(can_win(&mut streams([false, false])));
        assert!(can_win(&mut streams([true, false]).with_failed([1, 2])));
        assert!(!can_win(&mut streams([false, false]).with_failed([1, 2])));
    }

    #[test]
    fn node_whose_replies_were_taken_is_not_lost() {
        let mut votes = replies([true, true]).with_failed([1, 2, 3]);
        votes.take_all();
        assert!(can_win(&mut votes));
    }

    #[test]
    fn test_errors_fail_their_nodes() {
        let down = [2, 3].map(NodeId::new);
        let errors = down.map(|node| node_error(node, Status::unavailable("down")));
        let mut votes = replies([true]).with_errors(errors);

        let failed = votes.errors().iter().map(NodeError::node_id);
        assert_eq!(Vec::from_iter(failed), down);
        assert_eq!(votes.failed(), down);
        assert!(!votes.is_majority());
        assert!(!can_win(&mut votes));
    }

    #[test]
    fn test_sets_the_elapsed_time_and_sees_a_function_give_up() {
        assert!(!replies([()]).done_waiting(SECOND));

        let mut later = replies([()]).with_elapsed(SECOND);
        assert!(later.done_waiting(SECOND));
        assert!(!later.done_waiting(2 * SECOND));

        assert!(!later.has_given_up());
        assert_eq!(later.give_up::<()>(), None);
        assert!(later.has_given_up());
    }

    const _: () = {
        const fn has_auto_traits<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
        has_auto_traits::<Replies<u8>>();
    };
}
