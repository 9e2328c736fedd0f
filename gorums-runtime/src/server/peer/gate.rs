//! Keeps a member's handlers from starting while the member must not serve its state.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

/// A switch for all handlers of a server. Clones share the state.
///
/// A gate starts pending, opens at most once, and closes for good.
#[derive(Clone, Debug)]
pub struct Gate(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// A copy of `state == Open`, so that a call at an open gate takes no lock.
    is_open: AtomicBool,
    state: watch::Sender<State>,
    /// The time from which a pending gate refuses calls instead of holding them.
    holds_until: Instant,
    exempt_services: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Pending,
    Open,
    Closed { reason: &'static str },
}

impl Gate {
    /// Creates a pending gate that holds calls during the next `hold_time`. It never stops the
    /// calls of `exempt_services`.
    pub(crate) fn new(hold_time: Duration, exempt_services: Vec<&'static str>) -> Self {
        Self(Arc::new(Inner {
            is_open: AtomicBool::new(false),
            state: watch::Sender::new(State::Pending),
            holds_until: Instant::now() + hold_time,
            exempt_services,
        }))
    }

    /// Lets handlers start, unless the gate has been closed.
    pub fn open(&self) {
        self.enter(State::Open);
    }

    /// Fails the held and all later calls with `reason`, unless the gate has been closed before.
    pub fn close(&self, reason: &'static str) {
        self.enter(State::Closed { reason });
    }

    fn enter(&self, next: State) {
        self.0.state.send_modify(|state| {
            if !matches!(state, State::Closed { .. }) {
                *state = next;
                self.0.is_open.store(next == State::Open, Ordering::SeqCst);
            }
        });
    }

    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        self.0.is_open.load(Ordering::Acquire)
    }

    /// Waits until a handler of `service` may start, or fails with `Unavailable`.
    pub(crate) async fn pass(&self, service: &str) -> Result<(), Status> {
        if self.is_open() || self.0.exempt_services.contains(&service) {
            return Ok(());
        }

        if Instant::now() < self.0.holds_until {
            let mut state = self.0.state.subscribe();
            let decided = state.wait_for(|state| *state != State::Pending);
            let _ = timeout_at(self.0.holds_until, decided).await;
        }

        let state = *self.0.state.borrow();
        match state {
            State::Open => Ok(()),
            State::Pending => Err(Status::unavailable(
                "the member waits for other members to check its state; its log names them",
            )),
            State::Closed { reason } => Err(Status::unavailable(reason)),
        }
    }
}
