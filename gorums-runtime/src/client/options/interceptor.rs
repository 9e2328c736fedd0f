//! Client interceptors.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::rpc::status::maybe_sent;
use crate::rpc::{CallOutcome, ConfigurationId, Deadline, MethodDescriptor, NodeId};
use crate::util::debug_fields;

/// A hook that observes or modifies outgoing calls.
///
/// Add one to all calls of a manager with
/// [`ManagerBuilder::intercept`](crate::ManagerBuilder::intercept), or to one handle with
/// [`CallOptions::with_interceptor`](crate::CallOptions::with_interceptor). The manager's
/// interceptors wrap the handle's. The first one added is outermost: it sees the start of a call
/// first and its end last.
///
/// An interceptor can add metadata, modify the request, or reject the call before it is sent. It
/// can return a [`CallWatch`] to observe, modify or reject each node's reply. Interceptors are
/// synchronous, so do slow work before making the call, or in a
/// [`ServerInterceptor`](crate::interceptors::ServerInterceptor). A panic fails the call.
///
/// ```
/// use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
/// use gorums_runtime::tonic::Status;
///
/// /// Sends a token with each call, and reports the nodes that refuse it.
/// struct Token(&'static str);
///
/// impl ClientInterceptor for Token {
///     fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
///         let token = self.0.parse().map_err(|_| Status::internal("the token is not ASCII"))?;
///         call.metadata_mut().insert("token", token);
///         Ok(Some(Box::new(Refusals)))
///     }
/// }
///
/// struct Refusals;
///
/// impl CallWatch for Refusals {
///     fn node(&mut self, outcome: &mut NodeOutcome<'_>) {
///         if let Some(error) = outcome.error() {
///             println!("node {} failed: {:?}", outcome.node_id(), error.message());
///         }
///     }
/// }
/// # fn example(builder: gorums_runtime::ManagerBuilder) -> gorums_runtime::ManagerBuilder {
/// builder.intercept(Token("secret"))
/// # }
/// ```
///
/// An interceptor does not see the opening of a node stream. If a server
/// [checks the clients that it calls](crate::interceptors::ServerInterceptor::admit_client), put
/// the token into [`ManagerBuilder::metadata`](crate::ManagerBuilder::metadata).
pub trait ClientInterceptor: Send + Sync + 'static {
    /// Called before a call is sent. Optionally returns an observer for the rest of the call.
    ///
    /// # Errors
    ///
    /// An error rejects the call, which then fails with that status at every node.
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status>;
}

/// An observer of one call, returned by [`ClientInterceptor::start`].
pub trait CallWatch: Send + Sync {
    /// Called for each reply or error from a node, including every streamed reply.
    ///
    /// It is not called for nodes that answer after the call has ended, unless the caller reads
    /// them from a [`Rest`](crate::calls::Rest). In that case, [`end`](Self::end) follows the last
    /// of them.
    fn node(&mut self, _outcome: &mut NodeOutcome<'_>) {}

    /// Called when the call ends, with the time since its start.
    fn end(&mut self, _outcome: CallOutcome, _elapsed: Duration) {}
}

/// A call that has not been sent yet.
pub struct ClientCall<'a> {
    pub(crate) method: &'static MethodDescriptor,
    pub(crate) configuration: Option<ConfigurationId>,
    pub(crate) nodes: &'a [NodeId],
    pub(crate) is_reverse: bool,
    pub(crate) deadline: Deadline,
    pub(crate) metadata: &'a mut Option<Arc<MetadataMap>>,
    pub(crate) request: &'a mut (dyn Any + Send),
    pub(crate) request_len: usize,
}

