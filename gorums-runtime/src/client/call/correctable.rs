//! Calls whose result improves as replies arrive.

use std::marker::PhantomData;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use tokio::sync::watch;

use super::error::{QuorumCallError, QuorumCallErrorKind};
use super::not_a_future::not_a_future;
use super::quorum::QuorumCall;
use super::stub::{CallArgs, Caller};
use super::task::CallTask;
use crate::client::decide::{Decide, Decider, Tally};
use crate::rpc::{Method, MethodDescriptor, NodeId};
use crate::util::{catch_panic_async, debug_fields};

/// A running call whose result improves as replies arrive.
///
/// After each reply, the quorum function may return a value and its consistency level, until it
/// returns a final value. The level never decreases: a value is published only if it raises the
/// level or is final.
///
/// The latest value and any error remain available after the call has finished.
///
/// # Cancel safety
///
/// All methods are cancel safe. Dropping an unfinished correctable cancels its call on every node;
/// use [`detach`](Self::detach) to keep it running.
#[must_use = "dropping a correctable cancels its call; use `detach` to keep it running"]
pub struct Correctable<T> {
    method: &'static str,
    progress: watch::Receiver<Published<T>>,
    task: CallTask<()>,
}

not_a_future!(HasOneResult for Correctable<T>, T);
not_a_future!(HasOneResult for &Correctable<T>, T);

/// A shared value and its level.
type Leveled<T> = (Arc<T>, i32);

/// The state that a call publishes to its [`Correctable`].
pub(crate) struct Published<T> {
    latest: Option<Leveled<T>>,
    /// The number of values published so far.
    version: u64,
    pub(crate) end: Option<Result<Leveled<T>, QuorumCallError>>,
}

impl<T> Correctable<T> {
    /// Creates a correctable that follows `progress` without running a call, for mocks.
    pub(crate) fn watching(method: &'static str, progress: watch::Receiver<Published<T>>) -> Self {
        Self {
            method,
            progress,
            task: CallTask::none(),
        }
    }

    /// Returns the latest value and its level, if any.
    pub fn latest(&self) -> Option<(Arc<T>, i32)> {
        self.progress.borrow().latest.clone()
    }

    /// Returns the level of the latest value, if any.
    pub fn level(&self) -> Option<i32> {
        self.progress.borrow().level()
    }

    /// Returns the error if the call has failed.
    pub fn error(&self) -> Option<QuorumCallError> {
        // Check this first, because the task publishes its result before it exits.
        let is_abandoned = self.is_abandoned();
        match &self.progress.borrow().end {
            Some(Err(error)) => Some(error.clone()),
            None if is_abandoned => Some(self.closed()),
            _ => None,
        }
    }

    /// Returns whether the call has finished.
    pub fn is_done(&self) -> bool {
        self.is_abandoned() || self.progress.borrow().end.is_some()
    }

    /// Waits until the level is at least `level`. Returns `false` if the call finishes below it.
    pub async fn reached(&self, level: i32) -> bool {
        let mut progress = self.progress.clone();
        let settled = progress.wait_for(|progress| progress.has(level) || progress.end.is_some());
        match self.task.waiter().wait(settled).await {
            Ok(progress) => progress.has(level),
            // The manager's runtime has shut down.
            Err(_) => self.progress.borrow().has(level),
        }
    }

    /// Waits for the call to finish and returns its final value and level.
    ///
    /// # Errors
    ///
    /// Fails if the call ends without a final value, for example because the manager was closed or
    /// its runtime shut down. Any earlier value is still available from [`latest`](Self::latest).
    pub async fn done(&self) -> Result<(Arc<T>, i32), QuorumCallError> {
        let mut progress = self.progress.clone();
        let ended = progress.wait_for(|progress| progress.end.is_some());
        let last = self.task.waiter().wait(ended).await;
        let end = last.ok().and_then(|progress| progress.end.clone());
        // A missing result means that the manager's runtime has shut down.
        end.unwrap_or_else(|| Err(self.closed()))
    }

    /// Returns a stream of values and levels that starts at the latest value. Its last item is the
    /// final value, or the call's error.
    ///
    /// A slow reader may miss intermediate values, but never the latest.
    pub fn updates(&self) -> impl Stream<Item = Result<(Arc<T>, i32), QuorumCallError>> + Send + '_
    where
        T: Send + Sync,
    {
        // The state is the version of the last item, or `None` after an error.
        futures::stream::unfold(Some(0), move |seen| async move {
            match self.update_after(seen?).await {
                Some((latest, version)) => Some((Ok(latest), Some(version))),
                None => Some((Err(self.error()?), None)),
            }
        })
        .fuse()
    }

    /// Waits for a value that is newer than the version `seen`, and returns it with its version.
    /// Returns `None` if the call ends without one.
    async fn update_after(&self, seen: u64) -> Option<(Leveled<T>, u64)> {
        let mut receiver = self.progress.clone();
        let changed =
            receiver.wait_for(|progress| progress.version > seen || progress.end.is_some());
        let progress = self.task.waiter().wait(changed).await.ok()?;

        let latest = progress.latest.clone()?;
        (progress.version > seen).then_some((latest, progress.version))
    }

    /// Returns whether the call's task was dropped before it published a result.
    fn is_abandoned(&self) -> bool {
        self.progress.has_changed().is_err() && self.progress.borrow().end.is_none()
    }

    fn closed(&self) -> QuorumCallError {
        let closed = QuorumCallErrorKind::Closed.into();
        QuorumCallError::new(self.method, closed, 0, Vec::new())
    }

