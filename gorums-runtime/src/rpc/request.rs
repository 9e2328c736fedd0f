//! The attributes of an outgoing request: envelope, send notification and transport.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::deadline::{Deadline, GRPC_TIMEOUT, GrpcTimeout};
use super::method::{Method, MethodDescriptor};
use crate::util::Mutex;

/// What the requests of one call have in common, whatever their node and transport.
#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) method: &'static MethodDescriptor,
    pub(crate) deadline: Deadline,
    metadata: Option<Arc<MetadataMap>>,
    /// The time until the deadline, which the nodes are told.
    timeout: Option<GrpcTimeout>,
}

impl Envelope {
    /// The envelope of a call of `M` that starts `now`.
    pub(crate) fn new<M: Method>(
        metadata: Option<Arc<MetadataMap>>,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        match M::DESCRIPTOR.streams_requests() {
            // A stream of messages outlives the call that opens it.
            true => Self {
                method: &M::DESCRIPTOR,
                deadline,
                metadata,
                timeout: None,
            },
            false => Self::of_one_request::<M>(metadata, deadline, now),
        }
    }

    /// The envelope of what ends at the deadline.
    pub(crate) fn of_one_request<M: Method>(
        mut metadata: Option<Arc<MetadataMap>>,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        let timeout = deadline.grpc_timeout(now);
        if timeout.is_some()
            && let Some(metadata) = &mut metadata
            && metadata.contains_key(GRPC_TIMEOUT)
        {
            Arc::make_mut(metadata).remove(GRPC_TIMEOUT);
        }
        Self {
            method: &M::DESCRIPTOR,
            deadline,
            metadata,
            timeout,
        }
    }

    /// The metadata of the requests, without the deadline.
    pub(crate) fn metadata(&self) -> Option<&MetadataMap> {
        self.metadata.as_deref()
    }

    /// The time until the deadline as an entry of metadata.
    #[inline]
    pub(crate) fn timeout(&self) -> Option<(&'static str, &str)> {
        let timeout = self.timeout.as_ref()?;
        Some((GRPC_TIMEOUT, timeout.as_str()))
    }
}

/// Whether the transport has taken a request, or why not.
pub(crate) type HandedOver = Result<(), Status>;

/// Reports, once, whether the transport has taken a request.
#[derive(Clone, Debug)]
pub(crate) struct Receipt(Arc<Unsigned>);

#[derive(Debug)]
struct Unsigned {
    /// `None` once it is signed.
    sign: Mutex<Option<oneshot::Sender<HandedOver>>>,
    deadline: Deadline,
}

impl Receipt {
    /// A receipt, and the receiver that waits for it.
    pub(crate) fn new() -> (Self, oneshot::Receiver<HandedOver>) {
        Self::until(Deadline::none())
    }

    /// The same for a request that the transport must not take after `deadline`.
    pub(crate) fn until(deadline: Deadline) -> (Self, oneshot::Receiver<HandedOver>) {
        let (sign, signed) = oneshot::channel();
        let sign = Mutex::new(Some(sign));
        (Self(Arc::new(Unsigned { sign, deadline })), signed)
    }

    /// Whether it is too late for the transport to take the request.
    pub(crate) fn is_late(&self) -> bool {
        self.0.deadline.has_passed()
    }

    /// Whether somebody waits for it.
    pub(crate) fn is_awaited(&self) -> bool {
        let sign = self.0.sign.lock();
        sign.as_ref().is_some_and(|sign| !sign.is_closed())
    }

    /// Reports the outcome, unless it was reported before. Returns whether it was not.
    pub(crate) fn sign(&self, outcome: HandedOver) -> bool {
        let mut sign = self.0.sign.lock();
        let Some(sign) = sign.take() else {
            return false;
        };
        // Nobody waits for a detached request.
        let _ = sign.send(outcome);
        true
    }
}

/// How calls travel to the nodes of a manager.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Transport {
    /// On one long-lived stream per node. Calls arrive at a node in the order in which they were started, and cost a
    /// fraction of a gRPC call. The nodes must be served by this crate, or by Gorums (Go, 2026).
    #[default]
    NodeStream,
    /// Each as a gRPC call of its own, so that a node can be any gRPC server. Calls arrive in any order.
    Grpc,
}
