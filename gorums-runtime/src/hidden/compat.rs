//! Former names of public items, kept for backward compatibility.

// Re-exports rather than type aliases, so that glob imports of both the root and `errors` are not
// ambiguous. The compiler cannot mark a re-export as deprecated.
#[doc(hidden)]
pub use crate::calls::{
    Aggregated, Aggregation, AllReplies, CorrectableCall, Decide, Decided, Decision, FirstReply,
    MulticastCall, NodeCallFuture, QuorumCallFuture, QuorumCallHandle, Responses,
    SuccessfulResponses, Threshold, WithNodeIds as WithNodes, WithNodeIdsFuture as WithNodesFuture,
};
#[doc(hidden)]
pub use crate::errors::{
    ConfigurationError, LastError, ManagerError, MulticastError, NodeError, NodeErrors,
    QuorumCallError, QuorumCallErrorKind, ServerError, UnknownNode,
};
#[doc(hidden)]
pub use crate::server::limits::StreamLimits;
#[doc(hidden)]
pub use crate::server::service::{ReplicaServer, Router, ServiceName};
#[doc(hidden)]
pub use crate::server::{BoundServer, RunningServer};

use std::time::Duration;

use tonic::metadata::MetadataMap;

use crate::client::options::ClientInterceptor;
use crate::rpc::Method;
use crate::{
    AggregateCall, AsyncCall, CallOptions, ManagerBuilder, NodeCall, NodeId, QuorumCall, Replies,
    Thrifty,
};

// Not marked as deprecated, because nearly every older program uses them.
macro_rules! old_setters {
    () => {
        pub fn timeout(self, timeout: Duration) -> Self {
            self.with_timeout(timeout)
        }

        pub fn metadata(self, metadata: MetadataMap) -> Self {
            self.with_metadata(metadata)
        }
    };
}

#[doc(hidden)]
impl CallOptions {
    old_setters!();

    pub fn thrifty(self, thrifty: &Thrifty) -> Self {
        self.with_thrifty(thrifty)
    }

    pub fn intercept(self, interceptor: impl ClientInterceptor) -> Self {
        self.with_interceptor(interceptor)
    }

    pub fn get_timeout(&self) -> Option<Duration> {
        self.timeout_if_set()
    }

    pub fn get_metadata(&self) -> Option<&MetadataMap> {
        self.metadata_if_set()
    }

    pub fn get_thrifty(&self) -> Option<&Thrifty> {
        self.thrifty_if_set()
    }

    pub fn get_cancel_rest(&self) -> bool {
        self.cancels_rest()
    }

    pub fn get_independent(&self) -> bool {
        self.is_independent()
    }
}

#[doc(hidden)]
impl<M: Decide<Q>, Q> QuorumCall<M, Q> {
    old_setters!();
}

#[doc(hidden)]
impl<M: Method> AggregateCall<M> {
    old_setters!();
}

#[doc(hidden)]
impl<M: Method> AsyncCall<M> {
    old_setters!();
}

#[doc(hidden)]
impl<M: Method> NodeCall<M> {
    old_setters!();
}

#[doc(hidden)]
impl NodeError {
    #[deprecated(note = "renamed to `node_id`")]
    pub fn node(&self) -> NodeId {
        self.node_id()
    }
}

#[doc(hidden)]
impl<T> Replies<T> {
    #[deprecated(note = "renamed to `node_ids`")]
    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = NodeId> + ExactSizeIterator {
        self.node_ids()
    }
}

#[doc(hidden)]
impl<M: Decide<Q>, Q> QuorumCall<M, Q> {
    #[deprecated(note = "renamed to `with_node_ids`")]
    pub fn with_nodes(self) -> WithNodes<M, Q> {
        self.with_node_ids()
    }
}

#[doc(hidden)]
impl<T: Send + 'static> QuorumCallHandle<T> {
    #[deprecated(note = "renamed to `with_node_ids`")]
    pub fn with_nodes(self) -> impl Future<Output = Result<Decided<T>, QuorumCallError>> + Send {
        self.with_node_ids()
    }
}

#[doc(hidden)]
impl ManagerBuilder {
    #[deprecated(note = "`max_message_size` limits requests and replies alike")]
    pub fn max_request_size(self, bytes: usize) -> Self {
        self.max_message_size(bytes)
    }

    #[deprecated(note = "`max_message_size` limits requests and replies alike")]
    pub fn max_reply_size(self, bytes: usize) -> Self {
        self.max_message_size(bytes)
    }
}

#[cfg(test)]
mod tests {
    #![allow(deprecated)]

    use tonic::Status;

    use crate::testing::{node_error, replies};
    use crate::{Aggregation, NodeError, NodeId};

    #[test]
    fn old_names_still_work() {
        assert_eq!(Aggregation::Majority, crate::calls::Aggregation::Majority);
        let error: NodeError = node_error(NodeId::new(2), Status::aborted("no"));
        assert_eq!(error.node(), NodeId::new(2));
        let nodes: Vec<_> = replies(["a", "b"]).nodes().collect();
        assert_eq!(nodes, [1, 2].map(NodeId::new));
    }
}
