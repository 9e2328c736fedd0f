//! The sending half of a direct stream.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use http::HeaderMap;
use http_body::{Body as _, Frame};
use smallvec::SmallVec;
use tokio::io::{AsyncWrite, WriteHalf};
use tonic::body::Body;

use super::fields::Fields;
use crate::net::io::{BoxedConnection, IoBudget, Outflow, StallTimer};
use crate::util::MAX_UNWRITTEN_BYTES;

/// The limit on the chunks that are taken or written at once. A body has few, because each is a
/// batch of messages.
const MAX_CHUNKS: usize = 8;

/// A writer that sends all that a body has ready in one write.
///
/// While the connection is blocked, it takes as much as HTTP/2 would. The other messages stay in
/// their queue, where they can be cancelled.
pub(crate) struct Writer {
    half: WriteHalf<BoxedConnection>,
    unwritten: VecDeque<Bytes>,
    unwritten_bytes: usize,
    budget: IoBudget,
    stall: Option<StallTimer>,
    outflow: Option<Arc<Outflow>>,
}

/// The state of a body after the writer has taken chunks from it.
#[derive(PartialEq, Eq)]
enum Source {
    /// It may have further chunks.
    Open,
    /// It has no further chunk, and will wake the task.
    Pending,
    Ended,
}

impl Writer {
    pub(super) fn new(half: WriteHalf<BoxedConnection>, budget: IoBudget) -> Self {
        Self {
            half,
            unwritten: VecDeque::new(),
            unwritten_bytes: 0,
            budget,
            stall: None,
            outflow: None,
        }
    }

    /// Fails a write that stays blocked until `stall` expires.
    pub(crate) fn limit_stalls(&mut self, stall: StallTimer) {
        self.stall = Some(stall);
    }

    /// Reports the writes to `outflow`.
    pub(crate) fn report_writes(&mut self, outflow: Arc<Outflow>) {
        self.outflow = Some(outflow);
    }

    /// Sends a head or an end.
    pub(crate) async fn send_fields(&mut self, fields: Fields) -> io::Result<()> {
        self.push(fields.encode());
        poll_fn(|cx| self.poll_written(cx)).await
    }

    /// Sends the messages of `body`, and then an end with its trailers.
    pub(crate) async fn send_body(&mut self, mut body: Body) -> io::Result<()> {
        let mut source = Source::Open;
        poll_fn(|cx| {
            if source == Source::Pending {
                source = Source::Open;
            }

            loop {
                if source == Source::Open {
                    source = self.take_chunks(&mut body, cx)?;
                }
                ready!(self.poll_written(cx))?;

                match source {
                    Source::Open => {}
                    Source::Pending => return Poll::Pending,
                    Source::Ended => return Poll::Ready(Ok(())),
                }
            }
        })
        .await
    }

    /// Closes the connection's sending direction.
    pub(crate) async fn shutdown(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            let outcome = Pin::new(&mut self.half).poll_shutdown(cx);
            self.check_stall(outcome, cx)
        })
        .await
    }

    /// Takes the chunks that `body` has ready.
    #[inline]
    fn take_chunks(&mut self, body: &mut Body, cx: &mut Context<'_>) -> io::Result<Source> {
        for _ in 0..MAX_CHUNKS {
            if self.unwritten_bytes > MAX_UNWRITTEN_BYTES {
                break;
            }

            let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(cx) else {
                return Ok(Source::Pending);
            };
            let frame = frame.transpose().map_err(io::Error::other)?;

            let trailers = match frame.map(Frame::into_data) {
                Some(Ok(chunk)) => {
                    self.push(chunk);
                    continue;
                }
                Some(Err(frame)) => frame.into_trailers().unwrap_or_default(),
                None => HeaderMap::new(),
            };
            self.push(Fields::from(trailers).encode());
            return Ok(Source::Ended);
        }
        Ok(Source::Open)
    }

    #[inline]
    fn push(&mut self, chunk: Bytes) {
        self.unwritten_bytes += chunk.len();
        self.unwritten.push_back(chunk);
    }

    /// Writes and flushes the chunks. It flushes even without any, because a TLS connection may
    /// have woken this task to report that its key was revoked.
    #[inline]
    fn poll_written(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unwritten.is_empty() {
            let outcome = self.poll_write(cx);
            let written = ready!(self.check_stall(outcome, cx))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }

            if let Some(outflow) = &self.outflow {
                outflow.record_write(self.unwritten_bytes);
            }
            self.advance(written);
            self.budget.charge(cx, written);
        }

        let outcome = Pin::new(&mut self.half).poll_flush(cx);
        self.check_stall(outcome, cx)
    }

    #[inline]
    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let slices = self.unwritten.iter().map(|chunk| IoSlice::new(chunk));
        let slices: SmallVec<_, MAX_CHUNKS> = slices.take(MAX_CHUNKS).collect();

        let half = Pin::new(&mut self.half);
        match &slices[..] {
            // `send` costs the kernel less than `writev`.
            [only] => half.poll_write(cx, only),
            several => half.poll_write_vectored(cx, several),
        }
    }

    /// Drops the first `bytes` of the chunks.
    #[inline]
    fn advance(&mut self, mut bytes: usize) {
        self.unwritten_bytes -= bytes;
        while let Some(chunk) = self.unwritten.pop_front_if(|chunk| chunk.len() <= bytes) {
            bytes -= chunk.len();
        }
        if let Some(chunk) = self.unwritten.front_mut() {
            chunk.advance(bytes);
        }
    }

    /// Returns the `outcome` of an operation, or an error if that has been blocked for too long.
    #[inline]
    fn check_stall<T>(
        &mut self,
        outcome: Poll<io::Result<T>>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        match &mut self.stall {
            Some(stall) if outcome.is_pending() => return stall.poll_expired(cx).map(Err),
            Some(stall) => stall.reset(),
            None => {}
        }
        outcome
    }
}
