//! Decides when silence fails a connection that carries uploads and the calls of tonic clients.
//!
//! A probe queues behind a transfer, and only a gorums-rs server reports that the transfer keeps
//! arriving. On a slow link, other servers therefore look silent. A new connection does not queue
//! behind the transfer, so it tells such a server from a vanished one.

use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::Instant;

use super::settings::MAX_FRAME_BYTES;
use crate::util::Flag;

/// The most data that is assumed ahead of a probe: Linux's limit on a socket's send buffer.
const MAX_QUEUED_BYTES: usize = 4 * 1024 * 1024;

/// The host at the far end of a watched connection.
pub(crate) trait WatchedHost: Send {
    /// Finds out whether the host answers a new connection.
    fn answers(&self) -> BoxFuture<'static, bool>;

    /// Records that the connection has failed because the host was silent.
    fn record_silence(&self);
}

/// A guard that keeps a node's connections under watch during one call.
pub(crate) struct WatchedCall {
    _count: Arc<()>,
}

/// The watched calls to one node.
#[derive(Debug, Default)]
pub(crate) struct WatchedCalls {
    /// The strong count tracks the calls in flight.
    count: Arc<()>,
    /// The signals that wake the connections for a new call.
    signals: Vec<Weak<Flag>>,
}

impl WatchedCalls {
    pub(crate) fn start(&self) -> WatchedCall {
        let _count = Arc::clone(&self.count);
        for signal in self.signals.iter().filter_map(Weak::upgrade) {
            signal.set();
        }
        WatchedCall { _count }
    }

    /// Returns the watch for a new connection. While `suspicion` is set, the connection is probed
    /// even without calls, and its timeout is not extended.
    pub(crate) fn watch(
        &mut self,
        suspicion: Arc<Flag>,
        host: Box<dyn WatchedHost>,
    ) -> TransferWatch {
        let has_new_call = Arc::default();
        self.signals.retain(|signal| signal.strong_count() > 0);
        self.signals.push(Arc::downgrade(&has_new_call));

        TransferWatch {
            calls: Arc::downgrade(&self.count),
            has_new_call,
            suspicion,
            watched_since: None,
            host,
            host_answers: None,
            excused_bytes: 0,
        }
    }
}

/// The state of one connection's watch. It begins with a call, and ends at the server's first sign
/// of life after the last call, so that calls with short timeouts also reveal a silent host.
pub(crate) struct TransferWatch {
    calls: Weak<()>,
    has_new_call: Arc<Flag>,
    suspicion: Arc<Flag>,
    watched_since: Option<Instant>,
    host: Box<dyn WatchedHost>,
    /// The running check of the host.
    host_answers: Option<BoxFuture<'static, bool>>,
    /// The queued bytes for which the timeout has been extended since the last progress.
    excused_bytes: usize,
}

impl TransferWatch {
    fn has_calls(&self) -> bool {
        // One of the references is the node's own.
        self.calls.strong_count() > 1
    }

    pub(super) fn record_progress(&mut self) {
        self.suspicion.clear();
        self.host_answers = None;
        self.excused_bytes = 0;

        // Cleared first, so that a call that starts on another thread is not missed.
        self.has_new_call.take();
        if !self.has_calls() {
            self.watched_since = None;
        }
    }

    pub(super) fn record_silence(&self) {
        self.host.record_silence();
    }

    pub(super) fn poll_suspicion(&self, cx: &Context<'_>) -> Poll<()> {
        self.suspicion.poll_set(cx)
    }

    /// Polls until the connection is watched, and returns the start of the watch.
    pub(super) fn poll_watched_since(&mut self, cx: &Context<'_>) -> Poll<Instant> {
        if self.watched_since.is_none() && !self.has_calls() {
            ready!(self.has_new_call.poll_set(cx));
        }
        Poll::Ready(*self.watched_since.get_or_insert_with(Instant::now))
    }

    /// Polls whether an expired timeout starts over. It does so once for each frame in
    /// `unconfirmed_bytes`, as long as the host answers new connections.
    pub(super) fn poll_extension(
        &mut self,
        unconfirmed_bytes: usize,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        let excused_bytes = self.excused_bytes + MAX_FRAME_BYTES as usize;
        if excused_bytes > unconfirmed_bytes.min(MAX_QUEUED_BYTES) {
            return Poll::Ready(false);
        }

        let host_answers = self.host_answers.get_or_insert_with(|| self.host.answers());
        let has_answered = ready!(host_answers.poll_unpin(cx));
        self.host_answers = None;
        self.excused_bytes = excused_bytes;
        Poll::Ready(has_answered)
    }
}
