//! The imports that the guide's examples omit. In your program, write `gorums_runtime` for `crate`.

pub use std::time::Duration;

pub use futures::StreamExt;

pub use crate::errors::{NodeError, QuorumCallError, QuorumCallErrorKind};
pub use crate::interceptors::{
    AllowedPeers, AnyMessage, Logging, Next, ServerCall, ServerInterceptor,
};
pub use crate::quorum::{Quorums, Share};
#[cfg(feature = "health")]
pub use crate::server::Health;
pub use crate::server::{Groups, Router, Semaphore, recommended_server};
pub use crate::testing::{self, replies};
pub use crate::tonic;
pub use crate::tonic::codec::CompressionEncoding;
pub use crate::tonic::metadata::MetadataMap;
pub use crate::tonic::{Code, Status, Streaming};
pub use crate::{
    CallOptions, Configuration, Context, Correction, Manager, Membership, NodeId, Progress,
    Replies, ReplySink, Retry, Server, System, Thrifty,
};

pub use crate::{guide_handlers as handlers, guide_quorum_functions as quorum_functions};

#[cfg(feature = "_guide")]
pub use crate::{Credentials, RotatingCredentials};
