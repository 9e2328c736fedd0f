//! The connections that requests to a node use.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use super::direct::Direct;
use super::endpoint::Endpoint;
use crate::call::Deadline;
use crate::identity::ServerId;
use crate::status;
use crate::support::{Mutex, RwLock, debug_fields};

/// The connections to a node, and the attempts to make them. Clones share them, also after the node was moved.
#[derive(Clone, Debug)]
pub(crate) struct Link(Arc<SharedLink>);

struct SharedLink {
    parts: RwLock<Arc<LinkParts>>,
    /// Called when a different server answers than before. Instance ids are ignored unless it is set.
    on_new_server: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

debug_fields!(SharedLink, |it| (it.parts));

#[derive(Debug)]
struct LinkParts {
    channel: Channel,
    /// A connection of its own for whatever is large, so that the messages on `channel` do not wait behind it. Made when it
    /// is first asked for.
    beside: OnceLock<Channel>,
    endpoint: Endpoint,
    /// The server that answered last, if it announced an instance id.
    server: Mutex<Option<ServerId>>,
}

impl Link {
    pub(super) fn new(channel: Channel, endpoint: Endpoint) -> Self {
        let parts = LinkParts {
            channel,
            beside: OnceLock::new(),
            endpoint,
            server: Mutex::default(),
        };
        Self(Arc::new(SharedLink {
            parts: RwLock::new(Arc::new(parts)),
            on_new_server: OnceLock::new(),
        }))
    }

    /// Starts to identify the node's server, and calls `on_new_server` whenever a different one answers.
    pub(crate) fn identify_servers(&self, on_new_server: impl Fn() + Send + Sync + 'static) {
        self.0.on_new_server.get_or_init(|| Box::new(on_new_server));
    }

    /// Returns the server that answered last.
    pub(crate) fn server(&self) -> Option<ServerId> {
        *self.parts().server.lock()
    }

    /// Resolves the node's name, and aborts the connections to addresses that it no longer has.
    pub(crate) async fn abort_stale(&self) {
        let parts = self.parts();
        if parts.endpoint.attempts.abort_stale().await {
            *parts.server.lock() = None;
        }
    }

    /// Leads to where `other` leads from now on. The connections that exist are given up.
    pub(crate) fn replace(&self, other: &Self) {
        let new = other.parts();
        let mut parts = self.0.parts.write();
        let old = std::mem::replace(&mut *parts, new);
        drop(parts);
        old.endpoint.attempts.give_up();
    }

    #[inline]
    fn parts(&self) -> Arc<LinkParts> {
        Arc::clone(&self.0.parts.read())
    }

    pub(crate) fn channel(&self) -> Channel {
        self.0.parts.read().channel.clone()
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
        self.0.parts.read().endpoint.direct.clone()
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
    /// up the connections, since the next may lead elsewhere. Returns the server that answered, if it is known.
    ///
    /// # Errors
    ///
    /// If it was something else, another node, or one of another cluster.
    pub(crate) fn check_answer<B>(
        &self,
        response: &mut http::Response<B>,
    ) -> Result<Option<ServerId>, Status> {
        if let Some(status) = status::of_http(response.status(), response.headers()) {
            return Err(status);
        }
        let parts = self.parts();
        let endpoint = &parts.endpoint;
        let checked = endpoint.answerer.check(response.headers());
        checked.inspect_err(|_| endpoint.attempts.give_up())?;
        let server = ServerId::take(response.headers_mut(), endpoint.attempts.proved());
        let Some(on_new_server) = self.0.on_new_server.get() else {
            return Ok(None);
        };
        // Responses of the server's other services have no instance id.
        if server.is_some_and(|new| parts.server.lock().replace(new) != server) {
            on_new_server();
        }
        Ok(server)
    }

    /// Gives up the connections, because the node does not answer on them. The next request makes a new one.
    pub(crate) fn give_up(&self) {
        self.parts().endpoint.attempts.give_up();
    }
}
