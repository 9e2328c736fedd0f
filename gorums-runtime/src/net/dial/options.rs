//! Connection options.

use std::sync::Arc;
use std::time::Duration;

use tonic::transport::Endpoint;

use super::backoff::Backoff;
use super::connector::Connector;
use super::resolver::Resolver;
#[cfg(feature = "_tls-any")]
use crate::net::tls::Dialled;
use crate::rpc::{Answerer, Introduction, NodeId, NodeSpec};
use crate::util::debug_fields;

/// The options that all connections of a manager share.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionOptions {
    pub(crate) connect_timeout: Duration,
    pub(crate) connector: Connector,
    pub(crate) resolver: Resolver,
    pub(crate) backoff: Backoff,
    pub(crate) keep_alive: Option<KeepAlive>,
    pub(crate) user_agent: Option<String>,
    /// `None` if the connections are not encrypted.
    #[cfg(feature = "_tls-any")]
    pub(crate) tls: Option<Dialled>,
    pub(crate) adjustment: Option<Adjustment>,
    /// The identity of this process, if it is a system member.
    pub(crate) introduction: Option<Introduction>,
    /// Whether to reject a node that responds with an unexpected id.
    pub(crate) check_node_ids: bool,
}

impl ConnectionOptions {
    /// Returns the defaults: TCP without TLS or pings.
    pub(crate) fn new(connect_timeout: Duration) -> Self {
        Self {
            connect_timeout,
            connector: Connector::tcp(),
            resolver: Resolver::system(),
            backoff: Backoff::default(),
            keep_alive: None,
            user_agent: None,
            #[cfg(feature = "_tls-any")]
            tls: None,
            adjustment: None,
            introduction: None,
            check_node_ids: false,
        }
    }

    /// Returns the options for a process's in-memory connection to itself, which needs neither TLS nor pings.
    pub(crate) fn in_process(&self, connector: Connector) -> Self {
        Self {
            connector,
            resolver: Resolver::unneeded(),
            introduction: self.introduction.clone(),
            check_node_ids: self.check_node_ids,
            ..Self::new(self.connect_timeout)
        }
    }

    /// Returns the identity expected in the responses of node `id`.
    pub(crate) fn answerer(&self, id: NodeId) -> Answerer {
        Answerer {
            node_id: self.check_node_ids.then_some(id),
            introduction: self.introduction.clone(),
        }
    }

    /// Returns the URI scheme for requests.
    pub(crate) fn scheme(&self) -> &'static str {
        #[cfg(feature = "_tls-any")]
        if self.tls.is_some() {
            return "https";
        }
        "http"
    }
}

/// The settings for HTTP/2 keepalive pings, which are also sent on idle connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    /// The idle time before a ping is sent.
    pub(crate) interval: Duration,
    /// The time to wait for the ping's acknowledgement.
    pub(crate) timeout: Duration,
}

type Adjust = dyn Fn(&NodeSpec, Endpoint) -> Endpoint + Send + Sync;

/// A user function that customises a node's tonic endpoint.
#[derive(Clone)]
pub(crate) struct Adjustment(pub(crate) Arc<Adjust>);

debug_fields!(Adjustment, |_| {});
