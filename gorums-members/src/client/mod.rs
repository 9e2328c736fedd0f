//! A client that follows the views.

mod background;
mod repeatable;
mod route;
mod search;
mod seeds;
mod unfounded;

use std::fmt;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use gorums_runtime::errors::{NodeError, QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::members::{CountsNodes, ErrorsSoFar, Task};
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, Configuration, Manager};
use tokio::time::timeout;

use crate::ticket::Purpose;
use crate::{CallError, View, ViewError};
pub use repeatable::Repeatable;
pub(crate) use route::{Known, Route};

/// The time for which a failed call waits to hear of a newer view. The search goes on after it.
const MAX_SEARCH_WAIT: Duration = Duration::from_secs(1);

/// A client of a guarded service, which learns the members from the cluster and follows their
/// changes. `H` is the service's generated handle, such as `RegisterConfiguration`.
///
/// Clones are cheap, and share the view and the connections.
///
/// The client does not poll. It learns a view from a member's refusal. It asks for the view when a
/// call gets replies from no majority, and when it loses the connection to a member. So an idle
/// client follows too, unless it loses all its connections at once. With plain gRPC, it notices a
/// silent member only with [`keep_alive`](gorums_runtime::ManagerBuilder::keep_alive).
///
/// # Epochs
///
/// An address can pass to another cluster with the same name, and the old site of a restore can
/// return. The client tells these clusters apart by their [epochs](View::epoch):
///
/// * It changes its epoch only if a majority of all its seeds has another, and no majority of its
///   own view answers within a second.
/// * A new client takes the epoch of a majority of its seeds. Without one, it waits up to a second
///   for the other seeds, and fails with [`ViewError::SeedsDisagree`] if they show two epochs.
pub struct Views<H> {
    pub(crate) known: Arc<Known<H>>,
    /// The only route of a copy, which must not move to another view.
    pinned: Option<Arc<Route<H>>>,
    /// The task that searches in the background. It ends with the last clone.
    background: Arc<Task>,
}

