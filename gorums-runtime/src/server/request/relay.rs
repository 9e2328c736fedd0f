//! Presents a request stream as a tonic `Streaming`.
//!
//! tonic 0.14 would copy each message, and takes the error `Cancelled` from a body for the normal
//! end of a request stream. So the relay's body has only an empty message for each request or
//! error, and the relay's decoder returns the real item.

use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;
use prost::Message;
use tonic::codec::{BufferSettings, DecodeBuf, Decoder};
use tonic::{Status, Streaming};

use super::assembler::EMPTY_MESSAGE;
use super::decode::decode_request;
use super::streaming::Messages;
use crate::rpc::{Method, PREFIX_BYTES};
use crate::server::limits::PolledFrame;
use crate::util::Mutex;

/// Decodes `input` as the requests of `M`.
pub(super) fn requests<M: Method>(input: Messages) -> Streaming<M::Request> {
    let relay = Relay::default();
    let decoder = RelayDecoder::<M>(Arc::clone(&relay), PhantomData);
    Streaming::new_request(decoder, RelayBody { input, relay }, None, None)
}

/// The item that a body passes to its decoder.
type Relay = Arc<Mutex<Option<Result<Bytes, Status>>>>;

struct RelayBody {
    input: Messages,
    relay: Relay,
}

impl http_body::Body for RelayBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let item = match ready!(self.input.poll_frame(cx)) {
            Some(Ok(frame)) if frame.is_data() => frame.into_data().ok().map(Ok),
            Some(Err(status)) => Some(Err(status)),
            end => return Poll::Ready(end),
        };

        *self.relay.lock() = item;
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_static(EMPTY_MESSAGE)))))
    }
}

struct RelayDecoder<M>(Relay, PhantomData<fn() -> M>);

impl<M: Method> Decoder for RelayDecoder<M> {
    type Item = M::Request;
    type Error = Status;

    #[inline]
    fn decode(&mut self, _: &mut DecodeBuf<'_>) -> Result<Option<M::Request>, Status> {
        let item = self.0.lock().take();
        let message = item.expect("the body stores an item with each message")?;
        decode_request(&M::DESCRIPTOR, || M::Request::decode(message)).map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(PREFIX_BYTES, PREFIX_BYTES)
    }
}
