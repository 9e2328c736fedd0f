//! The byte stream beneath h2, at both ends of a connection.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop::has_budget_remaining;

use super::filter::{Filter, Write, first_slice};
use crate::net::io::{
    BoxedConnection, Connection, Heartbeat, IoBudget, PingSettings, Probe, ReadShare,
    TransferWatch, Watchdog,
};
use crate::util::{Flag, poll_unconstrained};

/// A connection that passes its bytes through a [`Filter`], charges them to an I/O budget and
/// enforces the keepalive timeouts.
pub(crate) struct Http2Io {
    connection: BoxedConnection,
    budget: IoBudget,
    read_share: ReadShare,
    filter: Filter,
    blocked: Blocked,
    watchdog: Option<Watchdog>,
    probe: Option<Probe>,
    heartbeat: Heartbeat,
}

#[derive(Clone, Copy)]
enum Output {
    Write,
    Flush,
}

/// Whether the last write, and the last flush, found the socket's buffer full. They differ with
/// TLS, which buffers.
#[derive(Default)]
struct Blocked {
    write: bool,
    flush: bool,
}

impl Blocked {
    #[inline]
    fn any(&self) -> bool {
        self.write || self.flush
    }

    #[inline]
    fn flag_mut(&mut self, kind: Output) -> &mut bool {
        match kind {
            Output::Write => &mut self.write,
            Output::Flush => &mut self.flush,
        }
    }
}

impl Http2Io {
    /// Wraps a new connection. With `keep_alive`, hyper must send the pings, and its own timeout
    /// must be disabled.
    pub(crate) fn new(
        connection: BoxedConnection,
        filter: Filter,
        keep_alive: Option<PingSettings>,
    ) -> Self {
        Self {
            connection,
            budget: IoBudget::default(),
            read_share: ReadShare::default(),
            filter,
            blocked: Blocked::default(),
            watchdog: keep_alive.map(Watchdog::new),
            probe: None,
            heartbeat: Heartbeat::default(),
        }
    }

    /// Fails the connection, and sets `has_failed`, once the peer has been silent for three
    /// intervals.
    pub(crate) fn detect_silence(&mut self, interval: Duration, has_failed: Arc<Flag>) {
        self.probe = Some(Probe::new(interval, has_failed));
    }

    /// Leaves it to `transfers` when silence fails the connection.
    pub(crate) fn watch_transfers(&mut self, transfers: TransferWatch) {
        if let Some(probe) = &mut self.probe {
            probe.transfers = Some(Box::new(transfers));
        }
    }

    pub(crate) fn tolerate_silence(&mut self) {
        self.probe = None;
    }

    pub(crate) fn budget(&self) -> &IoBudget {
        &self.budget
    }

    /// Returns the connection beneath, which may yet switch to a direct stream.
    pub(crate) fn beneath(&mut self) -> &mut BoxedConnection {
        &mut self.connection
    }

    /// Gives up the connection beneath, which has switched to a direct stream.
    pub(crate) fn take_beneath(&mut self) -> BoxedConnection {
        std::mem::replace(&mut self.connection, Box::pin(tokio::io::empty()))
    }

    /// Passes a client's first bytes on to h2, after they were read from
    /// [`beneath`](Self::beneath).
    pub(crate) fn unread(&mut self, bytes: Vec<u8>) -> io::Result<()> {
        self.record_progress();
        self.filter.unread(bytes)
    }

    pub(crate) fn has_received_goaway(&self) -> bool {
        self.filter.has_received_goaway
    }

    pub(crate) fn has_sent_goaway(&self) -> bool {
        self.filter.has_sent_goaway
    }

    /// Sends a GOAWAY that refuses all streams, if that is possible without a wait. The caller must
    /// close the connection afterwards.
    pub(crate) fn refuse_all_streams(&mut self, cx: &mut Context<'_>) {
        if self.filter.can_insert() {
            self.filter.inserted.push_refusal();
            // Without the frame, the client assumes that its requests may have been handled.
            let _ = poll_unconstrained(cx, |cx| {
                self.poll_output(cx, Output::Flush, |io, cx| io.poll_flush(cx))
            });
        }
    }

    #[inline]
    fn record_progress(&mut self) {
        if let Some(watchdog) = &mut self.watchdog {
            watchdog.record_progress();
        }
        if let Some(probe) = &mut self.probe {
            probe.record_progress();
        }
    }

    /// Fails if the peer has not responded in time. A blocked write counts as a ping, since no ping
    /// can get past it.
    #[inline]
    fn check_alive(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let is_waiting = self.blocked.any() || self.filter.unanswered_pings > 0;
        match &mut self.watchdog {
            Some(watchdog) if is_waiting => watchdog.check(cx),
            _ => Ok(()),
        }
    }