impl<H: Send + Sync + 'static> Views<H> {
    /// Creates a client whose *seeds* are the nodes of `manager`. Any one running member is enough.
    ///
    /// `bind` makes the service's handle for the nodes of a view. It must give the handle the
    /// options, which name the view. The client reaches the members with the manager's settings,
    /// but does not change the manager's nodes.
    ///
    /// The client calls the members at the view's addresses, whichever addresses its seeds have.
    /// If the manager is that of a member, a call can fail at the removal of that member.
    ///
    /// The first call asks the seeds for the view. That can take the manager's
    /// [`default_timeout`](gorums_runtime::ManagerBuilder::default_timeout) in addition to the
    /// call's own, so prefer that setting to a timeout on the handle.
    pub fn new(
        manager: Manager,
        bind: impl Fn(Configuration, CallOptions) -> H + Send + Sync + 'static,
    ) -> Self {
        let known = Known::new(manager, Box::new(bind));
        let background = Arc::new(background::search_on_doubt(&known));
        Self {
            known,
            pinned: None,
            background,
        }
    }

    /// Makes one quorum call in the newest known view, and repeats it if a member refuses it with
    /// a newer one, or it fails and the seeds know a newer one. Each attempt has its own timeout.
    ///
    /// It compiles only for a method with an `idempotency_level`; see [`Repeatable`].
    ///
    /// A built-in ending waits for at least a majority of the view, so `threshold(2)` waits for
    /// three of five members. With `matching`, that many must agree. `first` does not compile. For a
    /// weaker read, use [`current`](Self::current).
    ///
    /// **A quorum function is not checked**, and must itself wait for a majority before it reports a
    /// success. Its result is returned even if that stands for a failure. Only later calls then use
    /// a newer view.
    ///
    /// The call is not repeated in another [epoch](Self#epochs). It fails, and later calls may use
    /// that epoch. So restart a client whose operation has lasted from before a restore.
    ///
    /// # Errors
    ///
    /// See [`CallError`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future drops the current attempt.
    pub async fn call<C: Repeatable>(&self, call: impl Fn(&H) -> C) -> Result<C::Value, CallError> {
        const {
            assert!(
                !C::TAKES_ONE_REPLY,
                "`first` can return a stale reply; end the call with `majority`, or make it on a \
                 handle of `Views::current`"
            );
        }

        let mut route = match self.pinned.clone().or_else(|| self.known.route()) {
            Some(route) => route,
            None => self.known.shared_search().await?,
        };

        let mut earlier_may_be_handled = false;
        loop {
            let mut attempt = call(&route.handle).into_future();
            attempt.set_min_nodes(route.majority());
            let mut errors_seen = 0;
            let outcome = poll_fn(|cx| {
                if let Poll::Ready(outcome) = attempt.poll_unpin(cx) {
                    return Poll::Ready(Attempt::Ended(outcome));
                }

                // Otherwise one refusal and one silent member would cost the whole timeout.
                let errors = attempt.errors_so_far();
                let new_errors = errors.get(errors_seen..).unwrap_or_default();
                errors_seen = errors.len();
                match new_errors {
                    [] => Poll::Pending,
                    _ => self
                        .route_after(&route, new_errors)
                        .map_or(Poll::Pending, |next| Poll::Ready(Attempt::Overtaken(next))),
                }
            });

            let last = match outcome.await {
                Attempt::Ended(Ok(value)) => {
                    self.learn_from_decision(&route, &attempt);
                    return Ok(value);
                }
                Attempt::Ended(Err(error)) => error,
                Attempt::Overtaken(next) => {
                    route = next;
                    earlier_may_be_handled = true;
                    continue;
                }
            };

            // Boxed, so that the futures of successful calls stay small.
            let Some(next) = Box::pin(self.route_after_failure(&route, &last)).await else {
                return Err(CallError::Call {
                    last,
                    earlier_may_be_handled,
                });
            };
            route = next;
            earlier_may_be_handled |= last.may_be_handled();
        }
    }

    /// Returns a handle for the current view, for the calls that [`call`](Self::call) cannot
    /// make: those that are not idempotent, need less than a majority or yield replies while they
    /// run, `each`, one-way calls and uploads.
    ///
    /// Once the view changes, the handle's calls and reply streams fail with `FailedPrecondition`.
    /// Then get a new handle. A call that was running may still have taken effect, so repeat it only
    /// if it is idempotent.
    ///
    /// A one-way call has no reply, so it still returns `Ok`, and its message
    /// [counts as lost](gorums_runtime::Node::lost_messages). The refusal appears in
    /// [`Manager::node_errors`], so a sender that keeps its handle must watch that stream.
    ///
    /// # Errors
    ///
    /// If no majority of a view answers.
    pub async fn current(&self) -> Result<H, ViewError>
    where
        H: Clone,
    {
        let route = match &self.pinned {
            Some(route) => Arc::clone(route),
            None => self.known.search().await?,
        };
        Ok(route.handle.clone())
    }

    /// Asks the seeds and the members for the current view. A majority of its members has
    /// confirmed the result.
    ///
    /// # Errors
    ///
    /// If no majority of a view answers, or the cluster has no view yet.
    pub async fn view(&self) -> Result<View, ViewError> {
        let route = self.known.search().await?;
        route.view.clone().ok_or_else(|| {
            ViewError::NotFounded(
                "the members have data from before views, which `init` keeps".to_owned(),
            )
        })
    }

    /// Returns the newest view that the client has heard of, without a call.
    pub fn known_view(&self) -> Option<View> {
        self.known.route()?.view.clone()
    }

    /// Returns the members of `view`, for services that are not guarded, such as the status.
    ///
    /// # Errors
    ///
    /// If the manager is closed, or does not accept an address.
    pub fn nodes_of(&self, view: &View) -> Result<Configuration, ViewError> {
        self.known.nodes_of(view)
    }

    /// Returns a client for a copy in `view`, which calls only `nodes`.
    pub(crate) fn for_copy(&self, view: &View, nodes: Configuration) -> Self {
        Self {
            known: Arc::clone(&self.known),
            pinned: Some(self.known.bind(Some(view.clone()), nodes, Purpose::Copy)),
            background: Arc::clone(&self.background),
        }
    }

    /// Returns the route in which to repeat a call that has got `errors` in `route`, if one is
    /// known.
    fn route_after(&self, route: &Route<H>, errors: &[NodeError]) -> Option<Arc<Route<H>>> {
        let next = self.known.route_after(route, errors);
        next.filter(|_| self.pinned.is_none())
    }

    /// Prepares later calls after a decided `call`, whose result may stand for a failure.
    fn learn_from_decision(&self, route: &Route<H>, call: &(impl CountsNodes + ErrorsSoFar)) {
        let errors = call.errors_so_far();
        let has_majority = call.counted_nodes() >= route.majority();
        if has_majority && errors.is_empty() {
            return;
        }

        let next = self.route_after(route, errors);
        if !has_majority && next.is_none() && self.pinned.is_none() {
            self.known.doubts.raise();
        }
    }

    /// Like [`route_after`](Self::route_after), but also asks the seeds if that may help.
    async fn route_after_failure(
        &self,
        route: &Route<H>,
        error: &QuorumCallError,
    ) -> Option<Arc<Route<H>>> {
        let next = self.route_after(route, error.errors());
        if next.is_some() || self.pinned.is_some() {
            return next;
        }
        if !may_have_wrong_members(error) {
            if has_ended_unheard(error, route) {
                self.known.doubts.raise();
            }
            return None;
        }

        let search = self.known.shared_search();
        // A call that has timed out has used up its caller's time.
        if error.kind() == QuorumCallErrorKind::Incomplete {
            let _ = timeout(MAX_SEARCH_WAIT, search).await;
        }
        self.route_after(route, &[])
    }
}

/// The end of a call in one view.
enum Attempt<T, H> {
    Ended(Result<T, QuorumCallError>),
    /// A member has refused the call, and the client has a newer view.
    Overtaken(Arc<Route<H>>),
}

/// Returns whether a node was silent or has refused the call, as one that has left the cluster.
fn may_have_wrong_members(error: &QuorumCallError) -> bool {
    error.errors().iter().any(|error| {
        matches!(
            error.code(),
            Code::Unavailable | Code::DeadlineExceeded | Code::FailedPrecondition
        )
    })
}

/// Returns whether a call has failed before a majority could refuse it, as one with a threshold
/// above the size of an old view does.
fn has_ended_unheard<H>(error: &QuorumCallError, route: &Route<H>) -> bool {
    error.kind() == QuorumCallErrorKind::Incomplete
        && error.errors().is_empty()
        && error.replied().len() < route.majority()
}

impl<H> Clone for Views<H> {
    fn clone(&self) -> Self {
        Self {
            known: Arc::clone(&self.known),
            pinned: self.pinned.clone(),
            background: Arc::clone(&self.background),
        }
    }
}

impl<H: Send + Sync + 'static> fmt::Debug for Views<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Views")
            .field("known_view", &self.known_view())
            .finish_non_exhaustive()
    }
}
