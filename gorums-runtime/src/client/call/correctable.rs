//! Calls whose result improves as replies arrive.

use std::marker::PhantomData;
use std::sync::Arc;

use futures::{FutureExt, Stream};
use tokio::sync::watch;

use super::decide::{Decide, Tally};
use super::error::{QuorumCallError, QuorumCallErrorKind};
use super::quorum::QuorumCall;
use super::stub::{Caller, Unsent};
use super::task::CallTask;
use crate::rpc::{Method, MethodDescriptor, NodeId};
use crate::util::{debug_fields, guarded};

/// A call in flight whose result gets better as replies arrive.
///
/// After each reply, the quorum function may return a value and its level, until it returns the last one. There is no
/// level before the first value. The level never falls: a value is published only if its level is above the one before,
/// or if it is the last.
///
/// The latest value, and the error if the call ended without a last one, stay readable after the call has ended.
///
/// # Cancel safety
///
/// Every method may be left and called again. Dropping a correctable before its call has ended withdraws the call
/// from every node, unless [`detach`](Self::detach) is used.
#[must_use = "dropping a correctable withdraws its call; `detach` lets it go on"]
pub struct Correctable<T> {
    method: &'static str,
    progress: watch::Receiver<Progress<T>>,
    task: CallTask<()>,
}

/// A value and its level. Watchers share the value.
type Leveled<T> = (Arc<T>, i32);

/// The progress of a call.
pub(crate) struct Progress<T> {
    latest: Option<Leveled<T>>,
    /// How many values there have been.
    version: u64,
    pub(crate) end: Option<Result<Leveled<T>, QuorumCallError>>,
}

impl<T> Correctable<T> {
    /// A correctable that has no call of its own.
    pub(crate) fn watching(method: &'static str, progress: watch::Receiver<Progress<T>>) -> Self {
        Self {
            method,
            progress,
            task: CallTask::none(),
        }
    }

    /// The latest value and its level, if there is one yet.
    pub fn latest(&self) -> Option<(Arc<T>, i32)> {
        self.progress.borrow().latest.clone()
    }

    /// The level of the latest value; `None` before the first.
    pub fn level(&self) -> Option<i32> {
        self.progress.borrow().level()
    }

    /// Why the call ended without a last value. `None` while it goes on, and if it ended with one.
    pub fn error(&self) -> Option<QuorumCallError> {
        // Checked first: the task publishes the end of the call before it ends itself.
        let is_abandoned = self.is_abandoned();
        match &self.progress.borrow().end {
            Some(Err(error)) => Some(error.clone()),
            None if is_abandoned => Some(self.closed()),
            _ => None,
        }
    }

    /// Whether the call has ended.
    pub fn is_done(&self) -> bool {
        self.is_abandoned() || self.progress.borrow().end.is_some()
    }

    /// Waits until the level is at `level` or above, or the call has ended. True if the level was reached.
    pub async fn reached(&self, level: i32) -> bool {
        let mut progress = self.progress.clone();
        let enough = |progress: &Progress<T>| progress.has(level) || progress.end.is_some();
        match self.task.waiter().wait(progress.wait_for(enough)).await {
            Ok(progress) => progress.has(level),
            // The manager's runtime has ended.
            Err(_) => self.progress.borrow().has(level),
        }
    }

    /// Waits until the call has ended, and returns its last value and level.
    ///
    /// # Errors
    ///
    /// If the call ended before the quorum function returned a last value, for example because the manager was closed
    /// or its runtime ended. An earlier value is still available from [`latest`](Self::latest).
    pub async fn done(&self) -> Result<(Arc<T>, i32), QuorumCallError> {
        let mut progress = self.progress.clone();
        let ended = progress.wait_for(|progress| progress.end.is_some());
        let ended = self.task.waiter().wait(ended).await;
        let end = ended.ok().and_then(|progress| progress.end.clone());
        // If there is no end, the manager's runtime has ended.
        end.unwrap_or_else(|| Err(self.closed()))
    }

    /// The values and their levels, from the latest one on, until the call has ended. A slow reader may miss
    /// intermediate values, but never the latest.
    pub fn updates(&self) -> impl Stream<Item = (Arc<T>, i32)> + Send + 'static
    where
        T: Send + Sync + 'static,
    {
        let watcher = (self.progress.clone(), 0, self.task.waiter().clone());
        futures::stream::unfold(watcher, |(mut progress, seen, waiter)| async move {
            let changed =
                |progress: &Progress<T>| progress.version > seen || progress.end.is_some();
            let (latest, version) = {
                let progress = waiter.wait(progress.wait_for(changed)).await.ok()?;
                (progress.latest.clone(), progress.version)
            };
            let latest = latest.filter(|_| version > seen)?;
            Some((latest, (progress, version, waiter)))
        })
    }

    /// Whether there will be no more values although the call has not ended: its task is gone.
    fn is_abandoned(&self) -> bool {
        self.progress.has_changed().is_err() && self.progress.borrow().end.is_none()
    }

    fn closed(&self) -> QuorumCallError {
        let closed = QuorumCallErrorKind::Closed.into();
        QuorumCallError::new(self.method, closed, 0, Vec::new())
    }

    /// Lets the call go on in the background. The call keeps its nodes connected until it ends, so give it a timeout:
    /// otherwise nodes that never answer make it last for ever.
    pub fn detach(mut self) {
        self.task.detach();
    }
}

