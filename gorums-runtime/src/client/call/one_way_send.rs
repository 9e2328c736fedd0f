//! A one-way request that is being sent.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use prost::Message;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;
use tracing::Instrument;

use crate::client::grpc::EncodedRequest;
use crate::client::node::Node;
use crate::client::node_state::NodeError;
use crate::client::stream::Sender;
use crate::rpc::{Alarm, Deadline, Envelope, HandedOver, NodeId, Receipt, Transport};
use crate::util::debug_fields;
use crate::wire::{CallNumber, Frame, Head, Queue};

/// A one-way request that waits for the connection to one node.
pub(super) struct Sending {
    node: Node,
    start: Instant,
    sent: oneshot::Receiver<HandedOver>,
    /// Whether the node had room for the request when it was made.
    had_room: bool,
    /// `None` once the request is sent or detached.
    withdraw: Option<Withdraw>,
}

/// An encoded one-way request, for any number of nodes.
#[derive(Clone)]
pub(super) enum Sealed {
    /// A message on the node stream.
    OnStream(CallNumber, Result<Frame, Status>),
    /// A message on a client stream.
    Message(EncodedRequest),
    /// A call of its own.
    Call(EncodedRequest),
}

impl Sealed {
    /// Encodes `request` in `envelope` for nodes like `node`.
    pub(super) fn new(node: &Node, request: &impl Message, envelope: &Envelope) -> Self {
        let options = node.message_options();
        if node.transport() == Transport::NodeStream {
            let number = node.stream().numbers().one_way();
            let head = Head::of_request(number, envelope);
            let frame = head.with_request(request, options.max_message_size);
            return Self::OnStream(number, frame);
        }
        let encoded = EncodedRequest::new(envelope, request, options);
        match envelope.method.streams_requests() {
            true => Self::Message(encoded),
            false => Self::Call(encoded),
        }
    }
}

/// What withdraws a request.
enum Withdraw {
    /// A task sends it.
    Call(AbortHandle),
    /// It is in the queue of a client stream, or in that of the node stream if there is none here. Its deadline withdraws it.
    Queued(CallNumber, Option<Arc<Queue>>, Alarm),
}

impl Sending {
    /// Sends a request.
    pub(super) fn start(node: Node, request: Sealed, deadline: Deadline) -> Self {
        let start = Instant::now();
        let (receipt, sent) = Receipt::until(deadline);
        let queued = match request {
            _ if node.info().is_closed() || node.info().drain.has_begun() => {
                Err(node.info().ended())
            }
            Sealed::Call(request) => return Self::call(node, request, deadline),
            Sealed::Message(request) => {
                let number = node.stream().numbers().one_way();
                let queued = request.send_message(node.message_streams(), number, receipt);
                queued.map(|(queue, had_room)| (number, Some(queue), had_room))
            }
            Sealed::OnStream(number, frame) => frame
                .and_then(|frame| {
                    let sender = Sender::OneWay(number, receipt);
                    node.stream().send_or_wait(frame, sender)
                })
                .map(|had_room| (number, None, had_room)),
        };
        match queued {
            Ok((number, queue, had_room)) => Self {
                node,
                start,
                sent,
                had_room,
                withdraw: Some(Withdraw::Queued(number, queue, deadline.alarm())),
            },
            Err(status) => {
                let status = node.info().fail(start, status);
                Self::refused(node, status)
            }
        }
    }

    /// A request that must not be sent.
    pub(super) fn refused(node: Node, status: Status) -> Self {
        let (receipt, sent) = Receipt::new();
        receipt.sign(Err(status));
        Self {
            node,
            start: Instant::now(),
            sent,
            had_room: true,
            withdraw: None,
        }
    }

    /// Sends a request as a call of its own, in the background, until `deadline` at most.
    fn call(node: Node, request: EncodedRequest, deadline: Deadline) -> Self {
        let (receipt, sent) = Receipt::new();
        let start = Instant::now();
        let (link, room) = (node.link(), Arc::clone(node.one_way_room()));
        let place = Arc::clone(&room).try_acquire_owned().ok();
        let had_room = place.is_some();
        let mut unconfirmed = UnconfirmedCall {
            node: node.unkept(),
            start,
            receipt: Some(receipt.clone()),
            _drain: node.info().drain.one_way.token(),
        };
        let call = async move {
            let _place = match place {
                Some(place) => Some(place),
                // The semaphore is never closed.
                None => room.acquire_owned().await.ok(),
            };
            request.send::<()>(link, Some(receipt)).await
        };
        let call = async move {
            let outcome = match deadline.instant() {
                Some(at) => tokio::time::timeout_at(at, call)
                    .await
                    .unwrap_or_else(|_| Err(Deadline::exceeded())),
                None => call.await,
            };
            unconfirmed.end(outcome);
        };
        let withdraw = node.tasks().start(call.in_current_span());
        Self {
            node,
            start,
            sent,
            had_room,
            withdraw: Some(Withdraw::Call(withdraw)),
        }
    }

