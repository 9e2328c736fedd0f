//! The typed parts of a quorum call. Its state machine uses them as trait objects, so that it is
//! compiled once instead of once per method and quorum function.
//!
//! `RunningCall` never sees the type of a reply. It moves each one through these steps:
//!
//! 1. The fan-out decodes the bytes into the [`Slot`], through [`AnySlot`]. Verification and
//!    interceptors may still reject the reply there.
//! 2. [`AnyInbox::push`] moves it from the slot to the [`Replies`]. The [`Inbox`] holds both.
//! 3. [`Plan::decide`] passes the replies to [`Decide`](crate::calls::Decide). Generated code implements
//!    that trait by calling the user's quorum function. For `majority` and the other built-in
//!    rules, it forwards to an [`Ending`](crate::client::decide::Ending), which `each` uses directly.
//! 4. If there is a result, the plan keeps it and returns `true`. The typed future takes it from
//!    there when `RunningCall` has ended the call.
//!
//! After a node's failure, [`Plan::reachable`] tells whether the remaining nodes could still decide
//! the call. During a grace period, step 3 is postponed, so that later replies join the result.
//!
//! A user's function can also give up, or ask to run again later. Those requests reach the call
//! through its [`Progress`].

use std::sync::Arc;

use super::error::QuorumCallError;
use crate::client::decide::{Decider, Outage, Outstanding, Progress, Replies, ReplyLimitExceeded};
use crate::client::fan_out::{AnySlot, Slot};
use crate::rpc::{DynMessage, NodeId, StreamCounting};
use crate::wire::Capacity;

/// The request, replies and quorum function of a call. [`Decide`](crate::calls::Decide) describes the last
/// four methods.
pub(super) trait Plan {
    /// Returns the request, or `None` if the call runs a user's steps instead.
    fn request(&mut self) -> Option<&mut dyn DynMessage>;

    fn slot(&mut self) -> &mut dyn AnySlot;

    fn inbox(&mut self) -> &mut dyn AnyInbox;

    /// Runs the quorum function, and keeps its result. Returns whether it has decided.
    fn decide(&mut self, progress: &mut Progress) -> bool;

    fn decider(&self) -> Decider;

    fn is_complete(&mut self) -> Option<bool>;

    fn reachable(&self, rest: &Outstanding<'_>) -> bool;

    fn selects_replies(&self) -> bool;
}

/// The replies of a call, and the slot for the next one.
pub(super) struct Inbox<R> {
    pub(super) slot: Slot<R>,
    pub(super) replies: Replies<R>,
}

/// An [`Inbox`] of any type. The methods are those of [`Replies`].
pub(super) trait AnyInbox {
    fn set_outage(&mut self, outage: Arc<Outage>);

    fn allow_streams(&mut self, limit: Capacity, counting: Option<StreamCounting>);

    fn skip(&mut self, nodes: usize);

    fn charge(&mut self, node: NodeId, bytes: usize) -> Result<bool, ReplyLimitExceeded>;

    /// Adds the reply in the slot.
    fn push(&mut self, node: NodeId, bytes: usize);

    fn complete_stream(&mut self, node: NodeId, is_empty: bool);

    /// Moves the replies to the call's error.
    fn move_to(&mut self, error: &mut QuorumCallError);
}

impl<R: Send + Sync + 'static> AnyInbox for Inbox<R> {
    fn set_outage(&mut self, outage: Arc<Outage>) {
        self.replies.set_outage(outage);
    }

    fn allow_streams(&mut self, limit: Capacity, counting: Option<StreamCounting>) {
        self.replies.allow_streams(limit, counting);
    }

    fn skip(&mut self, nodes: usize) {
        self.replies.skip(nodes);
    }

    fn charge(&mut self, node: NodeId, bytes: usize) -> Result<bool, ReplyLimitExceeded> {
        self.replies.charge(node, bytes)
    }

    fn push(&mut self, node: NodeId, bytes: usize) {
        self.replies.push(node, self.slot.take(), bytes);
    }

    fn complete_stream(&mut self, node: NodeId, is_empty: bool) {
        self.replies.complete_stream(node, is_empty);
    }

    fn move_to(&mut self, error: &mut QuorumCallError) {
        error.set_replies(self.replies.arrived(), self.replies.take_collection());
    }
}
