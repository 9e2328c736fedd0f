//! Lets a named lane use the default stream if the server does not support lanes.
//!
//! This concerns only clients that send a node id, because Go servers allow them a single
//! stream. The lanes of other clients look like separate clients to any server.
//!
//! While support is unknown, the lane keeps its messages in its own queue. On the default stream,
//! they could be behind any amount of work by the time that the answer arrives.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::driver::{ASSUME_ACCEPTED_AFTER, Driver, Fallback};
use super::failures::{BackoffAction, StreamEnd};
use super::open::{LaneSupport, OpenedStream};
use super::shared_state::SharedState;
use crate::rpc::status::could_not_connect;
use crate::util::Mutex;
use crate::wire::{QueueBody, StreamNumber};

/// How long an accepted lane waits for the response headers of the default stream.
const MAX_DEFAULT_STREAM_WAIT: Duration = Duration::from_secs(1);

impl Fallback {
    pub(super) fn new(default: Arc<Driver>) -> Self {
        Self {
            default,
            last_used: Mutex::default(),
        }
    }

    /// Runs `send` with the driver that carries the lane's messages now.
    pub(super) fn route<T>(&self, lane: &Arc<Driver>, send: impl FnOnce(&Arc<Driver>) -> T) -> T {
        let mut last_used = self.last_used.lock();
        if self.support() != LaneSupport::No || lane.state.lock().is_started() {
            return send(lane);
        }

        let sent = send(&self.default);
        *last_used = Some(self.default.state.lock().queue().stream());
        sent
    }

    fn support(&self) -> LaneSupport {
        *self.default.opener.lanes.borrow()
    }

    /// Opens the lane's own stream. If the server does not support that, moves the lane's messages
    /// to the default stream.
    pub(super) async fn open(
        &self,
        lane: &Driver,
        body: QueueBody<SharedState>,
        stream: StreamNumber,
        follows: bool,
    ) -> Result<OpenedStream, StreamEnd> {
        self.barrier().await?;

        let mut support = self.default.opener.lanes.subscribe();
        if *support.borrow() == LaneSupport::Yes {
            let opened = lane.opener.open(body, None, stream, follows, None).await;
            return opened.map_err(|end| self.check_support(end));
        }

        // Also open the default stream, whose response headers show whether lanes are supported.
        let mut default_outcome = support.clone();
        let needs_open = self.default.state.lock().begin();
        if let Some(needs_open) = needs_open {
            self.default.open_if(needs_open);
        }

        // Go servers answer the default stream only with a reply, but reject the lane at once.
        let (release, held) = oneshot::channel();
        let opening = async {
            let opened = lane
                .opener
                .open(body, None, stream, follows, Some(held))
                .await;
            let max_wait = match &opened {
                // The lane's handlers find their caller through the default stream.
                Ok(_) => MAX_DEFAULT_STREAM_WAIT,
                // The node may allow only one connection, so see how the default stream fares.
                Err(end)
                    if could_not_connect(&end.status) && self.default.failures.check().is_ok() =>
                {
                    ASSUME_ACCEPTED_AFTER
                }
                Err(_) => return opened,
            };
            let _ = timeout(max_wait, default_outcome.changed()).await;
            opened
        };

        // `None` if the default stream rules out lanes first.
        let opened = tokio::select! {
            biased;
            _ = support.wait_for(|support| *support == LaneSupport::No) => None,
            opened = opening => Some(opened),
        };
        match opened {
            Some(Ok(opened)) => {
                // Fails if the stream has already ended.
                let _ = release.send(());
                Ok(opened)
            }
            Some(Err(end)) if !self.rules_out_lanes(&end.status) => Err(end),
            _ => Err(self.hand_over(lane)),
        }
    }

    /// Returns `true` if the failure to open a lane means that lanes are not supported.
    fn rules_out_lanes(&self, status: &Status) -> bool {
        match status.code() {
            Code::Unimplemented => true,
            Code::Unavailable => {
                let is_default_open = self.default.state.lock().queue().opened().is_some();
                could_not_connect(status) && is_default_open && self.support() != LaneSupport::Yes
            }
            // A proxy in front of a Go server may allow only the default stream's path.
            _ => self.support() != LaneSupport::Yes,
        }
    }

    /// Moves the lane's messages, none of which was sent, to the default stream.
    fn hand_over(&self, lane: &Driver) -> StreamEnd {
        let default = &self.default;
        let mut last_used = self.last_used.lock();
        default.opener.lanes.send_replace(LaneSupport::No);
        lane.opener.channels.disconnect();

        let unsent = lane
            .state
            .lock()
            .take_unsent(lane.call_ids.streams().next());
        for message in unsent {
            let mut state = default.state.lock();
            let (needs_open, timer) = state.adopt(message);
            default.limit_stragglers(state);
            default.open_if(needs_open);
            default.update_timer(timer);
        }
        *last_used = Some(default.state.lock().queue().stream());

        let status = Status::unavailable("the node does not support lanes");
        StreamEnd::new(status, BackoffAction::None)
    }

    /// Waits until the server has dispatched the lane's messages on the default stream. The lane's
    /// own stream opens only after that, which keeps its calls in order.
    async fn barrier(&self) -> Result<(), StreamEnd> {
        // Messages that ended with their stream need no barrier.
        if *self.last_used.lock() <= *self.default.emptied.lock() {
            return Ok(());
        }

        self.default
            .barrier()
            .await
            .map_err(|status| StreamEnd::new(status, BackoffAction::None))?;
        *self.last_used.lock() = None;
        Ok(())
    }

    /// Returns to the default stream if `end` shows that the server was replaced by one without
    /// lanes.
    fn check_support(&self, end: StreamEnd) -> StreamEnd {
        if end.status.code() != Code::Unimplemented {
            return end;
        }

        self.default.opener.lanes.send_replace(LaneSupport::No);
        let status = Status::unavailable("the node no longer supports lanes; retry the call");
        StreamEnd::new(status, BackoffAction::None)
    }
}
