//! The argument with which a quorum function sees its call's errors, fails early or waits.

use std::time::Duration;

use gorums_quorum::{NodeSet, QuorumSystem};
use tokio::time::Instant;

use super::losses::{Losses, absent, is_within_reach, positions};
use super::patience::Patience;
use super::replies::Replies;
use crate::client::node_state::NodeError;
use crate::rpc::NodeId;
use crate::util::debug_fields;

/// The course of a call, for a quorum function that sees failures, fails early or waits.
///
/// A closure gets it from [`quorum_with_progress`](crate::AggregateCall::quorum_with_progress),
/// and a function of the quorum spec from the method option `qf_with_progress`. A unit test gets it
/// from [`testing::progress`](crate::testing::progress).
///
/// A function that takes it runs not only after each reply, but also once the call has started, and
/// whenever a node fails, is skipped or ends its reply stream. So its [`Replies`] may be empty.
///
/// ```no_run
/// # use gorums_runtime::errors::QuorumCallError;
/// # use gorums_runtime::{AggregateCall, Method};
/// # async fn example<M: Method>(call: AggregateCall<M>) -> Result<(), QuorumCallError> {
/// let call = call.quorum_with_progress(|replies, progress| {
///     if !progress.can_form(replies, &replies.majority(), |_| true) {
///         return progress.give_up();
///     }
///     replies.is_majority().then_some(())
/// });
/// call.await
/// # }
/// ```
///
/// # Runs without a reply
///
/// The run for the start follows the call's first poll, even if no node is left, and sees the skips
/// and failures of that poll. A reply can run the function earlier, so do not start a call under a
/// lock that its function takes.
///
/// The function does not run for a call that is rejected before it is sent, as by admission control
/// or an expired deadline. Nor does it run for the errors that the deadline or a closed manager
/// causes, unless it [waits](Self::done_waiting).
pub struct Progress {
    pub(in crate::client) losses: Losses,
    has_given_up: bool,
    clock: Clock,
    /// `None` until the function calls `done_waiting`.
    pub(in crate::client) patience: Option<Box<Patience>>,
}

/// The source of the time that has passed since the call started.
enum Clock {
    AdmittedAt(Instant),
    /// A unit test has set this time.
    Elapsed(Duration),
}

impl Progress {
    #[inline]
    pub(in crate::client) fn of_call(admitted_at: Instant) -> Self {
        Self::new(Clock::AdmittedAt(admitted_at))
    }

    pub(crate) fn of_test() -> Self {
        Self::new(Clock::Elapsed(Duration::ZERO))
    }

    #[inline]
    fn new(clock: Clock) -> Self {
        Self {
            losses: Losses::default(),
            has_given_up: false,
            clock,
            patience: None,
        }
    }

    /// Returns whether the function must run again, even without a further response.
    #[inline]
    pub(in crate::client) fn is_waiting(&self) -> bool {
        self.patience.as_deref().is_some_and(Patience::has_limits) && !self.has_given_up
    }

    /// Returns the errors of the failed nodes, in order of failure.
    ///
    /// A node that will be retried has not failed yet. A skipped node or the end of a reply stream
    /// is no failure, and has no error.
    ///
    /// If nodes may lie, believe an error only once it has come from more nodes than may be faulty.
    /// A single error may also come from a stale or misconfigured node, so let errors decide only
    /// once the quorum is out of reach. Even after `BackOff`, some nodes may have handled the
    /// request:
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # use gorums_runtime::{AggregateCall, Method};
    /// # async fn example<M: Method>(call: AggregateCall<M>) -> Result<Outcome, QuorumCallError> {
    /// use gorums_runtime::tonic::Code;
    ///
    /// let call = call.quorum_with_progress(|replies, progress| {
    ///     if progress.can_form(replies, &replies.majority(), |_| true) {
    ///         return replies.is_majority().then_some(Outcome::Done);
    ///     }
    ///     if progress.errors().iter().any(|error| error.code() == Code::ResourceExhausted) {
    ///         return Some(Outcome::BackOff);
    ///     }
    ///     progress.give_up()
    /// });
    /// call.await
    /// # }
    /// # enum Outcome { Done, BackOff }
    /// ```
    pub fn errors(&self) -> &[NodeError] {
        self.losses.errors()
    }

