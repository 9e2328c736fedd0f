//! The end of a failed call: its error, its pause, and the fate of its pending requests.

use std::task::{Context, Poll, ready};

use super::RunningCall;
use crate::client::call::error::{QuorumCallError, QuorumCallErrorKind, Undecided};
use crate::client::call::pause::Pause;
use crate::client::call::plan::Plan;
use crate::client::decide::{Decider, expedite};
use crate::client::fan_out::{CancelReason, Fate, RequestState};
use crate::client::node::Node;
use crate::util::catch_panic;

impl RunningCall {
    /// Ends a failed call, unless it must pause first.
    #[cold]
    pub(super) fn end_undecided(
        &mut self,
        plan: &mut dyn Plan,
        cause: Undecided,
        cx: &mut Context<'_>,
    ) -> Poll<QuorumCallError> {
        expedite(self.fan_out.nodes());

        let kind = cause.kind;
        let mut error = self.error(plan, cause);
        let has_stragglers = self.keep_requests_if_early(kind);
        if has_stragglers {
            error = match Pause::before(error, &self.fan_out) {
                Ok(pause) => {
                    self.fan_out.stop_contacting(self.rest);
                    self.pause = Some(pause);
                    return self.poll_pause(plan, cx);
                }
                Err(error) => error,
            };
        }

        self.fan_out.scope.end(kind.into());
        Poll::Ready(error)
    }

    /// Polls for the end of the pause, and then ends the call with its error.
    #[cold]
    pub(super) fn poll_pause(
        &mut self,
        plan: &mut dyn Plan,
        cx: &mut Context<'_>,
    ) -> Poll<QuorumCallError> {
        let pause = self.pause.as_mut().expect("the caller has checked");
        ready!(pause.poll_end(&mut self.fan_out, plan.slot(), cx));

        let error = pause.error.clone();
        self.fan_out.scope.end(error.kind().into());
        Poll::Ready(error)
    }

    /// Builds the error of a failed call. At the deadline, that cancels the pending requests.
    fn error(&mut self, plan: &mut dyn Plan, cause: Undecided) -> QuorumCallError {
        // List these nodes first, because cancelling them marks them as failed.
        let unanswered = self
            .fan_out
            .nodes_in(RequestState::is_unanswered)
            .map(Node::id)
            .collect();
        let mut errors = self.progress.losses.errors().to_vec();
        if cause.kind == QuorumCallErrorKind::DeadlineExceeded {
            errors.extend(self.fan_out.cancel_all(CancelReason::Deadline));
        }

        // Updates the error's summary of the replies.
        let _ = catch_panic(|| plan.is_complete());
        if let Some(withheld) = self.withheld.take() {
            withheld.pass_partial_streams(plan);
        }

        let method = self.fan_out.method().full_name();
        let mut error = QuorumCallError::new(method, cause, 0, errors);
        plan.inbox().move_to(&mut error);
        error
            .with_contacted(self.fan_out.contacted())
            .with_skipped(self.fan_out.count(RequestState::Skipped))
            .with_unsendable(self.fan_out.is_unsendable())
            .with_given_up(self.progress.has_given_up())
            .with_nodes(self.replied(), unanswered)
    }

    /// Lets the pending requests outlive a failure with `kind`, if an ending has failed early: the
    /// healthy nodes must still get a request such as an unlock. Returns whether they do.
    ///
    /// The steps of `each` end, because later ones could overtake the calls that clean up after the
    /// failure.
    pub(super) fn keep_requests_if_early(&mut self, kind: QuorumCallErrorKind) -> bool {
        let is_early = kind == QuorumCallErrorKind::Incomplete
            && self.decider == Decider::Ending
            && !self.fan_out.method().streams_replies()
            && !self.fan_out.has_steps()
            && !self.fan_out.scope.is_parent_cancelled();

        let fate = if is_early { self.rest } else { Fate::Cancel };
        self.fan_out.set_fate_on_drop(fate);
        fate == Fate::Detach
    }
}
