//! A call to one node, on its stream.

use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::time::Instant;
use tonic::Status;

use crate::call::{Envelope, KeptTurn, Method, decode};
use crate::node::Node;
use crate::node_stream::{Event, Inbox, Mail, Request, Sender};
use crate::status::never_sent;
use crate::wire::{CallNumber, Head};

/// Sends `request` to one node, once there is room for it in the node's queue, and waits for the reply. The caller
/// observes it.
///
/// The caller waits until the deadline, and then drops this.
pub(crate) async fn exchange<M: Method>(
    node: &Node,
    number: CallNumber,
    request: &M::Request,
    envelope: &Envelope,
) -> Result<M::Reply, Status> {
    let made = Instant::now();
    let stream = node.stream();
    let options = node.message_options();
    let limit = options.max_message_size;
    let frame = Head::of_request(number, envelope).with_request(request, limit)?;
    let (inbox, mail) = Inbox::new(&M::DESCRIPTOR, 1, options.reply_limit);
    let request = Request::new(&inbox, 0, made, false);
    let mut call = Exchange {
        node,
        number,
        made,
        inbox: Some(inbox),
        mail,
        has_ended: false,
    };
    stream
        .send_or_wait(frame, Sender::Call(number, request))
        .map_err(|status| never_sent(&status))?;
    match std::future::poll_fn(|cx| call.poll_event(cx)).await {
        Event::Reply { reply, .. } => {
            limit.check("reply", reply.len())?;
            decode(call.mail.payload(&reply))
        }
        Event::Failed(status) => Err(status),
        Event::End => Err(Status::internal("the node sent no reply")),
    }
}

/// A call to one node. Dropping it withdraws the call, unless the node has answered.
struct Exchange<'a> {
    node: &'a Node,
    number: CallNumber,
    made: Instant,
    /// `None` only while it is dropped.
    inbox: Option<Arc<Inbox>>,
    mail: Mail,
    has_ended: bool,
}

impl Exchange<'_> {
    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        let Some(inbox) = &self.inbox else {
            return Poll::Pending;
        };
        if inbox.poll_take(&mut self.mail, cx).is_pending() {
            let turn = KeptTurn::current();
            return match turn.is_some_and(|turn| self.node.stream().is_behind(turn, self.made)) {
                true => Poll::Ready(Event::Failed(KeptTurn::status())),
                false => Poll::Pending,
            };
        }
        self.has_ended = true;
        match self.mail.next() {
            Some((_, event)) => Poll::Ready(event),
            None => Poll::Pending,
        }
    }
}

impl Drop for Exchange<'_> {
    fn drop(&mut self) {
        match self.inbox.take() {
            Some(inbox) if self.has_ended => inbox.recycle(std::mem::take(&mut self.mail)),
            _ => _ = self.node.stream().cancel(self.number),
        }
    }
}
