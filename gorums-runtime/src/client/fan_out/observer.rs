//! Reports the progress of a call to its interceptors and metrics.

use std::any::Any;

use tokio::time::Instant;
use tonic::Status;

use crate::client::configuration::Configuration;
use crate::client::options::{CallOptions, CallWatch, ClientCall, MessageOptions, NodeOutcome};
use crate::observe::metrics::CallMeter;
use crate::rpc::{CallOutcome, ConfigurationId, Deadline, Method, NodeId};
use crate::util::{Panicked, debug_fields, guard};

/// The interceptors and metrics of one call. It does not allocate if there are no interceptors.
#[derive(Default)]
pub(crate) struct CallObserver {
    watches: Option<Box<Watches>>,
    meter: CallMeter,
}

struct Watches {
    started: Instant,
    /// Ordered from outermost to innermost.
    watches: Vec<Box<dyn CallWatch>>,
}

/// What is called.
pub(crate) struct Called<'a> {
    /// The configuration; `None` for one node.
    pub(crate) configuration: Option<ConfigurationId>,
    /// The options of its manager.
    pub(crate) messages: &'a MessageOptions,
    /// When the call began.
    pub(crate) started: Instant,
}

impl CallObserver {
    /// Shows a call of `M` to the interceptors, before it is sent.
    ///
    /// # Errors
    ///
    /// Why it must not be sent.
    #[inline]
    pub(crate) fn start<M: Method>(
        called: Called<'_>,
        nodes: impl Iterator<Item = NodeId>,
        request: &mut M::Request,
        options: &mut CallOptions,
        deadline: Deadline,
    ) -> Result<Self, Status> {
        let meter = &called.messages.meter;
        let mut meter = meter.begin(M::DESCRIPTOR.full_name(), called.started);
        if options.interceptors.is_empty() && called.messages.interceptors.is_empty() {
            return Ok(Self {
                watches: None,
                meter,
            });
        }
        let nodes = nodes.collect();
        match Self::start_watches::<M>(called, nodes, request, options, deadline) {
            Ok(watches) => Ok(Self { watches, meter }),
            Err(refusal) => {
                meter.end(CallOutcome::Failed as usize, CallOutcome::Failed.name());
                Err(refusal)
            }
        }
    }

    #[cold]
    fn start_watches<M: Method>(
        called: Called<'_>,
        nodes: Vec<NodeId>,
        request: &mut M::Request,
        options: &mut CallOptions,
        deadline: Deadline,
    ) -> Result<Option<Box<Watches>>, Status> {
        let mut watches = Watches {
            started: called.started,
            watches: Vec::new(),
        };
        let CallOptions {
            interceptors,
            metadata,
            ..
        } = options;
        let mut call = ClientCall {
            method: &M::DESCRIPTOR,
            configuration: called.configuration,
            nodes: &nodes,
            deadline,
            metadata,
            request_len: prost::Message::encoded_len(request),
            request,
        };
        let all = called
            .messages
            .interceptors
            .iter()
            .chain(interceptors.iter());
        for interceptor in all {
            let started = guard(|| interceptor.start(&mut call));
            match started.unwrap_or_else(|it| Err(panicked(&it))) {
                Ok(watch) => watches.watches.extend(watch),
                Err(refusal) => {
                    for node in nodes {
                        let _ = watches.node(node, Err(&refusal));
                    }
                    watches.end(CallOutcome::Failed);
                    return Err(refusal);
                }
            }
        }
        Ok((!watches.watches.is_empty()).then(|| Box::new(watches)))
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
    pub(crate) fn node<R: Any + Send>(
        &mut self,
        node: NodeId,
        outcome: Result<&mut R, &Status>,
    ) -> Result<(), Status> {
        match &mut self.watches {
            None => Ok(()),
            Some(watches) => {
                let outcome = outcome.map(|reply| Some(reply as &mut (dyn Any + Send)));
                watches.node(node, outcome)
            }
        }
    }

    /// Reports whether a one-way request was handed to the transport.
    #[inline]
    pub(crate) fn sent(&mut self, node: NodeId, outcome: Result<(), &Status>) {
        if let Some(watches) = &mut self.watches {
            // It is too late to reject a request that has been sent.
            let _ = watches.node(node, outcome.map(|()| None));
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
            if let Err(panicked) = guard(|| watch.node(&mut outcome)) {
                outcome.reject(self::panicked(&panicked));
            }
        }
        outcome.rejected.map_or(Ok(()), Err)
    }

    fn end(&mut self, outcome: CallOutcome) {
        let elapsed = self.started.elapsed();
        for watch in self.watches.iter_mut().rev() {
            // The result of the call is final, so a panic can no longer fail it.
            let _ = guard(|| watch.end(outcome, elapsed));
        }
    }
}

/// Returns the status for a call whose interceptor panicked.
fn panicked(panicked: &Panicked) -> Status {
    Status::internal(format!("an interceptor panicked: {}", panicked.0))
}

impl Drop for CallObserver {
    fn drop(&mut self) {
        self.end(CallOutcome::Cancelled);
    }
}

debug_fields!(CallObserver, |it| (it.has_watches()));

/// Shows a call on `configuration` to the interceptors and the metrics of its manager, before it is sent.
///
/// # Errors
///
/// Why it must not be sent.
#[inline]
pub(crate) fn watch<M: Method>(
    configuration: &Configuration,
    request: &mut M::Request,
    options: &mut CallOptions,
    deadline: Deadline,
    started: Instant,
) -> Result<CallObserver, Status> {
    let Some(node) = configuration.any_node() else {
        return Ok(CallObserver::default());
    };
    let called = Called {
        configuration: Some(configuration.id()),
        messages: node.message_options(),
        started,
    };
    CallObserver::start::<M>(called, configuration.node_ids(), request, options, deadline)
}
