//! The model of a method.

use super::{CallType, ReturnType};

/// One method of a service.
#[derive(Clone, Debug)]
pub(crate) struct Method {
    /// The name in the proto.
    pub(crate) name: String,
    pub(crate) call_type: CallType,
    pub(crate) shape: Shape,
    /// Whether the quorum function receives the request.
    pub(crate) qf_with_req: bool,
    /// Whether the quorum function receives the call's progress.
    pub(crate) qf_with_progress: bool,
    /// Whether each node gets its own request.
    pub(crate) per_node_arg: bool,
    pub(crate) custom_return_type: Option<ReturnType>,
    /// Whether later requests may start while this method's handler runs.
    pub(crate) concurrent: bool,
    /// The name of the connection that carries the method's calls.
    pub(crate) lane: Option<String>,
    pub(crate) max_request_bytes: Option<u32>,
    pub(crate) max_reply_bytes: Option<u32>,
    /// Whether `idempotency_level` is set, which allows thrifty calls.
    pub(crate) idempotent: bool,
    pub(crate) deprecated: bool,
}

/// Which sides of a method are streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) client_stream: bool,
    pub(crate) server_stream: bool,
}

impl Shape {
    pub(crate) fn is_unary(self) -> bool {
        !self.client_stream && !self.server_stream
    }
}

/// The kind of code that is generated for a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// No code: the method is called through tonic's client.
    Client,
    /// A call to one node.
    Node,
    /// A call to one node, with a stream of requests.
    Upload,
    /// A one-way call to one node.
    Unicast,
    /// A one-way call to all nodes.
    Multicast,
    /// A quorum call with a quorum function.
    Quorum(Start),
    /// A quorum call whose caller aggregates the replies.
    Aggregate(Start),
    /// A quorum call whose quorum function returns levels.
    Correctable,
}

/// When a call is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// When it is awaited.
    Awaited,
    /// Immediately.
    Made,
}

impl Method {
    /// Returns the kind of code to generate.
    pub(crate) fn form(&self) -> Form {
        let has_custom_type = self.custom_return_type.is_some();
        let has_function = self.call_type.has_quorum_function(has_custom_type);

        match self.call_type {
            CallType::Plain | CallType::Rpc if self.shape.is_unary() => Form::Node,
            CallType::Plain | CallType::Rpc if !self.shape.server_stream => Form::Upload,
            CallType::Plain | CallType::Rpc => Form::Client,
            CallType::Unicast => Form::Unicast,
            CallType::Multicast => Form::Multicast,
            CallType::Qc => Form::Quorum(Start::Awaited),
            CallType::QcFuture => Form::Quorum(Start::Made),
            CallType::Correctable | CallType::CorrectablePr => Form::Correctable,
            CallType::QuorumCall if has_function => Form::Quorum(Start::Awaited),
            CallType::QuorumCall => Form::Aggregate(Start::Awaited),
            CallType::Async if has_function => Form::Quorum(Start::Made),
            CallType::Async => Form::Aggregate(Start::Made),
        }
    }

    /// Returns the full name of the custom return type with a leading dot, if it is a message.
    pub(crate) fn custom_message(&self) -> Option<&str> {
        match self.custom_return_type.as_ref()? {
            ReturnType::Message(full_name) => Some(full_name),
            ReturnType::Associated(_) => None,
        }
    }

    /// Returns whether the method is called on a configuration.
    pub(crate) fn has_many_nodes(&self) -> bool {
        self.call_type.is_quorum_call() || self.call_type == CallType::Multicast
    }

    /// Returns whether the method has no reply.
    pub(crate) fn is_one_way(&self) -> bool {
        matches!(self.call_type, CallType::Unicast | CallType::Multicast)
    }

    /// Returns whether the quorum spec has a function for this method.
    pub(crate) fn has_quorum_function(&self) -> bool {
        matches!(self.form(), Form::Quorum(_) | Form::Correctable)
    }

    /// Returns whether the quorum function receives the request. For `quorumcall` and `async` it
    /// always does, as in Gorums v0.2 to v0.10.
    pub(crate) fn shows_request(&self) -> bool {
        self.qf_with_req || matches!(self.call_type, CallType::QuorumCall | CallType::Async)
    }
}