impl<T> Progress<T> {
    pub(crate) fn start() -> Self {
        Self {
            latest: None,
            version: 0,
            end: None,
        }
    }

    /// Publishes `value` if its level is above the one before, or if it is the last.
    pub(crate) fn publish(&mut self, value: T, level: i32, last: bool) -> Leveled<T> {
        let highest = self.level().map_or(level, |before| before.max(level));
        let leveled = (Arc::new(value), highest);
        if last || self.level().is_none_or(|before| level > before) {
            self.latest = Some(leveled.clone());
            self.version += 1;
        }
        leveled
    }

    fn level(&self) -> Option<i32> {
        self.latest.as_ref().map(|(_, level)| *level)
    }

    fn has(&self, level: i32) -> bool {
        self.level().is_some_and(|reached| reached >= level)
    }
}

impl<T> Drop for Correctable<T> {
    fn drop(&mut self) {
        self.task.withdraw();
    }
}

debug_fields!([T] Correctable<T>, |it| {
    level: it.level(),
    is_done: it.is_done(),
});

/// A correctable call that has not started.
#[must_use = "a call does nothing until it is started"]
pub struct CorrectableCall<M: Correct<Q>, Q: Send + Sync + 'static>(
    QuorumCall<Corrected<M>, Publisher<Q, M::Output>>,
);

impl<M: Correct<Q>, Q: Send + Sync + 'static> CorrectableCall<M, Q> {
    /// A call of `request` on every node of `caller`, decided by its spec. For generated code.
    pub fn new(caller: &Caller<Q>, request: M::Request) -> Self {
        Self::of(Unsent::new(caller, request), caller.shared_spec())
    }

    /// A call that sends each node what `per_node` makes of `request` for it, or nothing. For generated code.
    pub fn per_node(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        let unsent = Unsent::new(caller, request).per_node(per_node);
        Self::of(unsent, caller.shared_spec())
    }

    /// A call that `spec` decides.
    pub(crate) fn of(unsent: Unsent<M::Request>, spec: Arc<Q>) -> Self {
        let progress = watch::Sender::new(Progress::start());
        let spec = Arc::new(Publisher { spec, progress });
        Self(QuorumCall { unsent, spec })
    }

    /// Starts the call. The request has been sent when this returns.
    pub fn start(self) -> Correctable<M::Output> {
        let Self(call) = self;
        let method = M::DESCRIPTOR.full_name();
        let progress = call.spec.progress.clone();
        let watched = progress.subscribe();
        let runtime = call.unsent.configuration.tasks().runtime().clone();
        let publish = async move {
            let end = guarded(call.into_future()).await;
            let end = end.unwrap_or_else(|panicked| {
                Err(QuorumCallError::new(method, panicked.into(), 0, Vec::new()))
            });
            progress.send_modify(|progress| progress.end = Some(end));
        };
        Correctable {
            method,
            progress: watched,
            task: CallTask::start(publish.boxed(), &runtime),
        }
    }
}

debug_fields!([M: Correct<Q>, Q: Send + Sync + 'static] CorrectableCall<M, Q>, |it| (it.0));

/// The method `M` as a quorum call that publishes values until the last.
struct Corrected<M>(PhantomData<fn() -> M>);

impl<M: Method> Method for Corrected<M> {
    type Request = M::Request;
    type Reply = M::Reply;
    const PATH: &str = M::PATH;
    const DESCRIPTOR: MethodDescriptor = M::DESCRIPTOR;
}

/// A quorum spec whose values are published.
struct Publisher<Q, T> {
    spec: Arc<Q>,
    progress: watch::Sender<Progress<T>>,
}

impl<M: Correct<Q>, Q> Decide<Publisher<Q, M::Output>> for Corrected<M> {
    type Output = Leveled<M::Output>;

    fn decide(tally: Tally<'_, Self, Publisher<Q, M::Output>>) -> Option<Leveled<M::Output>> {
        let publisher = tally.spec;
        let tally = Tally::new(&*publisher.spec, tally.request, tally.replies);
        let Correction { value, level, last } = M::correct(tally)?;
        let mut published = None;
        publisher.progress.send_modify(|progress| {
            published = Some(progress.publish(value, level, last));
        });
        published.filter(|_| last)
    }
}

/// How correctable calls of a method are decided by a quorum spec `Q`. Implemented by generated code, which forwards
/// to the quorum function that the user wrote.
pub trait Correct<Q>: Method {
    /// What the quorum function returns, besides levels: the reply type, or the method's `custom_return_type`.
    type Output: Send + Sync + 'static;

    /// A better result than before, or none. Called after each successful reply.
    fn correct(tally: Tally<'_, Self, Q>) -> Option<Correction<Self::Output>>;
}

/// What the quorum function of a correctable returns for the replies so far: a value, its level, and whether it is the
/// last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Correction<T> {
    pub(crate) value: T,
    pub(crate) level: i32,
    pub(crate) last: bool,
}

impl<T> Correction<T> {
    /// A value that a better one may follow.
    pub fn preliminary(value: T, level: i32) -> Self {
        Self {
            value,
            level,
            last: false,
        }
    }

    /// The value with which the call ends.
    pub fn last(value: T, level: i32) -> Self {
        Self {
            value,
            level,
            last: true,
        }
    }
}