    /// The node that it goes to.
    pub(super) fn node_id(&self) -> NodeId {
        self.node.id()
    }

    /// Withdraws a request that was not sent, for the reason in `status`. Returns its error.
    pub(super) fn withdraw(&mut self, status: Status) -> NodeError {
        self.take_back();
        self.withdraw = None;
        self.node.info().error(status)
    }

    /// Takes the request out of its queue, or ends the task that sends it.
    fn take_back(&self) {
        match &self.withdraw {
            Some(Withdraw::Call(call)) => call.abort(),
            Some(Withdraw::Queued(number, Some(queue), _)) => queue.withdraw(*number),
            Some(Withdraw::Queued(number, None, _)) => self.node.stream().withdraw(*number),
            None => {}
        }
    }

    pub(super) fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), NodeError>> {
        // Once the outcome is known, the timer is not polled: its runtime may have ended.
        let mut sent = self.sent.poll_unpin(cx);
        if sent.is_pending()
            && let Some(Withdraw::Queued(_, _, alarm)) = &mut self.withdraw
            && alarm.poll_unpin(cx).is_ready()
        {
            self.take_back();
            // The queue may keep the receipt for a while.
            self.sent.close();
            sent = self.sent.poll_unpin(cx);
        }
        let info = self.node.info();
        let sent = match (ready!(sent), &self.withdraw) {
            // No task has reported it.
            (Ok(Err(status)), Some(Withdraw::Queued(..))) => {
                Err(info.fail(self.start, info.explain(status)))
            }
            (Ok(sent), _) => sent,
            (Err(_), Some(Withdraw::Queued(_, _, Alarm::Never))) => {
                let ended = Status::unavailable("the stream to the node has ended");
                Err(info.fail(self.start, ended))
            }
            // While somebody waits for a message, only its deadline withdraws it.
            (Err(_), Some(Withdraw::Queued(..))) => {
                Err(info.fail(self.start, Deadline::exceeded()))
            }
            (Err(_), _) => Err(info.ended()),
        };
        let sent = sent.map_err(|status| info.error(status));
        self.withdraw = None;
        Poll::Ready(sent)
    }

    /// Lets the call go on, or drops and reports it if it would have to wait for room.
    pub(super) fn detach(mut self) {
        if !self.had_room && !self.is_sent() {
            let status = self.node.no_room_for_one_way();
            self.node.info().observations.meter().drop_call();
            self.node.fail(self.start, status);
            return;
        }
        match &self.withdraw {
            // A task has to withdraw it at its deadline, and to report it if the stream ends before it is sent.
            Some(Withdraw::Queued(..)) => self.go_on(),
            _ => self.withdraw = None,
        }
    }

    /// Waits for the outcome in a task. It does not keep the node connected.
    fn go_on(mut self) {
        self.node = self.node.unkept();
        let tasks = self.node.tasks().clone();
        let outcome = async move {
            // Nobody waits for the outcome of a detached call.
            let _ = poll_fn(|cx| self.poll_sent(cx)).await;
        };
        tasks.spawn(outcome.in_current_span());
    }

    /// Whether the transport has taken the request, or failed.
    fn is_sent(&mut self) -> bool {
        !matches!(
            self.sent.try_recv(),
            Err(oneshot::error::TryRecvError::Empty)
        )
    }
}

/// A one-way call over plain gRPC that the node has not answered. Any other end than a successful answer may be a loss, and
/// is reported.
struct UnconfirmedCall {
    node: Node,
    start: Instant,
    /// `None` once the call has ended.
    receipt: Option<Receipt>,
    _drain: TaskTrackerToken,
}

impl UnconfirmedCall {
    fn end(&mut self, outcome: Result<(), Status>) {
        if let (Some(receipt), Err(status)) = (self.receipt.take(), outcome) {
            let info = self.node.info();
            let was_sent = !receipt.sign(Err(info.fail(self.start, status)));
            if was_sent {
                info.drain.record_loss(1);
            }
        }
    }
}

impl Drop for UnconfirmedCall {
    fn drop(&mut self) {
        // Otherwise the caller cancelled the call before it was sent.
        if self.node.tasks().is_closed() {
            self.end(Err(self.node.info().ended()));
        }
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        if self.withdraw.is_some() && !self.is_sent() {
            self.take_back();
        }
    }
}

debug_fields!(Sending, |it| (it.node.id()));
