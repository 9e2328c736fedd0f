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

/// The nodes that a service is called on: always the same ones, or those that there are at the time of each call.
///
/// A [`Configuration`] becomes the former by `into`. [`System::membership`](crate::System::membership),
/// [`Manager::membership`](crate::Manager::membership) and [`Clients::membership`](crate::server::Clients::membership) are
/// the latter: a service on one of these needs no replacement when nodes come and go. Each call goes to the nodes of the
/// moment in which it is made, and stays with them.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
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
/// A majority of a set of nodes that changes need not meet a majority of the set before. Which sets are safe after each other
/// is up to the protocol that changes them.
#[derive(Clone)]
pub struct Membership(Source);

#[derive(Clone)]
enum Source {
    Fixed(Configuration),
    Following(Arc<dyn Fn() -> Configuration + Send + Sync>),
}

impl Membership {
    /// The nodes that `nodes` returns at the time of each call. The function should be fast, and must not make calls.
    ///
    /// ```
    /// # fn example(system: gorums_runtime::System) -> gorums_runtime::Membership {
    /// use gorums_runtime::Membership;
    ///
    /// // The three nodes that have been fastest so far.
    /// Membership::following(move || {
    ///     let all = system.configuration();
    ///     all.sorted_by_latency().first(3).unwrap_or(all)
    /// })
    /// # }
    /// ```
    pub fn following(nodes: impl Fn() -> Configuration + Send + Sync + 'static) -> Self {
        Self(Source::Following(Arc::new(nodes)))
    }

    /// The nodes that a call goes to which is made now.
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

/// The configurations that a function derives from another one over time: a stream that ends when the manager closes.
/// [`Configuration::watch`] creates it.
///
/// The function is called while the stream is polled, so a reader that has not polled for a while gets the present
/// result and nothing out of date.
///
/// # Panics
///
/// When the function does.
///
/// # Cancel safety
///
/// The stream may be polled, left and polled again.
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

// Nothing is pinned in place: what needs a stable address is boxed.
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
            if !this
                .latest
                .as_ref()
                .is_some_and(|latest| same(latest, &derived))
            {
                this.latest = Some(derived.clone());
                return Poll::Ready(Some(derived));
            }
        }
    }
}

/// Whether both are the same nodes in the same order.
fn same(a: &Derived, b: &Derived) -> bool {
    match (a, b) {
        (Ok(a), Ok(b)) => a.size() == b.size() && a.nodes().zip(b.nodes()).all(|(a, b)| a.is(b)),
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
