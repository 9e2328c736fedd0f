//! State shared by all calls to a server.

use tokio_util::task::TaskTracker;

use super::interceptor::Interceptors;
use super::run::AbandonedHandlers;
use crate::observe::metrics::ServerMeter;
use crate::rpc::{InstanceId, MessageSize};
use crate::server::limits::{Peers, StreamLimits};
use crate::server::peer::Members;

/// A server's limits, identity and interceptors, shared by both transports.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    pub(crate) peers: Peers,
    pub(crate) abandoned: AbandonedHandlers,
    /// Tracks running handlers, including those whose caller has left, so that shutdown can wait for them.
    pub(crate) handlers: TaskTracker,
    pub(crate) limits: StreamLimits,
    /// Max size of a request or reply.
    pub(crate) max_message_size: MessageSize,
    pub(crate) instance: InstanceId,
    pub(crate) members: Members,
    pub(crate) interceptors: Option<Interceptors>,
    pub(crate) meter: ServerMeter,
}
