//! The effect of cancellation and deadlines on calls with a stream of requests or replies.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tonic::{Code, Status};

use super::{Context, ContextState};
use crate::rpc::Deadline;
use crate::server::handler::time_limit::HandlerTimeout;
use crate::server::request::RequestStream;

impl Context {
    /// Returns whether the call is cancelled in a way that cuts its streams short.
    #[inline]
    pub(crate) fn is_interrupted(&self) -> bool {
        self.is_abandoned() || (self.state.deadline.has_passed() && self.state.enforces_deadline())
    }

    /// Waits until the call is abandoned, or reaches a deadline that is already enforced.
    pub(crate) async fn interrupted(&self) {
        self.abandoned_or_expired().await;
        if !self.is_interrupted() {
            self.abandoned().await;
        }
    }

    /// Replaces the `result` of a streaming handler whose call was interrupted, because the handler
    /// may have stopped early. An error of the handler's own stands.
    pub(crate) fn fail_if_interrupted<T>(&self, result: Result<T, Status>) -> Result<T, Status> {
        let is_own_error = result
            .as_ref()
            .is_err_and(|status| status.code() != Code::Cancelled);
        if is_own_error || !self.is_interrupted() {
            return result;
        }

        Err(match self.state.binding_handler_timeout() {
            _ if self.is_abandoned() => Status::cancelled("the call was cancelled"),
            Some(timeout) => HandlerTimeout::exceeded(timeout),
            None => Deadline::exceeded(),
        })
    }

    /// Returns the context for the next message of this stream of one-way messages, with a handler
    /// `timeout` of its own.
    pub(crate) fn for_message(&self, timeout: Duration) -> Self {
        let peer = Arc::clone(&self.state.peer);
        let deadline = self.state.deadline.within(timeout);
        let mut state = ContextState::new(self.state.method, peer, deadline);
        state.message_stream = Some(Arc::clone(&self.state));

        let context = Self::with(state);
        context.set_handler_timeout(timeout);
        context.mark_one_way(Some(timeout));
        context
    }
}

impl ContextState {
    /// Returns whether the deadline ends the call's streams.
    ///
    /// A tonic 0.14 client applies its timeout only to the response headers, and may rely on a
    /// longer reply stream. That stream is whole unless the handler has learned of the deadline.
    #[cold]
    fn enforces_deadline(&self) -> bool {
        let is_on_node_stream = self.slot.is_some();
        is_on_node_stream
            || self.has_reported_expiry.load(Ordering::Relaxed)
            || self
                .requests
                .as_ref()
                .is_some_and(RequestStream::is_aborted)
            || self.binding_handler_timeout().is_some()
    }

    /// Returns the handler timeout, unless the caller's is shorter.
    fn binding_handler_timeout(&self) -> Option<Duration> {
        let handler_timeout = *self.handler_timeout.get()?;
        let is_binding = self
            .timeout()
            .is_none_or(|timeout| handler_timeout <= timeout);
        is_binding.then_some(handler_timeout)
    }
}
