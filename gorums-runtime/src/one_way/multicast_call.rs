//! A multicast before it starts.

use tokio::time::Instant;

use super::multicast::Multicast;
use super::sending::{Sealed, Sending};
use crate::call::{Envelope, Method, Watched};
use crate::caller::{Caller, Unsent};
use crate::fan_out::watch;
use crate::identity::NodeId;
use crate::node::Node;
use crate::support::{debug_fields, guard};
use crate::telemetry::CallSpan;

/// A one-way call to all nodes that has not started.
#[must_use = "a call does nothing until it is started"]
pub struct MulticastCall<M: Method>(Unsent<M::Request>);

impl<M: Method> MulticastCall<M> {
    /// A call that sends `request` to every node of `caller`. For generated code.
    pub fn new<Q>(caller: &Caller<Q>, request: M::Request) -> Self {
        Self(Unsent::new(caller, request))
    }

    /// A call that sends each node what `per_node` makes of `request` for it, or nothing. For generated code.
    pub fn per_node<Q>(
        caller: &Caller<Q>,
        request: M::Request,
        per_node: impl FnMut(&M::Request, NodeId) -> Option<M::Request> + Send + 'static,
    ) -> Self {
        Self(Unsent::new(caller, request).per_node(per_node))
    }

    /// Sends the requests.
    pub fn start(self) -> Multicast {
        let Unsent {
            configuration,
            mut request,
            mut per_node,
            mut options,
        } = self.0;
        let (id, nodes) = (configuration.id(), configuration.size());
        let span = CallSpan::multicast(M::DESCRIPTOR, id, nodes, options.timeout);
        let now = Instant::now();
        let deadline = options.deadline(now);
        let withdrawal = options.withdrawal();
        let watched =
            span.in_scope(|| watch::<M>(&configuration, &mut request, &mut options, deadline, now));
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, watched) = match watched {
            Ok(watched) => {
                let mut shared = None;
                // Each node's request, and none for those that are skipped.
                let mut address = |node: &Node| {
                    let sealed = match &mut per_node {
                        None => shared
                            .get_or_insert_with(|| Sealed::new(node, &request, &envelope))
                            .clone(),
                        Some(per_node) => {
                            Sealed::new(node, &per_node(&request, node.id())?, &envelope)
                        }
                    };
                    Some((node.clone(), sealed))
                };
                let sending = span.in_scope(|| {
                    let requests = configuration.nodes().filter_map(&mut address);
                    let requests = guard(|| requests.collect::<Vec<_>>())?.into_iter();
                    let sending = requests.map(|(node, it)| Sending::start(node, it, deadline));
                    Ok(sending.collect())
                });
                (sending, watched)
            }
            Err(refusal) => {
                let nodes = configuration.nodes().cloned();
                let refused = nodes.map(|node| Sending::refused(node, refusal.clone()));
                (Ok(refused.collect()), Watched::default())
            }
        };
        let (sending, panicked) = match sending {
            Ok(sending) => (sending, None),
            Err(panicked) => (Vec::new(), Some(panicked)),
        };
        Multicast {
            method: M::DESCRIPTOR.full_name(),
            nodes: sending.len(),
            sending,
            failed: Vec::new(),
            panicked,
            span,
            watched,
            withdrawal,
        }
    }
}

debug_fields!([M: Method] MulticastCall<M>, |it| {
    method: M::DESCRIPTOR.full_name(),
    configuration: it.0.configuration.id(),
    options: it.0.options,
});