    /// Lets the call continue in the background.
    ///
    /// If its nodes stream their replies, give the call a timeout. Otherwise, a hung handler keeps
    /// the call and its connections alive forever.
    pub fn detach(mut self) {
        self.task.detach();
    }
}

impl<T> Published<T> {
    pub(crate) fn start() -> Self {
        Self {
            latest: None,
            version: 0,
            end: None,
        }
    }

    /// Publishes `value` if it raises the level or is final.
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
        self.task.cancel();
    }
}

debug_fields!([T] Correctable<T>, |correctable| {
    level: correctable.level(),
    is_done: correctable.is_done(),
});

/// A correctable call that has not started.
#[must_use = "a call does nothing until it is started"]
pub struct CorrectableCall<M: Correct<Q>, Q: Send + Sync + 'static>(
    QuorumCall<Corrected<M>, Publisher<Q, M::Output>>,
);

impl<M: Correct<Q>, Q: Send + Sync + 'static> CorrectableCall<M, Q> {
    /// Creates a call to every node of `caller`. Used by generated code.
    #[doc(hidden)]
    pub fn new(caller: &Caller<Q>, request: M::Request) -> Self {
        Self::of(CallArgs::new(caller, request), caller.shared_spec())
    }

    /// Creates a call with a separate request for each node. Used by generated code.
    #[doc(hidden)]
    pub fn per_node(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        let args = CallArgs::new(caller, request).per_node(per_node);
        Self::of(args, caller.shared_spec())
    }

    /// Creates a call that is decided by `spec`.
    pub(crate) fn of(args: CallArgs<M::Request>, spec: Arc<Q>) -> Self {
        let progress = watch::Sender::new(Published::start());
        let spec = Arc::new(Publisher { spec, progress });
        Self(QuorumCall { args, spec })
    }

    /// Starts the call immediately.
    pub fn start(self) -> Correctable<M::Output> {
        let Self(mut call) = self;
        let method = M::DESCRIPTOR.full_name();
        let progress = call.spec.progress.clone();
        let receiver = progress.subscribe();
        let nodes = call.args.setup.configuration.move_to_task();

        let publish = async move {
            let end = match catch_panic_async(call.into_future()).await {
                Ok(end) => end,
                Err(panicked) => Err(QuorumCallError::new(method, panicked.into(), 0, Vec::new())),
            };
            progress.send_modify(|progress| progress.end = Some(end));
        };

        Correctable {
            method,
            progress: receiver,
            task: CallTask::start(publish, nodes.tasks().runtime()).replacing(nodes),
        }
    }
}

debug_fields!([M: Correct<Q>, Q: Send + Sync + 'static] CorrectableCall<M, Q>, |call| (call.0));

/// An adapter that runs the correctable method `M` as a quorum call.
struct Corrected<M>(PhantomData<fn() -> M>);

impl<M: Method> Method for Corrected<M> {
    type Request = M::Request;
    type Reply = M::Reply;
    const PATH: &str = M::PATH;
    const DESCRIPTOR: MethodDescriptor = M::DESCRIPTOR;
}

/// A quorum spec wrapper that publishes each intermediate value.
struct Publisher<Q, T> {
    spec: Arc<Q>,
    progress: watch::Sender<Published<T>>,
}

impl<M: Correct<Q>, Q> Decide<Publisher<Q, M::Output>> for Corrected<M> {
    type Output = Leveled<M::Output>;

    fn decide(tally: Tally<'_, Self, Publisher<Q, M::Output>>) -> Option<Leveled<M::Output>> {
        let publisher = tally.spec;
        let tally = Tally::new(
            &*publisher.spec,
            tally.request,
            tally.replies,
            tally.progress,
        );
        let Correction { value, level, last } = M::correct(tally)?;

        let mut published = None;
        publisher.progress.send_modify(|progress| {
            published = Some(progress.publish(value, level, last));
        });

        // Only the final value decides the call.
        if last { published } else { None }
    }

    fn decider(publisher: &Publisher<Q, M::Output>) -> Decider {
        M::decider(&publisher.spec)
    }
}

/// Connects a correctable method to its quorum function in the quorum spec `Q`.
///
/// Generated code implements this trait by forwarding to your quorum function.
pub trait Correct<Q>: Method {
    /// The type of the published values: the reply type, or the method's `custom_return_type`.
    type Output: Send + Sync + 'static;

    /// Returns an improved result, if there is one. Called at the same moments as
    /// [`Decide::decide`].
    fn correct(tally: Tally<'_, Self, Q>) -> Option<Correction<Self::Output>>;

    /// See [`Decide::decider`].
    fn decider(_spec: &Q) -> Decider {
        Decider::Function
    }
}

/// A preliminary or final value of a correctable call, with its level.
///
/// A level is a small count, such as that of the nodes that have replied. Do not use a version: if
/// it overflows the `i32`, later values no longer raise the level, and are not published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Correction<T> {
    pub(crate) value: T,
    pub(crate) level: i32,
    pub(crate) last: bool,
}

impl<T> Correction<T> {
    /// Creates a value that a later one may replace.
    pub fn preliminary(value: T, level: i32) -> Self {
        Self {
            value,
            level,
            last: false,
        }
    }

    /// Creates the final value, which ends the call.
    ///
    /// It cannot lower the level: the value gets the level already reached if that is higher.
    pub fn last(value: T, level: i32) -> Self {
        Self {
            value,
            level,
            last: true,
        }
    }
}
