//! Barriers: empty requests whose replies show that the node has dispatched all earlier messages.

use std::future::poll_fn;
use std::sync::Arc;

use tokio::time::Instant;
use tonic::{Code, Status};

use super::reply_channel::{Event, EventBatch, ReplyChannel};
use super::request::Request;
use crate::client::options::DEFAULT_REPLY_LIMIT;
use crate::wire::{CallId, FLUSH, GrpcFrame, MessageHeader, MethodName};

/// The receiver of a barrier's reply.
pub(super) struct Barrier {
    channel: Arc<ReplyChannel>,
    batch: EventBatch,
}

impl Barrier {
    /// Creates a barrier, and the message and request that the caller must enqueue.
    pub(super) fn new(call_id: CallId) -> Result<(Self, GrpcFrame, Request), Status> {
        let header = MessageHeader {
            call_id: call_id.get(),
            method: Some(MethodName::Descriptor(&FLUSH)),
            ..MessageHeader::default()
        };
        let frame = header.encode_empty()?;

        let (channel, batch) = ReplyChannel::new(&FLUSH, 1, DEFAULT_REPLY_LIMIT);
        let request = Request::new(&channel, 0, Instant::now(), None);
        Ok((Self { channel, batch }, frame, request))
    }

    /// Waits for the reply, or for the end of the barrier's stream.
    pub(super) async fn wait(mut self) -> Result<(), Status> {
        poll_fn(|cx| self.channel.poll_take(&mut self.batch, cx)).await;

        match self.batch.next() {
            // Servers that do not know the method reject it in order, which is just as good.
            Some((_, Event::Failed(status, _))) if status.code() != Code::Unimplemented => {
                Err(status)
            }
            _ => Ok(()),
        }
    }
}
