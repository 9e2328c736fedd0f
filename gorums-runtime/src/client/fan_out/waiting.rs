//! A call that waits for admission, until its first requests are sent.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use crate::client::admission::{Permit, Place};
use crate::client::nested::is_nested;
use crate::client::node::Node;
use crate::client::node_state::DrainToken;
use crate::util::Tasks;

/// A call's place in its queue, and its claims on the shutdown of its nodes.
pub(super) struct Waiting {
    place: Place,
    /// Whether its nodes must not see the call after a later one.
    is_ordered: bool,
    /// Whether a handler made the call. A spawned call is no longer polled by that handler.
    pub(super) is_nested: bool,
    closed: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Indexed like the nodes of the call. `None` where the shutdown had already begun.
    drain: Vec<Option<(TaskTrackerToken, DrainToken)>>,
}

/// Returns the status of a call that admission control did not send.
pub(super) fn shed() -> Status {
    Status::resource_exhausted("shed by admission control; retry later")
}

impl Waiting {
    #[cold]
    pub(super) fn new(place: Place, nodes: &[Node], tasks: &Tasks, is_ordered: bool) -> Box<Self> {
        let tokens = nodes.iter().map(|node| {
            let drain = &node.info().drain;
            Some((drain.track_standby()?, drain.track_call()))
        });
        Box::new(Self {
            place,
            is_ordered,
            is_nested: is_nested(),
            closed: Box::pin(tasks.closed().clone().cancelled_owned()),
            drain: tokens.collect(),
        })
    }

    pub(super) fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.closed.poll_unpin(cx)
    }

    /// Polls for the permit to send the call to `nodes`. Returns `None` if the call is shed.
    pub(super) fn poll_permit(
        &mut self,
        nodes: &[Node],
        cx: &mut Context<'_>,
    ) -> Poll<Option<Box<Permit>>> {
        let is_overtaken = nodes.iter().any(|node| self.hold_order(node).is_err());
        if is_overtaken {
            self.place.leave();
        }

        let permit = ready!(self.place.poll_permit(cx));
        if permit.is_some() {
            // Earlier calls that are still waiting must not reach these nodes after this one.
            for node in nodes {
                node.order().overtake(self.place.ticket() - 1);
            }
        }
        Poll::Ready(permit)
    }

    /// Returns a guard under which a request can be sent to `node` in order, unless a later call
    /// has overtaken this one.
    pub(super) fn hold_order<'a>(&self, node: &'a Node) -> Result<impl Sized + use<'a>, Status> {
        if !self.is_ordered {
            return Ok(None);
        }

        let guard = node.order().hold(self.place.ticket()).ok_or_else(shed)?;
        Ok(Some(guard))
    }

    /// Returns a standby token for the node at `index`, if the call started before that node's
    /// shutdown.
    pub(super) fn standby(&self, index: usize) -> Option<TaskTrackerToken> {
        let (standby, _) = self.drain[index].as_ref()?;
        Some(standby.clone())
    }
}