    /// Iterates over the nodes that have [errors](Self::errors), in order of failure. A streaming
    /// node may have replied before it failed.
    pub fn failed(&self) -> impl DoubleEndedIterator<Item = NodeId> + ExactSizeIterator {
        self.errors().iter().map(NodeError::node_id)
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
    /// | has replied, but whose replies were all removed | yes, even if its stream has ended or failed since |
    /// | will send no more, and has sent no reply that `counts` | no |
    /// | is not in the call's configuration | no, unless the configuration has no quorum at all |
    ///
    /// So a node never drops out once it has sent a reply that counts. To ask whether a quorum of
    /// streams is still open, pass `|_| false`, and keep each node's latest reply.
    ///
    /// Absent nodes have an exception, because giving up would keep the request from the
    /// configuration's nodes.
    ///
    /// Each run applies `counts` to all replies again, so a call's cost grows with the square of
    /// its nodes.
    ///
    /// ```no_run
    /// # use gorums_runtime::errors::QuorumCallError;
    /// # struct Vote { is_granted: bool }
    /// # async fn example(call: gorums_runtime::calls::EachCall<Vote>) -> Result<(), QuorumCallError> {
    /// let is_elected = call.quorum_with_progress(|votes, progress| {
    ///     let majority = votes.majority();
    ///     if !progress.can_form(votes, &majority, |vote| vote.is_granted) {
    ///         return Some(false);
    ///     }
    ///     votes.form_with(&majority, |vote| vote.is_granted).then_some(true)
    /// });
    /// println!("elected: {}", is_elected.await?);
    /// # Ok(())
    /// # }
    /// ```
    pub fn can_form<T>(
        &self,
        replies: &Replies<T>,
        system: &(impl QuorumSystem<Node = NodeId> + ?Sized),
        mut counts: impl FnMut(&T) -> bool,
    ) -> bool {
        // A lost node that has replied is judged by its replies.
        let ended = positions(system, self.losses.nodes().iter().copied());
        let mut lost = ended.clone();
        lost.subtract(&positions(system, self.losses.replied().iter().copied()));

        let universe = system.universe();
        let mut counting = NodeSet::new();
        for (node, reply) in replies {
            let Some(position) = universe.position(&node) else {
                continue;
            };
            if counts(reply) {
                counting.insert(position);
            } else if !replies.streams_replies() || ended.contains(position) {
                lost.insert(position);
            }
        }
        lost.subtract(&counting);

        // A function may have added the reply of an absent node, such as its own.
        let mut absent = absent(system, replies.voters());
        absent.subtract(&counting);
        is_within_reach(system, lost, &absent)
    }

    /// Fails the call, and returns `None` for the quorum function to return.
    ///
    /// The call fails with [`Incomplete`](crate::errors::QuorumCallErrorKind::Incomplete), or at
    /// its deadline with `DeadlineExceeded`. It cancels its pending requests, and the function
    /// never runs again. To let the requests continue, return the failure as a value instead.
    ///
    /// The call's error lacks the errors of slower nodes. To collect those, as for an
    /// [`agreed_cause`](crate::errors::QuorumCallError::agreed_cause), give up only once
    /// [`done_waiting`](Self::done_waiting) is true. A call that has a
    /// [grace period](crate::QuorumCall::grace) collects them by itself.
    ///
    /// If the function still returns a result from the same run, that result decides the call. A
    /// correctable publishes a preliminary value, and then fails.
    pub fn give_up<R>(&mut self) -> Option<R> {
        self.has_given_up = true;
        None
    }

    /// Returns whether `limit` has passed since the call started, or the call cannot wait any
    /// longer. A wait for [admission](crate::ManagerBuilder::admission_control) counts only in the
    /// steps of `each`.
    ///
    /// After `false`, the quorum function runs again when `limit` has passed, without a new reply.
    /// It runs earlier, and this method returns `true`, if no node is left, the deadline passes or
    /// the manager closes. So a call that has a slow quorum never fails because it waited for a
    /// fast one. There is no such run once the parent call is cancelled. A
    /// [grace period](crate::QuorumCall::grace) does not extend the wait. A call that is polled
    /// only after `limit` gets `true` at once, even if further replies are ready.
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
    /// let call = call.quorum_with_progress(move |replies, progress| {
    ///     if !replies.is_majority() {
    ///         return None;
    ///     }
    ///     let expects_more = !replies.form(&all) && progress.can_form(replies, &all, |_| true);
    ///     let settles = !expects_more || progress.done_waiting(PATIENCE);
    ///     settles.then(|| replies.take_all())
    /// });
    /// println!("{} replies", call.await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn done_waiting(&mut self, limit: Duration) -> bool {
        match self.clock {
            Clock::Elapsed(elapsed) => limit <= elapsed,
            Clock::AdmittedAt(admitted_at) => {
                let patience = self
                    .patience
                    .get_or_insert_with(|| Patience::new(admitted_at));
                patience.check(limit)
            }
        }
    }