    /// Runs all timeouts, because an operation has to wait for the peer.
    #[inline]
    fn wait<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        self.check_alive(cx)?;
        if let Some(probe) = &mut self.probe {
            probe.check(self.filter.inserted.unconfirmed_bytes, cx)?;
        }
        Poll::Pending
    }

    /// Polls a write or a flush, after any inserted frames.
    #[inline]
    fn poll_output<T>(
        &mut self,
        cx: &mut Context<'_>,
        kind: Output,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let inserted = if self.filter.inserted.bytes.is_empty() {
            Poll::Ready(())
        } else {
            self.poll_inserted(cx)
        };
        let outcome = match inserted {
            Poll::Ready(()) => operation(self.connection.as_mut(), cx),
            Poll::Pending => Poll::Pending,
        };

        let Poll::Ready(result) = outcome else {
            // If tokio's cooperative budget is used up, the operation has merely yielded.
            *self.blocked.flag_mut(kind) |= has_budget_remaining();
            return self.wait(cx);
        };

        // A write to a dead peer succeeds too, but only a live peer drains a full buffer.
        let was_blocked = std::mem::take(self.blocked.flag_mut(kind));
        if was_blocked {
            self.record_progress();
        }
        Poll::Ready(result)
    }

    fn poll_inserted(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let inserted = &mut self.filter.inserted;
        while !inserted.bytes.is_empty() {
            match ready!(self.connection.as_mut().poll_write(cx, &inserted.bytes)) {
                Ok(written @ 1..) => {
                    inserted.bytes.drain(..written);
                }
                // The peer has closed the connection, but its last data may still be readable.
                _ => inserted.bytes.clear(),
            }
        }

        inserted.record_write();
        self.heartbeat.record_write();
        Poll::Ready(())
    }
}

impl AsyncRead for Http2Io {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();

        // The filter may hold back all of a read, and h2 would take an empty one for the end of the
        // input. So read until there is something to return.
        loop {
            this.filter.read_changed(buffer);
            if buffer.filled().len() > before || buffer.remaining() == 0 {
                return Poll::Ready(Ok(()));
            }

            ready!(this.read_share.poll_proceed(cx));
            if this.connection.as_mut().poll_read(cx, buffer)?.is_pending() {
                this.read_share.reset();
                return this.wait(cx);
            }

            let len = buffer.filled().len() - before;
            if len == 0 {
                let has_leftover = this.filter.end_input();
                if !has_leftover {
                    return Poll::Ready(Ok(()));
                }
            }

            this.read_share.charge(&this.budget, cx, len);
            this.heartbeat.record_read(len);
            this.record_progress();

            match this.filter.read(&mut buffer.filled_mut()[before..]) {
                Ok(kept) => buffer.set_filled(before + kept),
                Err(error) => {
                    buffer.set_filled(before);
                    return Poll::Ready(Err(error));
                }
            }
        }
    }
}

impl AsyncWrite for Http2Io {
    #[inline]
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    #[inline]
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = match self.filter.write(slices)? {
            Write::Taken(len) => return Poll::Ready(Ok(len)),
            Write::All => self.poll_output(cx, Output::Write, |io, cx| {
                io.poll_write_vectored(cx, slices)
            }),
            Write::Prefix(len) => self.poll_output(cx, Output::Write, |io, cx| {
                let first = first_slice(slices);
                io.poll_write(cx, &first[..len.min(first.len())])
            }),
        };
        let written = ready!(outcome)?;

        self.filter.record_written(slices, written);
        self.filter.inserted.record_output_of_h2(written);
        self.budget.charge(cx, written);
        self.heartbeat.record_write();

        // If this was a ping, its timeout starts now.
        self.check_alive(cx)?;
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    #[inline]
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;

        // Write the frames that were inserted earlier, before any more are queued.
        if !this.filter.inserted.bytes.is_empty() {
            ready!(this.poll_output(cx, Output::Write, |_, _| Poll::Ready(Ok(()))))?;
        }

        // h2 0.4 flushes after every round of reads, even if it has written nothing.
        if this.filter.can_insert() {
            this.filter.insert_frames(cx.waker());
            if this.probe.as_ref().is_some_and(Probe::is_due) {
                this.filter.inserted.push_probe();
            }
            if this.heartbeat.is_due {
                this.filter.inserted.push_heartbeat();
            }
        }

        this.poll_output(cx, Output::Flush, |io, cx| io.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_output(cx, Output::Flush, |io, cx| io.poll_shutdown(cx))
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn continuous_input_does_not_starve_writes() {
        const INPUT_BYTES: usize = 1 << 20;
        for read_bytes in [100, 8 << 10, 512 << 10] {
            let (near, mut far) = duplex(INPUT_BYTES);
            far.write_all(&vec![0xff; INPUT_BYTES])
                .await
                .expect("it fits");

            let mut io = Http2Io::new(Box::pin(near), Filter::client(), None);
            let mut buffer = vec![0; read_bytes];
            let mut received = 0;

            // Like h2, read until `Pending` and then write.
            while received < INPUT_BYTES {
                yield_now().await;
                let before = received;
                while let Poll::Ready(read) = poll!(Box::pin(io.read(&mut buffer))) {
                    received += read.expect("the pipe is open");
                }
                assert!((1..INPUT_BYTES).contains(&(received - before)));
                assert!(poll!(Box::pin(io.write(&[0]))).is_ready(), "{read_bytes}");
            }
        }
    }
}
