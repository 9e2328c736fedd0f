//! Encodes a request: once for any number of nodes, or separately for each.

use std::any::Any;

use tonic::Status;

use crate::client::grpc::EncodedRequest;
use crate::client::node::Node;
use crate::rpc::{DynMessage, Encode, Envelope, NodeId, Transport};
use crate::wire::{CallId, GrpcFrame, MessageHeader};

/// A request in the encoding of its transport. An encoding error is reported when it is sent.
#[derive(Clone)]
pub(crate) enum Encoded {
    NodeStream(CallId, Result<GrpcFrame, Status>),
    Grpc(EncodedRequest),
}

impl Encoded {
    /// Encodes `request` for any node of the same manager as `node`.
    #[inline(always)]
    pub(crate) fn new(node: &Node, id: CallId, request: &dyn Encode, envelope: &Envelope) -> Self {
        let options = node.manager_options();
        match node.transport() {
            Transport::NodeStream => {
                let header = MessageHeader::for_request(id, envelope);
                let limit = options.max_message_size.for_requests(envelope.method);
                Self::NodeStream(id, header.encode_request(request, limit))
            }
            Transport::Grpc => Self::Grpc(EncodedRequest::new(envelope, request, options)),
        }
    }

    /// Returns whether the encoding failed, for example because the request exceeds a limit.
    #[inline]
    pub(crate) fn is_err(&self) -> bool {
        match self {
            Self::NodeStream(_, frame) => frame.is_err(),
            Self::Grpc(request) => request.is_err(),
        }
    }
}

/// A type-erased function that derives each node's request from the call's.
pub(crate) struct PerNode(Box<PerNodeFn>);

type PerNodeFn = dyn FnMut(&dyn Any, NodeId, Encoder<'_>) -> Option<Encoded> + Send;
type Encoder<'a> = &'a mut dyn FnMut(&dyn Encode) -> Encoded;

impl PerNode {
    pub(crate) fn new<R: DynMessage>(
        mut derive: impl FnMut(&R, NodeId) -> Option<R> + Send + 'static,
    ) -> Self {
        Self(Box::new(move |request, node, encode| {
            let request = request.downcast_ref().expect("a call has one request type");
            Some(encode(&derive(request, node)?))
        }))
    }

    /// Derives and encodes the request for `node`. Returns `None` if the function skips that node.
    pub(crate) fn encode(
        &mut self,
        request: &dyn DynMessage,
        node: NodeId,
        mut encode: impl FnMut(&dyn Encode) -> Encoded,
    ) -> Option<Encoded> {
        self.0(request, node, &mut encode)
    }
}
