//! Lets a named lane use the default stream while the server is not known to support lanes.
//!
//! This concerns only clients that send a node id, because older servers and Go servers allow
//! them a single stream. The lanes of other clients look like separate clients to any server.

use std::mem;
use std::sync::Arc;

use tonic::{Code, Status};

use super::driver::{Driver, Fallback};
use super::reconnect::{BackoffAction, StreamEnd};
use crate::util::Mutex;

impl Fallback {
    pub(super) fn new(default: Arc<Driver>) -> Self {
        Self {
            default,
            needs_barrier: Mutex::new(false),
        }
    }

    /// Runs `send` with the driver that carries the lane's messages now.
    pub(super) fn route<T>(&self, lane: &Arc<Driver>, send: impl FnOnce(&Arc<Driver>) -> T) -> T {
        let mut needs_barrier = self.needs_barrier.lock();
        if self.default.opener.supports_lanes() {
            return send(lane);
        }
        *needs_barrier = true;
        send(&self.default)
    }

    /// Waits until the server has dispatched the lane's messages on the default stream. The lane's own
    /// stream opens only after that, which keeps its calls in order.
    pub(super) async fn leave(&self) -> Result<(), StreamEnd> {
        if !mem::take(&mut *self.needs_barrier.lock()) {
            return Ok(());
        }
        self.default.barrier().await.map_err(|status| {
            *self.needs_barrier.lock() = true;
            StreamEnd::new(status, BackoffAction::None)
        })
    }

    /// Returns to the default stream if `end` shows that the server was replaced by one without lanes.
    pub(super) fn check_support(&self, end: StreamEnd) -> StreamEnd {
        if end.status.code() != Code::Unimplemented {
            return end;
        }
        self.default.opener.set_supports_lanes(false);
        let status = Status::unavailable("the node no longer supports lanes; retry the call");
        StreamEnd::new(status, BackoffAction::None)
    }
}
