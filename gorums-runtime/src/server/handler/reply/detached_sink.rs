//! A sink that outlives its handler.

use std::ops::Deref;

use super::sink::ReplySink;
use crate::util::debug_fields;

/// An owned [`ReplySink`], which a handler can store or move to a task. See [`ReplySink::detach`].
///
/// The stream succeeds once the handler has returned `Ok`, and each of its detached sinks has
/// called [`finish`](Self::finish). Dropping one without that fails the call with `Internal`, so
/// the caller never takes the partial stream of an aborted task for a complete one. The handler's
/// error also fails the call, and takes precedence. Use [`fail`](ReplySink::fail) to choose the
/// status without the handler.
///
/// **Call [`release`](crate::Context::release) before the handler returns**, or make the method
/// `concurrent`. Otherwise, the client's next request on a node stream waits until the sink
/// finishes, fails or is dropped, even if the call is cancelled or the client reconnects.
///
/// **Stop a spawned task when its `send` fails**, or await the task in the handler. Once the call
/// is cancelled, the limits on handlers do not cover the task, and a shutdown does not wait for it.
/// On a node stream, this applies only after `release`, or to a `concurrent` method.
///
/// The [guide](crate::guide::streams#sending-from-another-task) has an example.
pub struct DetachedSink<T> {
    sink: ReplySink<T>,
    is_finished: bool,
}

impl<T> DetachedSink<T> {
    pub(super) fn new(sink: ReplySink<T>) -> Self {
        Self {
            sink,
            is_finished: false,
        }
    }

    /// Declares that this sink has sent all its replies. A call that has already failed stays
    /// failed.
    pub fn finish(mut self) {
        self.is_finished = true;
    }
}

impl<T> Deref for DetachedSink<T> {
    type Target = ReplySink<T>;

    fn deref(&self) -> &ReplySink<T> {
        &self.sink
    }
}

impl<T> Drop for DetachedSink<T> {
    fn drop(&mut self) {
        if !self.is_finished {
            self.sink.end().close_unfinished();
        }
    }
}

debug_fields!([T] DetachedSink<T>, |_| {});
