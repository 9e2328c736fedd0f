//! Reports the progress of a call to its interceptors and metrics.

use std::any::Any;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use crate::client::node_state::NodeError;
use crate::client::options::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
use crate::observe::metrics::CallMeter;
use crate::rpc::{CallOutcome, NodeId};
use crate::util::{catch_panic, debug_fields};

/// The interceptors and metrics of one call. It does not allocate if there are no interceptors.
pub(crate) struct CallObserver {
    watches: Option<Box<Watches>>,
    meter: CallMeter,
}

struct Watches {
    started: Instant,
    /// The duration of the call, if it was decided before the watches end.
    decided_after: Option<Duration>,
    /// Ordered from outermost to innermost.
    watches: Vec<Box<dyn CallWatch>>,
}

impl CallObserver {
    #[inline]
    pub(super) fn new(meter: CallMeter) -> Self {
        Self {
            watches: None,
            meter,
        }
    }

    /// Starts the interceptors in order, and stops at the first one that rejects the call.
    #[cold]
    pub(super) fn intercept<'a>(
        &mut self,
        interceptors: impl Iterator<Item = &'a dyn ClientInterceptor>,
        mut call: ClientCall<'_>,
        started: Instant,
    ) -> Result<(), Status> {
        for interceptor in interceptors {
            let verdict =
                catch_panic(|| interceptor.start(&mut call)).map_err(|_| panic_status())?;
            if let Some(watch) = verdict? {
                let all = self.watches.get_or_insert_with(|| {
                    Box::new(Watches {
                        started,
                        decided_after: None,
                        watches: Vec::new(),
                    })
                });
                all.watches.push(watch);
            }
        }
        Ok(())
    }

    /// Returns whether any interceptor watches the call.
    #[inline]
    pub(crate) fn has_watches(&self) -> bool {
        self.watches.is_some()
    }

    /// Reports a node's reply or error.
    ///
    /// # Errors
    ///
    /// Returns the status with which an interceptor rejected the reply.
    #[inline]
    pub(crate) fn node(
        &mut self,
        node: NodeId,
        outcome: Result<&mut (dyn Any + Send), &Status>,
    ) -> Result<(), Status> {
        match &mut self.watches {
            None => Ok(()),
            Some(watches) => watches.node(node, outcome.map(Some)),
        }
    }

    /// Reports a node's error.
    pub(crate) fn failed(&mut self, error: &NodeError) {
        self.sent(error.node_id(), Err(error.status()));
    }

    /// Reports whether a one-way request was handed to the transport.
    #[inline]
    pub(crate) fn sent(&mut self, node: NodeId, outcome: Result<(), &Status>) {
        if let Some(watches) = &mut self.watches {
            // It is too late to reject a request that has been sent.
            let _ = watches.node(node, outcome.map(|()| None));
        }
    }

    /// Moves the interceptors to a new observer, which will report the call as decided now.
    pub(super) fn split_off_decided(&mut self) -> Self {
        if let Some(watches) = &mut self.watches {
            watches.decided_after = Some(watches.started.elapsed());
        }
        Self {
            watches: self.watches.take(),
            meter: CallMeter::default(),
        }
    }

    /// Reports the outcome of the call. Only the first report counts.
    #[inline]
    pub(crate) fn end(&mut self, outcome: CallOutcome) {
        self.meter.end(outcome as usize, outcome.name());
        if let Some(mut watches) = self.watches.take() {
            watches.end(outcome);
        }
    }
}

impl Watches {
    /// Passes a node's outcome to the watches, innermost first. `Ok(None)` stands for a one-way
    /// request that was sent.
    fn node(
        &mut self,
        node: NodeId,
        result: Result<Option<&mut (dyn Any + Send)>, &Status>,
    ) -> Result<(), Status> {
        let mut outcome = NodeOutcome {
            node,
            elapsed: self.started.elapsed(),
            result,
            rejected: None,
        };

        for watch in self.watches.iter_mut().rev() {
            if catch_panic(|| watch.node(&mut outcome)).is_err() {
                outcome.reject(panic_status());
            }
        }

        outcome.rejected.map_or(Ok(()), Err)
    }

    fn end(&mut self, outcome: CallOutcome) {
        let (outcome, elapsed) = match self.decided_after {
            Some(elapsed) => (CallOutcome::Decided, elapsed),
            None => (outcome, self.started.elapsed()),
        };

        for watch in self.watches.iter_mut().rev() {
            // The result of the call is final, so a panic can no longer fail it.
            let _ = catch_panic(|| watch.end(outcome, elapsed));
        }
    }
}

/// Returns the status for a call whose interceptor panicked.
fn panic_status() -> Status {
    Status::internal("an interceptor panicked")
}

impl Drop for CallObserver {
    fn drop(&mut self) {
        self.end(CallOutcome::Cancelled);
    }
}

debug_fields!(CallObserver, |observer| (observer.has_watches()));
