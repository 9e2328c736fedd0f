//! Presents a request stream as a tonic `Streaming` that ends at its first error.
//!
//! tonic 0.14 yields an error of the body twice, and after any other error it resumes in the middle
//! of the message. So its body has only an empty message for each request or error, and its decoder
//! returns the real item. After an error, the body reports `Cancelled`, which tonic treats as the
//! end of a request stream.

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
    let relay = Arc::default();
    let decoder = RelayDecoder::<M>(Arc::clone(&relay), PhantomData);
    Streaming::new_request(decoder, RelayBody { input, relay }, None, None)
}

/// The shared state of a body and its decoder.
#[derive(Default)]
struct Relay {
    item: Option<Result<Bytes, Status>>,
    has_failed: bool,
}

struct RelayBody {
    input: Messages,
    relay: Arc<Mutex<Relay>>,
}

impl http_body::Body for RelayBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        if self.relay.lock().has_failed {
            return Poll::Ready(Some(Err(Status::cancelled("an earlier request failed"))));
        }

        let item = match ready!(self.input.poll_frame(cx)) {
            Some(Ok(frame)) if frame.is_data() => frame.into_data().ok().map(Ok),
            Some(Err(status)) => Some(Err(status)),
            end => return Poll::Ready(end),
        };

        self.relay.lock().item = item;
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_static(EMPTY_MESSAGE)))))
    }
}

struct RelayDecoder<M>(Arc<Mutex<Relay>>, PhantomData<fn() -> M>);

impl<M: Method> Decoder for RelayDecoder<M> {
    type Item = M::Request;
    type Error = Status;

    #[inline]
    fn decode(&mut self, _: &mut DecodeBuf<'_>) -> Result<Option<M::Request>, Status> {
        let item = self.0.lock().item.take();
        let request = match item {
            Some(Ok(message)) => decode_request(&M::DESCRIPTOR, || M::Request::decode(message)),
            Some(Err(status)) => Err(status),
            // tonic is asking for the failed message again. `None` makes it poll the body.
            None => return Ok(None),
        };

        if request.is_err() {
            self.0.lock().has_failed = true;
        }
        request.map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(PREFIX_BYTES, PREFIX_BYTES)
    }
}
