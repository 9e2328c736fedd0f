//! The receiving half of a direct stream.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use http_body::Frame;
use tokio::io::ReadHalf;
use tokio::task::coop::has_budget_remaining;
use tokio_util::io::poll_read_buf;
use tonic::Status;

use super::fields::{Fields, FieldsError};
use super::parser::{Parser, Part};
use crate::net::io::{BoxedConnection, IoBudget, ReadShare};
use crate::rpc::status;

/// The bounds on the size of the buffer for a read. A decoded `Bytes` field keeps its whole buffer
/// alive, so the size follows the traffic.
const MIN_BUFFER_BYTES: usize = 8 * 1024;
const MAX_BUFFER_BYTES: usize = 256 * 1024;

/// The factor by which a buffer may exceed the size that the traffic needs.
const MAX_OVERSIZE_FACTOR: usize = 4;

/// A body that reads the connection in the task that polls it.
///
/// It yields each end as trailers, and never ends itself: the end of the connection is an error.
pub(crate) struct Reader {
    half: ReadHalf<BoxedConnection>,
    parser: Parser,
    /// The size of the next buffer.
    buffer_bytes: usize,
    /// The value of `buffer_bytes` when the current buffer was allocated.
    allocated_bytes: usize,
    budget: IoBudget,
    share: ReadShare,
    /// Whether the last read found no input, as opposed to yielding.
    is_drained: bool,
}

impl Reader {
    pub(super) fn new(
        half: ReadHalf<BoxedConnection>,
        budget: IoBudget,
        max_header_bytes: usize,
    ) -> Self {
        Self {
            half,
            parser: Parser::new(max_header_bytes),
            buffer_bytes: MIN_BUFFER_BYTES,
            allocated_bytes: 0,
            budget,
            share: ReadShare::default(),
            is_drained: false,
        }
    }

    /// Reads the other end's head.
    pub(crate) async fn read_head(&mut self) -> Result<Fields, Status> {
        match poll_fn(|cx| self.poll_part(cx)).await? {
            Part::Fields(head) => Ok(*head),
            Part::Data(_) => Err(invalid(FieldsError::Malformed)),
        }
    }

    /// Returns whether all input that has arrived was read.
    pub(crate) fn is_drained(&self) -> bool {
        self.is_drained
    }

    /// Discards the input until the connection ends.
    pub(crate) async fn discard(mut self) {
        // A failure ends the connection too.
        let _ = tokio::io::copy(&mut self.half, &mut tokio::io::sink()).await;
    }

    #[inline]
    fn poll_part(&mut self, cx: &mut Context<'_>) -> Poll<Result<Part, Status>> {
        loop {
            if let Some(part) = self.parser.next().map_err(invalid)? {
                return Poll::Ready(Ok(part));
            }
            ready!(self.poll_read(cx)).map_err(|error| status::unavailable(error.into()))?;
        }
    }

    #[inline]
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.is_drained = false;
        ready!(self.share.poll_proceed(cx));

        self.prepare_buffer();
        let input = &mut self.parser.input;
        let Poll::Ready(len) = poll_read_buf(Pin::new(&mut self.half), cx, input)? else {
            self.share.reset();
            self.is_drained = has_budget_remaining();
            return Poll::Pending;
        };
        if len == 0 {
            let message = "the connection was closed before the end of the stream";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, message)));
        }

        // Grow at once, and shrink gradually.
        let wanted = (2 * len).max(self.buffer_bytes - self.buffer_bytes / 8);
        self.buffer_bytes = wanted.clamp(MIN_BUFFER_BYTES, MAX_BUFFER_BYTES);
        self.share.charge(&self.budget, cx, len);
        Poll::Ready(Ok(()))
    }

    /// Makes room for a read, and replaces a buffer that has become far too large.
    #[inline]
    fn prepare_buffer(&mut self) {
        let input = &mut self.parser.input;
        let room = input.capacity() - input.len();
        let has_room = room >= self.buffer_bytes / 2 || input.try_reclaim(self.buffer_bytes);
        if has_room && self.allocated_bytes <= MAX_OVERSIZE_FACTOR * self.buffer_bytes {
            return;
        }

        let mut next = BytesMut::with_capacity(input.len() + self.buffer_bytes);
        next.extend_from_slice(input);
        *input = next;
        self.allocated_bytes = self.buffer_bytes;
    }
}

impl http_body::Body for Reader {
    type Data = Bytes;
    type Error = Status;

    #[inline]
    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = match ready!(self.poll_part(cx))? {
            Part::Data(data) => Frame::data(data),
            Part::Fields(end) => Frame::trailers(end.headers),
        };
        Poll::Ready(Some(Ok(frame)))
    }
}

#[cold]
fn invalid(error: FieldsError) -> Status {
    status::local(match error {
        FieldsError::TooLarge { .. } => Status::resource_exhausted(error.to_string()),
        FieldsError::Malformed => Status::internal(error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;
    use crate::net::direct::split;
    use crate::rpc::encode_prefix;

    #[tokio::test]
    async fn buffer_grows_for_a_large_message_and_shrinks_afterwards() {
        let (near, mut far) = duplex(2 << 20);
        let (mut reader, _writer) = split(Box::pin(near), 0);

        // Returns whether the reader has a large buffer after a message of `len` bytes.
        let mut is_large_after = async |len| {
            let message = [&encode_prefix(false, len)[..], &vec![0; len]].concat();
            far.write_all(&message).await.expect("it fits");

            let mut missing = message.len();
            while missing > 0 {
                let frame = reader.frame().await.expect("it is open");
                missing -= frame.expect("valid").into_data().expect("data").len();
            }
            reader.parser.input.try_reclaim(MAX_BUFFER_BYTES / 4)
        };

        assert!(!is_large_after(10).await);
        assert!(is_large_after(1 << 20).await);
        for _ in 0..30 {
            is_large_after(10).await;
        }
        assert!(!is_large_after(10).await);
    }
}
