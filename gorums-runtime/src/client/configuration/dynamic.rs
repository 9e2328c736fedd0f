//! Sets of nodes that change over time.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::{FutureExt, Stream};
use tokio::time::{Interval, MissedTickBehavior, interval};
use tokio_util::sync::WaitForCancellationFutureOwned;

use super::{Configuration, ConfigurationError};
use crate::util::MAX_TIMER;

/// The nodes that a service handle calls: either a fixed set, or a set that is looked up for each
/// call.
///
/// A [`Configuration`] converts into a fixed membership.
/// [`System::membership`](crate::System::membership),
/// [`Manager::membership`](crate::Manager::membership) and
/// [`Clients::membership`](crate::server::Clients::membership) are dynamic, so a handle stays
/// current as nodes come and go. A call keeps the nodes that it was created with.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(system: gorums_runtime::System) -> Result<(), gorums_runtime::errors::ManagerError> {
/// use register::register_gorums::RegisterConfiguration;
///
/// let fixed = RegisterConfiguration::new(system.configuration());
/// let follows = RegisterConfiguration::new(system.membership());
/// system.add_member(4, "10.0.0.4:4000")?;
/// assert_eq!(follows.configuration().size(), fixed.configuration().size() + 1);
/// # Ok(())
/// # }
/// ```
///
/// Majorities of successive node sets do not necessarily intersect. Your reconfiguration protocol
/// must ensure that each change is safe, and copy the data; see the repository's
/// `docs/members.md`.
#[derive(Clone)]
pub struct Membership(Source);

#[derive(Clone)]
enum Source {
    Fixed(Configuration),
    Following(Arc<dyn Fn() -> Configuration + Send + Sync>),
}

impl Membership {
    /// Creates a membership that runs `nodes` for each call. The function should be fast, and must
    /// not make calls.
    ///
    /// Return all members, or a subset that is cut from them. A new set of only the fastest or the
    /// connected nodes would have majorities of its own.
    ///
    /// ```
    /// use gorums_runtime::{Configuration, Membership};
    /// use tokio::sync::watch;
    ///
    /// /// Follows the members that your reconfiguration protocol has agreed on.
    /// fn follow(agreed: watch::Receiver<Configuration>) -> Membership {
    ///     Membership::following(move || agreed.borrow().clone())
    /// }
    /// ```
    pub fn following(nodes: impl Fn() -> Configuration + Send + Sync + 'static) -> Self {
        Self(Source::Following(Arc::new(nodes)))
    }

    /// Returns the current nodes.
    #[inline]
    pub fn now(&self) -> Configuration {
        match &self.0 {
            Source::Fixed(configuration) => configuration.clone(),
            Source::Following(nodes) => nodes(),
        }
    }
}

impl From<Configuration> for Membership {
    fn from(configuration: Configuration) -> Self {
        Self(Source::Fixed(configuration))
    }
}

impl fmt::Debug for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Source::Fixed(configuration) => configuration.fmt(f),
            Source::Following(_) => f.write_str("Following"),
        }
    }
}

/// A stream of periodically derived configurations that ends when the manager closes. Created by
/// [`Configuration::watch`].
///
/// The function runs only when the stream is polled, so a slow reader never receives a stale
/// result.
///
/// # Panics
///
/// Polling panics if the function panics.
///
/// # Cancel safety
///
/// Waiting for the next configuration is cancel safe.
#[must_use = "nothing is derived until the stream is polled"]
pub struct ConfigurationWatch<F> {
    configuration: Configuration,
    derive: F,
    ticks: Interval,
    latest: Option<Derived>,
    closing: Pin<Box<WaitForCancellationFutureOwned>>,
}

type Derived = Result<Configuration, ConfigurationError>;

impl<F: FnMut(&Configuration) -> Derived> ConfigurationWatch<F> {
    pub(crate) fn new(configuration: Configuration, every: Duration, derive: F) -> Self {
        let mut ticks = interval(every.min(MAX_TIMER));
        // Ticks that were missed would only repeat the result.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        Self {
            closing: Box::pin(configuration.tasks().closed().clone().cancelled_owned()),
            configuration,
            derive,
            ticks,
            latest: None,
        }
    }
}

// No field is structurally pinned.
impl<F> Unpin for ConfigurationWatch<F> {}

impl<F: FnMut(&Configuration) -> Derived> Stream for ConfigurationWatch<F> {
    type Item = Derived;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        if this.closing.poll_unpin(cx).is_ready() {
            return Poll::Ready(None);
        }

        loop {
            ready!(this.ticks.poll_tick(cx));
            let derived = (this.derive)(&this.configuration);
            let is_unchanged = this
                .latest
                .as_ref()
                .is_some_and(|latest| same(latest, &derived));
            if !is_unchanged {
                this.latest = Some(derived.clone());
                return Poll::Ready(Some(derived));
            }
        }
    }
}

/// Returns `true` for equal errors, or for the same nodes in the same order, with the same base.
fn same(a: &Derived, b: &Derived) -> bool {
    match (a, b) {
        (Ok(a), Ok(b)) => {
            a.size() == b.size()
                && a.nodes().zip(b.nodes()).all(|(a, b)| a.is(b))
                && a.voters().absent() == b.voters().absent()
        }
        (Err(a), Err(b)) => a == b,
        _ => false,
    }
}

impl<F> fmt::Debug for ConfigurationWatch<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigurationWatch")
            .field("configuration", &self.configuration)
            .field("latest", &self.latest)
            .finish_non_exhaustive()
    }
}
