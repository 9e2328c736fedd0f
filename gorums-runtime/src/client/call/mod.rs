//! The kinds of call: quorum, aggregate, correctable, single-node and one-way.

mod aggregate;
mod correctable;
mod decide;
mod error;
mod not_a_future;
mod one_way;
mod one_way_send;
mod outage;
mod poll_budget;
mod quorum;
mod quorum_future;
mod replies;
mod responses;
mod rest;
mod single_node;
mod stub;
mod task;

pub use aggregate::{
    AggregateCall, Aggregated, Aggregation, AllReplies, AsyncCall, Decision, FirstReply, QuorumOf,
    Threshold,
};
pub(crate) use correctable::Progress;
pub use correctable::{Correct, Correctable, CorrectableCall, Correction};
pub use decide::{Decide, Decided, Outstanding, Tally};
pub use error::{MulticastError, QuorumCallError, QuorumCallErrorKind};
pub use not_a_future::Started;
pub use one_way::{Multicast, MulticastCall, Unicast};
pub use quorum::{QuorumCall, QuorumCallHandle, WithNodeIds};
pub use quorum_future::{QuorumCallFuture, WithNodeIdsFuture};
pub use replies::Replies;
pub use responses::{Responses, SuccessfulResponses};
pub use rest::Rest;
pub use single_node::{NodeCall, NodeCallFuture, NodeCallHandle};
pub use stub::{Caller, NodeCaller};
