//! The responses that did not contribute to the decision of a quorum call.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use futures::{FutureExt, Stream};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tonic::Status;

use super::responses::{Response, RunningResponses};
use crate::client::fan_out::{AnyReply, AnySlot, CancelReason, Fate, RequestState, Slot, unbox};
use crate::client::nested::{BlockingCall, Waiter};
use crate::client::node_state::NodeError;
use crate::rpc::{Deadline, DeadlineTimer, NodeId};
use crate::util::{debug_fields, delayable};

/// A stream of the remaining responses to a decided quorum call. Created by
/// [`QuorumCall::with_rest`](crate::QuorumCall::with_rest) and
/// [`start_with_rest`](crate::QuorumCall::start_with_rest).
///
/// It yields the errors that occurred before the decision and the replies that the ending has left
/// out, and then the reply or error of each straggler as it arrives. A streaming node's error
/// follows its replies. Skipped nodes do not appear.
/// Neither do those that a thrifty call did not contact, or whose probe was still unanswered at the
/// decision.
///
/// The stragglers keep the call's deadline, retries, verification and interceptors, but are no
/// longer cancelled with a parent call. They run in a background task, which pauses only while
/// streamed replies are unread. A node that has not replied within
/// [`max_lag`](crate::ManagerBuilder::max_lag) of the decision is cancelled, and appears with that
/// error.
///
/// Without a timeout, the call's [default limit](crate::CallOptions::with_timeout) starts again at
/// the decision. At that limit, the pending nodes appear with `DeadlineExceeded`, and their requests
/// continue as if the stream were dropped. Only then do they count towards the manager's limit on
/// stragglers.
///
/// # Cancel safety
///
/// Waiting for the next item is cancel safe. If the stream is dropped, the pending requests
/// continue without further retries, unless the call has
/// [`cancel_rest`](crate::QuorumCall::cancel_rest). Reply streams then
/// [end](crate::AggregateCall::until_first_reply) as they would without a `Rest`. The drop takes
/// effect when the background task next runs.
///
/// A handler that has blocked its stream for a second must [release](crate::Context::release) it
/// before it polls the rest, even briefly. Its request to its own process would otherwise fail as a
/// deadlock.
pub struct Rest<R: Send + 'static>(AnyRest, PhantomData<fn() -> R>);

impl<R: Send + Sync + 'static> Rest<R> {
    /// Moves the stragglers of a call that was just decided to a task, which `waiter` links to the
    /// handler that made the call.
    pub(super) fn new(
        errors: Vec<NodeError>,
        unused: Vec<(NodeId, AnyReply)>,
        stragglers: RunningResponses,
        slot: Slot<R>,
        fate: Fate,
        waiter: Waiter,
    ) -> Self {
        let errors = errors.into_iter().map(failure);
        let unused = unused.into_iter().map(|(node, reply)| (node, Ok(reply)));
        let ready = if stragglers.fan_out.method().streams_replies() {
            unused.chain(errors).collect()
        } else {
            errors.chain(unused).collect()
        };

        Self(
            AnyRest::new(ready, stragglers, Box::new(slot), fate, waiter),
            PhantomData,
        )
    }
}

impl<R: Send + 'static> Stream for Rest<R> {
    type Item = Response<R>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = ready!(self.0.poll_next(cx));
        Poll::Ready(next.map(|(node, response)| (node, response.map(|reply| unbox(reply)))))
    }
}

debug_fields!([R: Send + 'static] Rest<R>, |rest| {
    unread: rest.0.ready.len() + rest.0.responses.len(),
});

/// A [`Rest`] of any type.
struct AnyRest {
    /// Dropping this tells the task to detach or cancel the stragglers. It comes first, so that the
    /// destructors of replies cannot delay that.
    responses: mpsc::Receiver<Response<AnyReply>>,
    /// The responses that had arrived by the decision.
    ready: VecDeque<Response<AnyReply>>,
    waiter: Waiter,
}