    /// Marks the nodes of `errors` as failed. Use it to test a quorum function, with errors from
    /// [`testing::node_error`](crate::testing::node_error).
    pub fn with_errors(mut self, errors: impl IntoIterator<Item = NodeError>) -> Self {
        for error in errors {
            self.losses.add(error.node_id(), false, Some(error));
        }
        self
    }

    /// Sets the time since the call started, for [`done_waiting`](Self::done_waiting). Use it to
    /// test a quorum function. The default is zero, and `Duration::MAX` stands for a call that
    /// cannot wait any longer.
    pub fn with_elapsed(mut self, elapsed: Duration) -> Self {
        self.clock = Clock::Elapsed(elapsed);
        self
    }

    /// Returns whether [`give_up`](Self::give_up) was called. Use it to test a quorum function.
    pub fn has_given_up(&self) -> bool {
        self.has_given_up
    }
}

debug_fields!(Progress, |progress| {
    errors: progress.errors(),
    has_given_up: progress.has_given_up,
});

#[cfg(test)]
mod tests {
    use tonic::Status;

    use super::*;
    use crate::testing::{node_error, progress, replies};

    const SECOND: Duration = Duration::from_secs(1);

    fn without(nodes: &[u32]) -> Progress {
        let down = |node: &u32| node_error(NodeId::new(*node), Status::unavailable("down"));
        progress().with_errors(nodes.iter().map(down))
    }

    fn can_win(votes: &Replies<bool>, failed: &[u32]) -> bool {
        without(failed).can_form(votes, &votes.majority(), |is_granted| *is_granted)
    }

    #[test]
    fn refusing_and_failed_nodes_are_lost() {
        assert!(can_win(&replies(3, [false]), &[]));
        assert!(can_win(&replies(3, [true]), &[2]));
        assert!(!can_win(&replies(3, [false, false]), &[]));
        assert!(!can_win(&replies(3, [false]), &[2]));
    }

    #[test]
    fn streaming_node_is_lost_only_if_it_ends_without_a_reply_that_counts() {
        let streams = |votes: [bool; 2]| replies(3, votes).with_open_streams();
        assert!(can_win(&streams([false, false]), &[]));
        assert!(can_win(&streams([true, false]), &[1, 2]));
        assert!(!can_win(&streams([false, false]), &[1, 2]));
    }

    #[test]
    fn failed_nodes_are_in_order_of_failure() {
        let failed = Vec::from_iter(without(&[3, 2]).failed());
        assert_eq!(failed, [3, 2].map(NodeId::new));
    }

    #[test]
    fn test_sets_the_elapsed_time_and_sees_a_function_give_up() {
        assert!(!progress().done_waiting(SECOND));

        let mut later = progress().with_elapsed(SECOND);
        assert!(later.done_waiting(SECOND));
        assert!(!later.done_waiting(2 * SECOND));

        assert!(!later.has_given_up());
        assert_eq!(later.give_up::<()>(), None);
        assert!(later.has_given_up());
    }
}
