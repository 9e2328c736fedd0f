//! Traits shared by all requests and replies.

use gorums_runtime::{AggregateCall, Method};

use crate::proto::register_gorums::RegisterConfiguration;
use crate::proto::{At, Blueprint, Known};
use crate::register::Register;

/// A request to the replicas of a configuration.
pub trait Request: Sized + Clone + Send + Sync + 'static {
    /// The RPC method for this request.
    type Method: Method<Request = Self, Reply = Self::Reply>;
    /// The reply type.
    type Reply: Reply;

    /// Returns the target algorithm and configuration.
    fn at(&self) -> Option<&At>;

    /// Returns the blueprints in the request.
    fn blueprints(&self) -> Vec<Option<&Blueprint>>;

    /// Applies the request at a replica that has not abandoned `configuration`.
    fn apply(self, configuration: &Blueprint, register: &mut Register) -> Self::Reply;

    /// Calls the replicas.
    fn call(self, replicas: &RegisterConfiguration) -> AggregateCall<Self::Method>;

    /// Returns whether this reply alone decides the call, and no quorum is needed: the
    /// configuration was abandoned, for instance.
    fn is_settled_by(&self, reply: &Self::Reply) -> bool {
        reply.known().is_some_and(|known| known.cur.is_some())
    }

    /// Validates the request and handles it at a replica.
    ///
    /// # Errors
    ///
    /// [`InvalidRequest`].
    fn handle(self, register: &mut Register) -> Result<Self::Reply, InvalidRequest> {
        let mut blueprints = self.blueprints().into_iter().flatten();
        if !blueprints.all(Blueprint::is_normal) {
            return Err(InvalidRequest::NotNormal);
        }

        let Some(configuration) = self.at().and_then(|at| at.this.clone()) else {
            return Err(InvalidRequest::NoConfiguration);
        };
        if !configuration.is_normal() || configuration.members().next().is_none() {
            return Err(InvalidRequest::NoConfiguration);
        }

        if let Some(installed) = register.newer_than(&configuration) {
            let redirect = Known {
                cur: Some(installed),
                ..Known::default()
            };
            return Ok(redirect.into());
        }

        Ok(self.apply(&configuration, register))
    }
}

/// A replica's answer.
pub trait Reply: From<Known> + Clone + Send + Sync + 'static {
    /// Returns the replica's state for the configuration.
    fn known(&self) -> Option<&Known>;
}

/// The reason a replica rejects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRequest {
    /// The configuration is missing or malformed.
    #[error("the request needs a configuration in normal form with at least one replica")]
    NoConfiguration,
    /// A blueprint is malformed.
    #[error("a blueprint in the request is not in normal form; sort its ids and remove duplicates")]
    NotNormal,
}