impl AnyRest {
    fn new(
        mut ready: VecDeque<Response<AnyReply>>,
        stragglers: RunningResponses,
        slot: Box<dyn AnySlot>,
        fate: Fate,
        waiter: Waiter,
    ) -> Self {
        let nodes = stragglers.fan_out.nodes();
        // Each node of a unary call responds once, so only reply streams can fill the channel.
        let (sender, responses) = mpsc::channel(nodes.len() + 1);
        let max_lag = nodes
            .first()
            .and_then(|node| node.straggler_policy().max_lag);
        let runtime = stragglers.fan_out.tasks().runtime().clone();

        let decided_at = Instant::now();
        let mut task = RestTask {
            stragglers,
            slot,
            sender,
            decided_at,
            lag: Deadline::since(decided_at, max_lag).timer(),
            fate,
        };

        // Collect the responses that have already arrived. If that is all, no task is needed.
        let mut cx = Context::from_waker(Waker::noop());
        BlockingCall::suspend(|| {
            while let Poll::Ready(Some(responses)) = task.poll_responses(&mut cx) {
                ready.extend(responses);
            }
        });

        if task.stragglers.fan_out.pending() > 0 {
            runtime.spawn(delayable(waiter.clone().run(Box::new(task).run())));
        }

        Self {
            responses,
            ready,
            waiter,
        }
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Response<AnyReply>>> {
        match self.ready.pop_front() {
            Some(response) => Poll::Ready(Some(response)),
            None => {
                self.waiter.register();
                self.responses.poll_recv(cx)
            }
        }
    }
}

fn failure(error: NodeError) -> Response<AnyReply> {
    (error.node_id(), Err(error))
}

/// The task that drives the stragglers of a [`Rest`].
struct RestTask {
    stragglers: RunningResponses,
    slot: Box<dyn AnySlot>,
    sender: mpsc::Sender<Response<AnyReply>>,
    decided_at: Instant,
    lag: DeadlineTimer,
    fate: Fate,
}

impl RestTask {
    async fn run(mut self: Box<Self>) {
        let sender = self.sender.clone();
        let forward = async {
            while let Some(responses) = poll_fn(|cx| self.poll_responses(cx)).await {
                for response in responses {
                    // The other branch notices if the stream is dropped.
                    let _ = sender.send(response).await;
                }
            }
        };

        tokio::select! {
            biased;
            () = sender.closed() => {}
            () = forward => {}
        }
    }

    /// Polls for the next responses. Returns `None` once all nodes have ended.
    fn poll_responses(&mut self, cx: &mut Context<'_>) -> Poll<Option<Vec<Response<AnyReply>>>> {
        let errors = match self.stragglers.poll_next(&mut *self.slot, cx) {
            Poll::Ready(Ok(None)) => return Poll::Ready(None),
            Poll::Ready(Ok(Some((node, response)))) => {
                let response = response.map(|()| self.slot.take_boxed());
                return Poll::Ready(Some(vec![(node, response)]));
            }
            Poll::Ready(Err(timeouts)) => timeouts,
            Poll::Pending => {
                ready!(self.lag.poll_unpin(cx));
                self.lag = DeadlineTimer::Never;

                let fan_out = &mut self.stragglers.fan_out;
                let status = fan_out.nodes()[0].straggler_policy().lag_exceeded();
                fan_out.cancel_if(RequestState::is_unanswered, CancelReason::Status(&status))
            }
        };
        Poll::Ready(Some(errors.into_iter().map(failure).collect()))
    }
}

impl Drop for RestTask {
    fn drop(&mut self) {
        let fan_out = &mut self.stragglers.fan_out;
        if self.sender.is_closed() {
            // The caller has dropped the stream.
            fan_out.finish(self.fate, Some(self.decided_at));
            return;
        }

        // Nodes are still pending only if the manager's runtime has shut down.
        let status = Status::unavailable("the manager is closed");
        for error in fan_out.cancel_all(CancelReason::Status(&status)) {
            let _ = self.sender.try_send(failure(error));
        }
    }
}
