//! The connections that requests to a node use.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use super::direct::Direct;
use super::endpoint::Endpoint;
use crate::call::Deadline;
use crate::status;
use crate::support::RwLock;

/// The connections to a node, and the attempts to make them. Clones share them, also after the node was moved.
#[derive(Clone, Debug)]
pub(crate) struct Link(Arc<RwLock<Arc<LinkParts>>>);

#[derive(Debug)]
struct LinkParts {
    channel: Channel,
    /// A connection of its own for whatever is large, so that the messages on `channel` do not wait behind it. Made when it
    /// is first asked for.
    beside: OnceLock<Channel>,
    endpoint: Endpoint,
}

impl Link {
    pub(super) fn new(channel: Channel, endpoint: Endpoint) -> Self {
        Self(Arc::new(RwLock::new(Arc::new(LinkParts {
            channel,
            beside: OnceLock::new(),
            endpoint,
        }))))
    }

    /// Leads to where `other` leads from now on. The connections that exist are given up.
    pub(crate) fn replace(&self, other: &Self) {
        let new = other.parts();
        let mut parts = self.0.write();
        let old = std::mem::replace(&mut *parts, new);
        drop(parts);
        old.endpoint.attempts.give_up();
    }

    #[inline]
    fn parts(&self) -> Arc<LinkParts> {
        Arc::clone(&self.0.read())
    }

    pub(crate) fn channel(&self) -> Channel {
        self.0.read().channel.clone()
    }

    /// The channel beside [`channel`](Self::channel), with a connection of its own.
    pub(crate) fn beside(&self) -> Channel {
        let parts = self.parts();
        let beside = || parts.endpoint.channel_for_large();
        parts.beside.get_or_init(beside).clone()
    }

    /// The connection that carries calls with one reply in place of the channel. `None` if the manager has an option
    /// that only a channel supports.
    pub(crate) fn direct(&self) -> Option<Direct> {
        self.0.read().endpoint.direct.clone()
    }

    /// The status of a plain gRPC call that the node has not answered by its deadline.
    pub(crate) fn late(&self) -> Status {
        let direct = self.direct();
        direct.map_or_else(Deadline::exceeded, |direct| direct.late())
    }

    /// The IP address that was connected to last. `None` if there was no connection yet.
    pub(crate) fn reached(&self) -> Option<SocketAddr> {
        self.parts().endpoint.attempts.reached()
    }

    /// When the latest connection was established; `None` if there was none yet.
    pub(crate) fn connected(&self) -> Option<Instant> {
        self.parts().endpoint.attempts.connected()
    }

    /// Returns a future that is ready when the node retires the channel's connection: it answers the requests on it, and
    /// takes no others. A connection that was retired before may be reported late.
    pub(crate) fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        self.parts().endpoint.retired()
    }

    /// Waits until a connection may be attempted again.
    pub(crate) async fn until_next_attempt(&self) {
        let parts = self.parts();
        parts.endpoint.attempts.until_next().await;
    }

    /// Allows the next attempt to connect now.
    pub(crate) fn hurry(&self) {
        self.parts().endpoint.attempts.hurry();
    }

    /// Checks that the node itself answered, and not a proxy or another node at its address. If it was another node, gives
    /// up the connections, since the next may lead elsewhere.
    ///
    /// # Errors
    ///
    /// If it was something else, another node, or one of another cluster.
    pub(crate) fn check_answer<B>(&self, response: &http::Response<B>) -> Result<(), Status> {
        if let Some(status) = status::of_http(response.status(), response.headers()) {
            return Err(status);
        }
        let endpoint = &self.parts().endpoint;
        let checked = endpoint.answerer.check(response.headers());
        checked.inspect_err(|_| endpoint.attempts.give_up())
    }

    /// Gives up the connections, because the node does not answer on them. The next request makes a new one.
    pub(crate) fn give_up(&self) {
        self.parts().endpoint.attempts.give_up();
    }
}
