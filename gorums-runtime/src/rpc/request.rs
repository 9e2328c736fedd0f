//! The attributes of an outgoing request: envelope, send notification and transport.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::deadline::{Deadline, GRPC_TIMEOUT, GrpcTimeout};
use super::method::MethodDescriptor;
use crate::util::Mutex;

/// The attributes that all requests of a call share, on any transport.
#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) method: &'static MethodDescriptor,
    pub(crate) deadline: Deadline,
    metadata: Option<Arc<MetadataMap>>,
    /// The `grpc-timeout` value sent to the nodes.
    timeout: Option<GrpcTimeout>,
}

impl Envelope {
    /// Creates the envelope for a call of `method` that starts at `now`.
    #[inline]
    pub(crate) fn new(
        method: &'static MethodDescriptor,
        metadata: Option<Arc<MetadataMap>>,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        if !method.streams_requests() {
            return Self::with_timeout(method, metadata, deadline, now);
        }

        // A request stream outlives the call that opens it, so it carries no timeout.
        Self {
            method,
            deadline,
            metadata,
            timeout: None,
        }
    }

    /// Creates the envelope of a call that sends no requests itself.
    pub(crate) fn unsent(method: &'static MethodDescriptor, deadline: Deadline) -> Self {
        Self {
            method,
            deadline,
            metadata: None,
            timeout: None,
        }
    }

    /// Creates an envelope that sends the deadline to the nodes, even for a client-streaming
    /// method.
    #[inline]
    pub(crate) fn with_timeout(
        method: &'static MethodDescriptor,
        mut metadata: Option<Arc<MetadataMap>>,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        let timeout = deadline.grpc_timeout(now);

        // The deadline takes the place of a timeout in the metadata.
        if timeout.is_some()
            && let Some(metadata) = &mut metadata
            && metadata.contains_key(GRPC_TIMEOUT)
        {
            Arc::make_mut(metadata).remove(GRPC_TIMEOUT);
        }

        Self {
            method,
            deadline,
            metadata,
            timeout,
        }
    }

    /// Recomputes the timeout for a request that is sent after the start of the call.
    pub(crate) fn refresh_timeout(&mut self) {
        if self.timeout.is_some() {
            self.timeout = self.deadline.grpc_timeout(Instant::now());
        }
    }

    /// Returns the request metadata, without the timeout.
    #[inline]
    pub(crate) fn metadata(&self) -> Option<&MetadataMap> {
        self.metadata.as_deref()
    }

    /// Returns the `grpc-timeout` metadata entry.
    #[inline]
    pub(crate) fn timeout(&self) -> Option<(&'static str, &[u8])> {
        let timeout = self.timeout.as_ref()?;
        Some((GRPC_TIMEOUT, timeout.as_bytes()))
    }
}

/// The result of handing a request to the transport.
pub(crate) type SendResult = Result<(), Status>;

/// A one-shot notification that the transport has accepted a request, or failed to.
#[derive(Clone, Debug)]
pub(crate) struct SendNotifier(Arc<NotifierState>);

#[derive(Debug)]
struct NotifierState {
    /// `None` once claimed.
    sender: Mutex<Option<oneshot::Sender<SendResult>>>,
    deadline: Deadline,
    /// Set when a request that had to wait for capacity has got it.
    is_admitted: AtomicBool,
}

impl SendNotifier {
    /// Creates a notifier and its receiver.
    #[cfg(test)]
    pub(crate) fn new() -> (Self, oneshot::Receiver<SendResult>) {
        Self::until(Deadline::none())
    }

    /// Creates a notifier for a request that must not be sent after `deadline`.
    pub(crate) fn until(deadline: Deadline) -> (Self, oneshot::Receiver<SendResult>) {
        let (sender, receiver) = oneshot::channel();
        let state = NotifierState {
            sender: Mutex::new(Some(sender)),
            deadline,
            is_admitted: AtomicBool::new(false),
        };
        (Self(Arc::new(state)), receiver)
    }

    /// Records that the request no longer waits for capacity.
    pub(crate) fn admit(&self) {
        self.0.is_admitted.store(true, Ordering::Relaxed);
    }

    /// Returns whether the request's deadline has passed.
    pub(crate) fn is_expired(&self) -> bool {
        self.0.deadline.has_passed()
    }

    /// Returns whether the receiver is still waiting.
    pub(crate) fn is_awaited(&self) -> bool {
        let sender = self.0.sender.lock();
        sender.as_ref().is_some_and(|sender| !sender.is_closed())
    }

    /// Reports `outcome`. Returns `false` if an outcome was already reported, or the receiver is
    /// gone.
    pub(crate) fn complete(&self, outcome: SendResult) -> bool {
        match self.claim() {
            Some(sender) => sender.send(outcome).is_ok(),
            None => false,
        }
    }

    /// Takes the right to report the outcome. A queue does so before it sends the request, so a
    /// request is either sent or [withdrawn](WeakNotifier::withdraw), and never both.
    pub(crate) fn claim(&self) -> Option<oneshot::Sender<SendResult>> {
        self.0.sender.lock().take()
    }

    pub(crate) fn downgrade(&self) -> WeakNotifier {
        WeakNotifier(Arc::downgrade(&self.0))
    }
}

/// The caller's handle to a [`SendNotifier`]. It does not keep the channel open.
pub(crate) struct WeakNotifier(Weak<NotifierState>);

impl WeakNotifier {
    /// Closes the channel. Returns `false` if it is too late, and the receiver gets the outcome.
    pub(crate) fn withdraw(&self) -> bool {
        self.claim().is_some()
    }

    /// Takes the right to report the outcome, unless it is too late.
    pub(crate) fn claim(&self) -> Option<oneshot::Sender<SendResult>> {
        SendNotifier(self.0.upgrade()?).claim()
    }

    /// Returns whether a request that had to wait for capacity has got it, or has ended.
    pub(crate) fn is_admitted(&self) -> bool {
        let state = self.0.upgrade();
        state.is_none_or(|state| state.is_admitted.load(Ordering::Relaxed))
    }
}

/// The protocol that carries a manager's calls to its nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Transport {
    /// One long-lived stream per node. Calls arrive in the order in which they were started, with
    /// [some exceptions](crate::guide::guarantees#exceptions), and cost a fraction of a gRPC call.
    /// The nodes must be served by this crate, or by Gorums for Go. Its versions v0.7 to v0.11 need
    /// [`legacy_protocol`](crate::ManagerBuilder::legacy_protocol).
    #[default]
    NodeStream,
    /// A separate gRPC call per request, so a node can be any gRPC server. Calls may arrive in any
    /// order.
    Grpc,
}

/// The protocol beneath a node stream. The two ends [choose](crate::guide::nodes#transports) it
/// when they connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Carrier {
    /// The stream has a connection of its own, without HTTP/2.
    Direct,
    /// The stream is a gRPC call over HTTP/2.
    Http2,
}

/// `direct` or `HTTP/2`.
impl fmt::Display for Carrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Direct => "direct",
            Self::Http2 => "HTTP/2",
        })
    }
}
