//! The state that the steps of an `each` call share with the calls that they make.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use futures::FutureExt;

use crate::rpc::ServerId;
use crate::util::Mutex;

/// The number of servers remembered. A hostile one can announce a new id on each connection.
const MAX_SERVERS: usize = 8;

/// The state of one node's steps.
#[derive(Debug)]
pub(crate) struct Steps {
    /// The servers that have answered the steps, oldest first.
    servers: Mutex<Vec<ServerId>>,
    delays_shutdown: AtomicBool,
    is_cancelled: AtomicBool,
}

impl Steps {
    pub(super) fn new(delays_shutdown: bool) -> Arc<Self> {
        Arc::new(Self {
            servers: Mutex::default(),
            delays_shutdown: delays_shutdown.into(),
            is_cancelled: false.into(),
        })
    }

    pub(crate) fn record_answer(&self, server: ServerId) {
        let mut servers = self.servers.lock();
        servers.retain(|known| *known != server);
        if servers.len() == MAX_SERVERS {
            servers.remove(0);
        }
        servers.push(server);
    }

    /// Returns the servers that have answered the steps.
    pub(crate) fn servers(&self) -> Vec<ServerId> {
        self.servers.lock().clone()
    }

    /// Returns whether the steps began before any shutdown, and have not ended.
    pub(crate) fn delays_shutdown(&self) -> bool {
        self.delays_shutdown.load(Ordering::Relaxed)
    }

    /// Returns whether the steps are dropped before their end.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Relaxed)
    }
}

/// The future of a node's steps, which records their end. Their node's handle may outlive them.
pub(crate) struct RunningSteps<F> {
    state: Arc<Steps>,
    future: F,
    has_ended: bool,
}

impl<F> RunningSteps<F> {
    pub(crate) fn new(state: Arc<Steps>, future: F) -> Self {
        Self {
            state,
            future,
            has_ended: false,
        }
    }
}

impl<F: Future + Unpin> Future for RunningSteps<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let output = ready!(self.future.poll_unpin(cx));
        self.has_ended = true;
        Poll::Ready(output)
    }
}

/// Runs before the future is dropped, so the calls in that future see the cancellation.
impl<F> Drop for RunningSteps<F> {
    fn drop(&mut self) {
        let state = &self.state;
        state.is_cancelled.store(!self.has_ended, Ordering::Relaxed);
        state.delays_shutdown.store(false, Ordering::Relaxed);
    }
}
