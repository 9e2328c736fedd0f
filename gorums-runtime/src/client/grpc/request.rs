//! Sends the requests of one call.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::{Stream, TryFutureExt, TryStreamExt};
use prost::Message;
use tonic::Status;
use tonic::body::Body;

use super::client_streaming::MessageStreams;
use super::encode::frame;
use super::headers::RequestHead;
use super::response;
use crate::client::options::MessageOptions;
use crate::net::channel::Link;
use crate::rpc::status::normalise;
use crate::rpc::{Envelope, Receipt, ServerId, decode};
use crate::wire::{CallNumber, Frame, Queue};

/// An encoded request, to send to any number of nodes.
#[derive(Clone, Debug)]
pub(crate) struct EncodedRequest {
    head: Arc<RequestHead>,
    frame: Result<Bytes, Status>,
}

/// An encoded reply, and the server that sent it.
#[derive(Debug)]
pub(crate) struct EncodedReply {
    pub(crate) bytes: Bytes,
    pub(crate) server: Option<ServerId>,
}

impl EncodedRequest {
    /// Encodes `message` in `envelope` once, for all nodes whose manager has these `options`.
    pub(crate) fn new(
        envelope: &Envelope,
        message: &impl Message,
        options: &Arc<MessageOptions>,
    ) -> Self {
        let mut head = RequestHead::new(envelope, Arc::clone(options));
        if envelope.method.streams_requests() {
            head.request_failures();
        }
        Self {
            frame: head.check().and_then(|()| frame(message, options)),
            head: Arc::new(head),
        }
    }

    /// Sends the request to one node and waits for its reply. Signs `receipt` when a connection has taken the request; an
    /// error may come from before or after that. Dropping the future cancels the request at the server.
    pub(crate) async fn send<R>(self, link: Link, receipt: Option<Receipt>) -> Result<R, Status>
    where
        R: Message + Default + 'static,
    {
        decode(self.exchange(link, receipt).await?.bytes)
    }

    /// Sends the request to one node, which answers with a stream of replies. Returns these encoded. Dropping the stream cancels
    /// the request.
    pub(crate) fn replies(
        self,
        link: Link,
    ) -> impl Stream<Item = Result<EncodedReply, Status>> + Send + 'static {
        let (deadline, limit) = (self.head.deadline(), self.head.max_message_size());
        let replies = async move {
            let body = Body::new(FrameBody::new(self.frame?, None));
            let (response, server) = self.head.send(&link, body).await?;
            let replies = response::replies(response, &self.head).await?;
            Ok(replies.map_ok(move |bytes| EncodedReply { bytes, server }))
        };
        replies
            .try_flatten_stream()
            .map_err(move |status| normalise(limit.name(status, "reply"), deadline))
    }

    /// Sends the request as a message on the node's stream of its method. Returns the queue in which it waits, and whether that
    /// had room for it.
    pub(crate) fn send_message(
        self,
        streams: &MessageStreams,
        number: CallNumber,
        receipt: Receipt,
    ) -> Result<(Arc<Queue>, bool), Status> {
        let frame = Frame::Large(self.frame?);
        streams.send(self.head, &frame, number, receipt)
    }

    /// The same, but returns the reply encoded.
    pub(crate) async fn exchange(
        self,
        link: Link,
        receipt: Option<Receipt>,
    ) -> Result<EncodedReply, Status> {
        let Self { head, frame } = self;
        let reply = async {
            let frame = frame?;
            if let Some(direct) = link.direct() {
                let request = Arc::clone(&head);
                let response = direct.exchange(move || request.request(()), frame, receipt);
                let mut response = response.await?;
                let server = link.check_answer(&mut response)?;
                let bytes = response::reply(response, &head).await?;
                return Ok(EncodedReply { bytes, server });
            }
            let body = Body::new(FrameBody::new(frame, receipt));
            let (response, server) = head.send(&link, body).await?;
            let bytes = response::reply(response, &head).await?;
            Ok(EncodedReply { bytes, server })
        };
        let reply = reply.await;
        reply.map_err(|status| normalise(status, head.deadline()))
    }
}

/// A body of one frame. It does not report its size, because gRPC has no use for the header that would announce it.
///
/// It shares that frame with the requests to all nodes, and the frame ends the request's stream. tonic's own bodies end theirs
/// with another, empty frame, so that the message is a small frame which does not end its stream. An HTTP/2 server buffers only
/// so many of these until its handlers read them, and then closes the connection (`too_many_data_frames`). One burst of calls is
/// enough for that.
#[derive(Debug)]
pub(crate) struct FrameBody {
    frame: Option<Bytes>,
    receipt: Option<Receipt>,
}

impl FrameBody {
    /// Creates the body of `frame`. Signs `receipt` when the transport takes the frame.
    fn new(frame: Bytes, receipt: Option<Receipt>) -> Self {
        Self {
            frame: Some(frame),
            receipt,
        }
    }
}

impl http_body::Body for FrameBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, Infallible>>> {
        let frame = self.frame.take();
        if let Some(receipt) = self.receipt.take() {
            receipt.sign(Ok(()));
        }
        Poll::Ready(frame.map(|frame| Ok(http_body::Frame::data(frame))))
    }

    fn is_end_stream(&self) -> bool {
        self.frame.is_none()
    }
}
