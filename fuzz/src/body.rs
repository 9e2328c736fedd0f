//! An HTTP body that is fed through a channel.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::Frame;
use tokio::sync::mpsc;
use tonic::Status;
use tonic::body::Body;

/// The sending half of a body. Dropping it ends the body.
pub(crate) type FrameSender = mpsc::UnboundedSender<Result<Frame<Bytes>, Status>>;

struct ChannelBody(mpsc::UnboundedReceiver<Result<Frame<Bytes>, Status>>);

/// Creates a body and the sender for its frames.
pub(crate) fn body() -> (FrameSender, Body) {
    let (frames, receiver) = mpsc::unbounded_channel();
    (frames, Body::new(ChannelBody(receiver)))
}

impl http_body::Body for ChannelBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.0.poll_recv(cx)
    }
}