impl ClientCall<'_> {
    /// Returns the called method.
    pub fn method(&self) -> &'static MethodDescriptor {
        self.method
    }

    /// Returns the id of the called configuration, or `None` for a single-node call.
    pub fn configuration_id(&self) -> Option<ConfigurationId> {
        self.configuration
    }

    /// Returns the target nodes. A per-node request function may skip some of them.
    pub fn nodes(&self) -> &[NodeId] {
        self.nodes
    }

    /// Returns whether the call goes to a server's [`Clients`](crate::server::Clients).
    pub fn is_reverse(&self) -> bool {
        self.is_reverse
    }

    /// Returns the time left until the deadline, if there is one.
    pub fn remaining(&self) -> Option<Duration> {
        self.deadline.remaining()
    }

    /// Returns the call's own metadata, which excludes the manager's.
    pub fn metadata_mut(&mut self) -> &mut MetadataMap {
        Arc::make_mut(self.metadata.get_or_insert_default())
    }

    /// Returns the request if its type is `T`.
    pub fn request_as<T: Message + 'static>(&self) -> Option<&T> {
        (*self.request).downcast_ref()
    }

    /// Returns the request mutably if its type is `T`. The nodes, the quorum function and any
    /// per-node request function see the modified request.
    pub fn request_as_mut<T: Message + 'static>(&mut self) -> Option<&mut T> {
        self.request.downcast_mut()
    }

    /// Returns the encoded size of the request before any interceptor ran.
    pub fn request_len(&self) -> usize {
        self.request_len
    }
}

debug_fields!(ClientCall<'_>, |call| {
    method: call.method.full_name(),
    nodes: call.nodes,
});

/// The outcome of a call at one node: a reply, an error, or a one-way request handed to the
/// transport.
pub struct NodeOutcome<'a> {
    pub(crate) node: NodeId,
    pub(crate) elapsed: Duration,
    /// `Ok(None)` for a one-way request, which has no reply.
    pub(crate) result: Result<Option<&'a mut (dyn Any + Send)>, &'a Status>,
    pub(crate) rejected: Option<Status>,
}

impl NodeOutcome<'_> {
    /// Returns the id of the node.
    pub fn node_id(&self) -> NodeId {
        self.node
    }

    /// Returns the time since the call started.
    pub fn elapsed(&self) -> Duration {
        self.elapsed
    }

    /// Returns the node's error, or the status with which an interceptor rejected its reply.
    pub fn error(&self) -> Option<&Status> {
        self.rejected
            .as_ref()
            .or(self.result.as_ref().err().copied())
    }

    /// Returns the reply if there is one of type `T`.
    pub fn reply_as<T: Message + 'static>(&self) -> Option<&T> {
        match &self.result {
            Ok(Some(reply)) => (**reply).downcast_ref(),
            _ => None,
        }
    }

    /// Returns the reply mutably if there is one of type `T`. The quorum function sees the modified
    /// reply.
    pub fn reply_as_mut<T: Message + 'static>(&mut self) -> Option<&mut T> {
        match &mut self.result {
            Ok(Some(reply)) => reply.downcast_mut(),
            _ => None,
        }
    }

    /// Replaces the node's reply with the error `status`. Has no effect if the node already failed.
    pub fn reject(&mut self, status: Status) {
        if self.result.is_ok() {
            self.rejected = Some(maybe_sent(status));
        }
    }
}

debug_fields!(NodeOutcome<'_>, |outcome| {
    node: outcome.node,
    error: outcome.error(),
});

/// Interceptors, the outermost first.
#[derive(Clone, Default)]
pub(crate) struct ClientInterceptors(Option<Arc<Vec<Arc<dyn ClientInterceptor>>>>);

impl ClientInterceptors {
    /// Adds an innermost interceptor.
    pub(crate) fn push(&mut self, interceptor: impl ClientInterceptor) {
        Arc::make_mut(self.0.get_or_insert_default()).push(Arc::new(interceptor));
    }

    /// Adds the interceptors of `inner` inside these.
    pub(super) fn around(mut self, inner: &Self) -> Self {
        if let Some(inner) = &inner.0 {
            Arc::make_mut(self.0.get_or_insert_default()).extend_from_slice(inner);
        }
        self
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &dyn ClientInterceptor> {
        self.0
            .iter()
            .flat_map(|all| all.iter())
            .map(|interceptor| &**interceptor)
    }
}

debug_fields!(ClientInterceptors, |chain| (chain.iter().count()));
