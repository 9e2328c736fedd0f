//! A connection that has completed the HTTP/2 preface.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tokio::task::coop::unconstrained;

use super::handshake::{aborted, closed, explain, first_byte, refused};
use super::loss::LossGuard;
use super::opening::OpeningBytes;
use crate::net::flow::{Filter, Http2Io};
use crate::net::io::{
    BoxedConnection, BulkTransfer, Outflow, PingSettings, TransferWatch, frame_len,
    has_direct_offer,
};
use crate::util::Flag;

/// The first byte from an HTTP/2 server: the high byte of a frame length, which is 0 for the first
/// frame.
const SETTINGS_FIRST_BYTE: u8 = 0;

/// More than the settings and pings that a server sends on an unused connection.
const MAX_READ_AHEAD_BYTES: usize = 4096;

/// A connection on which the server has responded to the HTTP/2 preface. h2 still performs its own
/// handshake, so this type discards h2's preface and SETTINGS frame, and replays the server's first
/// bytes.
pub(crate) struct PrefacedIo {
    connection: Http2Io,
    /// The bytes of h2's preface and SETTINGS frame that remain to be discarded.
    preface_to_skip: usize,
    /// The bytes that were received before HTTP/2 took the connection over.
    unread: Vec<u8>,
    /// Whether both ends have offered direct streams, so that h2 must not get the connection.
    has_switched: bool,
    abort: Arc<Flag>,
    /// Set if the connection is dedicated to bulk transfers.
    bulk: Option<BulkTransfer>,
    /// Notified of the first GOAWAY, and `None` afterwards.
    on_goaway: Option<watch::Sender<()>>,
    outflow: Option<Arc<Outflow>>,
    loss: Option<LossGuard>,
}

impl PrefacedIo {
    /// Sends the client's `opening`, and waits for the server's SETTINGS. h2 then learns the limit
    /// on concurrent streams before it opens one. A stream over that limit would be refused, and
    /// could not be retried.
    pub(super) async fn handshake(
        connection: BoxedConnection,
        opening: &OpeningBytes,
        keep_alive: Option<PingSettings>,
    ) -> io::Result<Self> {
        let mut connection = Http2Io::new(connection, Filter::client(), keep_alive);
        let first = first_byte(&mut connection, &opening.bytes).await?;
        if first != SETTINGS_FIRST_BYTE {
            return Err(refused(NotHttp2));
        }

        // Read the rest of the SETTINGS frame.
        let mut unread = vec![first];
        while frame_len(&unread).is_none_or(|len| unread.len() < len) {
            let read = connection.read_buf(&mut unread).await;
            if read.map_err(explain)? == 0 {
                return Err(closed());
            }
        }

        Ok(Self {
            connection,
            preface_to_skip: opening.h2_bytes,
            has_switched: opening.offers_direct_streams && has_direct_offer(&unread),
            unread,
            abort: Arc::default(),
            bulk: None,
            on_goaway: None,
            outflow: None,
            loss: None,
        })
    }

    pub(crate) fn has_switched(&self) -> bool {
        self.has_switched
    }

    /// Returns the bytes of a connection that [has switched](Self::has_switched).
    pub(crate) fn into_direct(mut self) -> BoxedConnection {
        self.connection.take_beneath()
    }

    /// Returns the signal that aborts the connection.
    pub(crate) fn abort_signal(&self) -> &Arc<Flag> {
        &self.abort
    }

    /// Reads ahead to find out whether the node has closed the connection or sent a GOAWAY.
    pub(crate) fn is_usable(&mut self) -> bool {
        while self.unread.len() < MAX_READ_AHEAD_BYTES {
            match unconstrained(self.connection.read_buf(&mut self.unread)).now_or_never() {
                Some(Ok(1..)) => {}
                Some(_) => return false,
                None => break,
            }
        }

        !self.abort.is_set() && !self.connection.has_received_goaway()
    }

    /// Fails the connection, and sets `has_failed`, once the node has been silent for three
    /// intervals.
    pub(super) fn detect_silence(&mut self, interval: Duration, has_failed: Arc<Flag>) {
        self.connection.detect_silence(interval, has_failed);
    }

    /// Holds `guard` until the connection ends.
    pub(super) fn report_loss(&mut self, guard: LossGuard) {
        self.loss = Some(guard);
    }

    /// Leaves it to `transfers` when silence fails the connection.
    pub(super) fn watch_transfers(&mut self, transfers: TransferWatch) {
        self.connection.watch_transfers(transfers);
    }

    /// Never probes the connection.
    pub(crate) fn tolerate_silence(&mut self) {
        self.connection.tolerate_silence();
    }

    /// Dedicates the connection to bulk transfers.
    pub(crate) fn for_bulk(mut self) -> Self {
        self.bulk = Some(self.connection.budget().start_bulk());
        self
    }

    /// Notifies `on_goaway` when the node sends GOAWAY.
    pub(crate) fn notify_goaway(mut self, on_goaway: watch::Sender<()>) -> Self {
        self.on_goaway = Some(on_goaway);
        self
    }

    /// Reports the connection's writes to `outflow`.
    pub(crate) fn report_writes(&mut self, outflow: Arc<Outflow>) {
        self.outflow = Some(outflow);
    }

    #[inline]
    fn record_write(&self, bytes: usize) {
        if let Some(outflow) = &self.outflow {
            outflow.record_write(bytes);
        }
    }

    /// Notifies `on_goaway`, unless that has been done.
    fn report_goaway(&mut self) {
        if let Some(on_goaway) = self.on_goaway.take() {
            on_goaway.send_replace(());
        }
    }

    /// Discards the part of `bytes` that repeats the preface, and returns its length.
    fn skip(&mut self, bytes: &[u8]) -> usize {
        let skipped = bytes.len().min(self.preface_to_skip);
        self.preface_to_skip -= skipped;
        skipped
    }
}

impl AsyncRead for PrefacedIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.abort.is_set() {
            return Poll::Ready(Err(aborted()));
        }

        if !self.unread.is_empty() {
            let mut unread = std::mem::take(&mut self.unread);
            self.unread = unread.split_off(unread.len().min(buffer.remaining()));
            buffer.put_slice(&unread);
            return Poll::Ready(Ok(()));
        }

        let read = Pin::new(&mut self.connection).poll_read(cx, buffer);
        if self.connection.has_received_goaway() {
            self.report_goaway();
        }

        if read.is_ready() {
            return read;
        }
        ready!(self.abort.poll_set(cx));
        Poll::Ready(Err(aborted()))
    }
}

impl AsyncWrite for PrefacedIo {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.preface_to_skip > 0 {
            return Poll::Ready(Ok(self.skip(bytes)));
        }

        let written = ready!(Pin::new(&mut self.connection).poll_write(cx, bytes));
        self.record_write(bytes.len());
        Poll::Ready(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.preface_to_skip > 0 {
            let mut skipped = 0;
            for slice in bytes {
                skipped += self.skip(slice);
            }
            return Poll::Ready(Ok(skipped));
        }

        let written = ready!(Pin::new(&mut self.connection).poll_write_vectored(cx, bytes));
        self.record_write(bytes.iter().map(|slice| slice.len()).sum());
        Poll::Ready(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(cx)
    }
}

/// The server responded in a protocol other than HTTP/2.
#[derive(Debug, thiserror::Error)]
#[error("the node does not answer in HTTP/2; check that a gRPC server listens at its address")]
struct NotHttp2;
