//! The stream state, shared between callers and the stream's task.

use std::sync::MutexGuard;
use std::task::{Context, Poll};

use super::request::Origin;
use super::state::{NeedsOpen, StreamState};
use crate::rpc::NodeId;
use crate::util::{Mutex, emit};
use crate::wire::{Batch, BatchSource, Grant, GrpcFrame, StreamNumber};

/// A [`StreamState`] behind the stream's only lock.
///
/// Take this lock before a reply channel's lock, and never run user code while holding it.
#[derive(Debug)]
#[repr(C, align(128))]
pub(super) struct SharedState {
    state: Mutex<StreamState>,
    node: NodeId,
}

impl SharedState {
    pub(super) fn new(node: NodeId, state: StreamState) -> Self {
        let state = Mutex::new(state);
        Self { state, node }
    }

    #[inline]
    pub(super) fn lock(&self) -> MutexGuard<'_, StreamState> {
        self.state.lock()
    }

    /// Enqueues a message and wakes the writer.
    ///
    /// # Errors
    ///
    /// Returns `origin` if the queue is full.
    #[inline(always)]
    pub(super) fn send(&self, frame: &GrpcFrame, origin: Origin) -> Result<NeedsOpen, Origin> {
        let mut state = self.lock();
        if !state.has_capacity(frame.as_slice().len()) {
            return Err(origin);
        }

        let is_nested = origin.is_nested();
        let needs_open = state.send(frame, origin);
        if is_nested {
            state.mark_nested();
        }

        let writer = state.take_writer();
        drop(state);
        if let Some(writer) = writer {
            writer.wake();
        }
        Ok(needs_open)
    }

    /// Applies a grant that has arrived on `stream`.
    pub(super) fn grant(&self, stream: StreamNumber, grant: Grant) {
        emit!(trace, node = %self.node, limit = grant.0, "credit received");
        self.lock().grant(stream, grant);
    }
}

impl BatchSource for SharedState {
    fn poll_take(
        &self,
        stream: StreamNumber,
        batch: &mut Batch,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        let mut state = self.lock();
        let taken = state.poll_take(stream, batch, cx);
        if taken.is_pending() && state.lacks_credit() {
            drop(state);
            emit!(trace, node = %self.node, "waiting for credit");
        }
        taken
    }
}
