//! The state that a call shares with its quorum function.
//!
//! A function reaches this state through its [`Replies`](super::Replies), but may take or replace
//! that collection at any moment. So the call owns the state, and lends it to a thread-local while
//! the function runs. The free functions of this module act on that thread-local.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::Instant;

use super::losses::Losses;
use super::patience::Patience;
use crate::client::configuration::Configuration;
use crate::client::fan_out::CallScope;
use crate::rpc::MethodDescriptor;
use crate::util::{Panicked, ThreadScope, catch_panic};

thread_local! {
    /// The state of the quorum function that is running on this thread.
    static CURRENT: RefCell<FunctionState> = const { RefCell::new(FunctionState::NONE) };
}

/// A call's facts for its quorum function, and the function's requests to the call.
pub(in crate::client) struct FunctionState {
    /// `None` only in the thread-local, while no function is running.
    call: Option<CallFacts>,
    pub(in crate::client) losses: Losses,
    /// Whether the function also runs after each failure.
    pub(in crate::client) observes_failures: bool,
    pub(in crate::client) has_given_up: bool,
    /// `None` until the function calls `done_waiting`.
    pub(in crate::client) patience: Option<Box<Patience>>,
}

/// The properties of a call that never change.
#[derive(Clone)]
pub(in crate::client) struct CallFacts {
    pub(in crate::client) configuration: Configuration,
    admitted_at: Instant,
    pub(in crate::client) streams_replies: bool,
}

impl CallFacts {
    /// Describes a call that its `scope` has just admitted.
    #[inline]
    pub(in crate::client) fn new(
        method: &MethodDescriptor,
        configuration: Configuration,
        scope: &CallScope,
    ) -> Self {
        Self {
            configuration,
            admitted_at: scope.started_at,
            streams_replies: method.streams_replies(),
        }
    }
}

impl FunctionState {
    const NONE: Self = Self {
        call: None,
        losses: Losses::NONE,
        observes_failures: false,
        has_given_up: false,
        patience: None,
    };

    #[inline]
    pub(in crate::client) fn new(call: CallFacts) -> Self {
        Self {
            call: Some(call),
            ..Self::NONE
        }
    }

    /// Runs `function`, with this state in the thread-local.
    #[inline(always)]
    pub(in crate::client) fn run(
        &mut self,
        function: impl FnOnce() -> bool,
    ) -> Result<bool, Panicked> {
        let _scope = ThreadScope::enter(&CURRENT, self);
        catch_panic(function)
    }

    /// Returns whether the function must run again, even without a further response.
    #[inline]
    pub(in crate::client) fn is_waiting(&self) -> bool {
        self.patience.as_deref().is_some_and(Patience::has_limits) && !self.has_given_up
    }
}

/// Returns the losses of the running function's call, and makes the function run after later
/// failures. Returns `None` outside a quorum function.
pub(in crate::client) fn observe_losses() -> Option<Losses> {
    with_current(|state| {
        state.call.as_ref()?;
        state.observes_failures = true;
        Some(state.losses.clone())
    })
}

/// Returns the running function's call, if there is one.
pub(in crate::client) fn current_call() -> Option<CallFacts> {
    with_current(|state| state.call.clone())
}

/// Records that the running function, if there is one, has given up.
pub(in crate::client) fn give_up() {
    with_current(|state| {
        state.call.as_ref()?;
        state.has_given_up = true;
        Some(())
    });
}

/// Returns whether the running function's wait for `limit` is over. If not, schedules another run.
/// Returns `None` outside a quorum function.
pub(in crate::client) fn done_waiting(limit: Duration) -> Option<bool> {
    with_current(|state| {
        let admitted_at = state.call.as_ref()?.admitted_at;
        let patience = state
            .patience
            .get_or_insert_with(|| Patience::new(admitted_at));
        Some(patience.check(limit))
    })
}

/// Passes the thread-local to `access`, which must not run user code.
fn with_current<T>(access: impl FnOnce(&mut FunctionState) -> Option<T>) -> Option<T> {
    // The thread-local may already be destroyed during thread exit.
    let accessed = CURRENT.try_with(|current| access(&mut current.borrow_mut()));
    accessed.ok().flatten()
}
