//! Encodes a request once, for any number of nodes.

use prost::Message;
use tonic::Status;

use crate::client::grpc::EncodedRequest;
use crate::client::node::Node;
use crate::rpc::{Envelope, Transport};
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
    pub(crate) fn new(
        node: &Node,
        id: CallId,
        request: &impl Message,
        envelope: &Envelope,
    ) -> Self {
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
}
