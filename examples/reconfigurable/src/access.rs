//! The client's transport abstraction.
//!
//! The algorithms are written against this trait, so that tests can run them over a seeded network
//! that drops, duplicates and reorders messages, without tasks or timers.

use std::time::Duration;

use gorums_runtime::errors::{ConfigurationError, QuorumCallError};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{CallOptions, Manager, NodeId};

use crate::proto::register_gorums::RegisterConfiguration;
use crate::request::Request;

/// The maximum backoff before a client retries consensus.
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// Quorum calls to any set of replicas.
pub trait Access: Send + Sync {
    /// An error from a call to replicas.
    type Error: std::error::Error + Send;

    /// Sends a request to the reachable replicas. Returns their replies as soon as those form a
    /// quorum, or one of them [settles](Request::is_settled_by) the call.
    fn call<R: Request>(
        &self,
        replicas: Vec<NodeId>,
        request: R,
        quorums: &Quorums<NodeId>,
    ) -> impl Future<Output = Result<Vec<R::Reply>, Self::Error>> + Send;

    /// Backs off for a short random time, so that competing clients can make progress.
    fn pause(&self) -> impl Future<Output = ()> + Send;
}

/// A transport over a manager, which must have a node for every replica.
#[derive(Clone, Debug)]
pub struct Network {
    manager: Manager,
    options: CallOptions,
}

/// An error from a call to replicas.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// The manager does not have the nodes of the configuration.
    #[error("cannot call the configuration: {0}; give the client the addresses of all nodes")]
    Nodes(#[from] ConfigurationError),
    /// No quorum replied in time.
    #[error(transparent)]
    Call(#[from] QuorumCallError),
}

impl Network {
    /// Creates a transport with these call options, which should include a timeout.
    pub fn new(manager: Manager, options: CallOptions) -> Self {
        Self { manager, options }
    }
}

impl Access for Network {
    type Error = NetworkError;

    async fn call<R: Request>(
        &self,
        mut replicas: Vec<NodeId>,
        request: R,
        quorums: &Quorums<NodeId>,
    ) -> Result<Vec<R::Reply>, NetworkError> {
        let is_there = |id: &NodeId| self.manager.node(*id).is_ok();
        replicas.retain(|id| quorums.nodes().contains(id) || is_there(id));
        let configuration = self.manager.configuration_of(replicas)?;
        let replicas = RegisterConfiguration::new(configuration).with_options(self.options.clone());
        let quorums = quorums.clone();
        let sent = request.clone();
        let call = request.call(&replicas).quorum(move |replies| {
            let is_settled = replies.messages().any(|reply| sent.is_settled_by(reply));
            (is_settled || replies.form(&quorums)).then(|| replies.take_all())
        });
        Ok(call.await?.into_iter().map(|(_, reply)| reply).collect())
    }

    async fn pause(&self) {
        tokio::time::sleep(LONGEST_PAUSE.mul_f64(fastrand::f64())).await;
    }
}
