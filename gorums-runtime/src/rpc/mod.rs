//! Types that clients and servers share: ids, addresses, methods, deadlines, statuses and size limits.

mod address;
mod codec;
mod deadline;
mod id;
mod identity_headers;
mod instance;
mod method;
mod outcome;
mod request;
mod size_limit;
pub(crate) mod status;

pub use address::NodeSpec;
pub(crate) use address::{Address, NodeAddress};
pub use codec::AnyMessage;
pub(crate) use codec::{AnyCodec, decode};
pub(crate) use deadline::{Alarm, Deadline, GRPC_TIMEOUT, parse_grpc_timeout};
pub use id::{ConfigurationId, NodeId};
pub(crate) use identity_headers::{
    Answerer, DYNAMIC, Introduction, accept_calls, claimed_id, introduce_like, introduces,
};
pub(crate) use instance::{InstanceId, ProvedIdentity, ServerId};
pub use method::{Idempotent, Method, MethodDescriptor};
pub use outcome::CallOutcome;
pub(crate) use outcome::{code_name, is_error_of_server, is_failure};
pub use request::Transport;
pub(crate) use request::{Envelope, HandedOver, Receipt};
pub(crate) use size_limit::{MessageSize, Side};
