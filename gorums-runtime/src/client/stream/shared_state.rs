//! A pipeline that calls and the stream's task share.

use std::sync::MutexGuard;
use std::task::{Context, Poll};

use super::state::{IsFirst, Pipeline, Sender};
use crate::util::Mutex;
use crate::wire::{Burst, Bursts, Frame, StreamNumber};

/// A [`Pipeline`] behind the one lock that a node's stream has.
///
/// Whoever holds the lock may take that of an inbox, but not the other way round, and runs no code of the user.
#[derive(Debug)]
#[repr(align(128))]
pub(super) struct SharedPipeline(Mutex<Pipeline>);

impl SharedPipeline {
    pub(super) fn new(pipeline: Pipeline) -> Self {
        Self(Mutex::new(pipeline))
    }

    #[inline]
    pub(super) fn lock(&self) -> MutexGuard<'_, Pipeline> {
        self.0.lock()
    }

    /// Enqueues a message if there is room for it.
    ///
    /// # Errors
    ///
    /// Whom it is from, if there is none.
    #[inline]
    pub(super) fn send(&self, frame: &Frame, sender: Sender) -> Result<IsFirst, Sender> {
        let mut pipeline = self.lock();
        if !pipeline.has_room(frame.as_slice().len()) {
            return Err(sender);
        }
        let is_first = pipeline.send(frame, sender);
        let task = pipeline.take_sender();
        drop(pipeline);
        if let Some(task) = task {
            task.wake();
        }
        Ok(is_first)
    }
}

impl Bursts for SharedPipeline {
    fn poll_take(
        &self,
        stream: StreamNumber,
        burst: &mut Burst,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        self.lock().poll_take(stream, burst, cx)
    }
}
