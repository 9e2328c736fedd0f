//! Quorum calls over [tonic]: the runtime of the code that `protoc-gen-rust-gorums` and `gorums-build` generate.
//!
//! A quorum protocol sends one request to n replicas and acts on a *quorum* of the replies. This crate makes that one
//! typed call. A [`Manager`] holds the connections to the replicas, the [`Node`]s. A [`Configuration`] is a set of
//! nodes. Generated code adds a service's methods to it. Such a call sends its request to all nodes, passes the
//! [`Replies`] to your quorum function, and returns what that function decides.
//!
//! ```no_run
//! # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/register.rs")); }
//! # use register::AgreedState;
//! use std::time::Duration;
//!
//! use gorums_runtime::quorum::Quorums;
//! use gorums_runtime::{Manager, NodeId, Replies};
//! use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
//! use register::{ReadRequest, State, WriteResponse};
//!
//! struct Majority {
//!     quorums: Quorums<NodeId>,
//! }
//!
//! impl RegisterQuorumSpec for Majority {
//!     /// Runs after each reply to a read, until it decides.
//!     fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
//!         if !replies.form(&self.quorums) {
//!             return None;
//!         }
//!         replies.take_max_by_key(|state| state.timestamp)
//!     }
//!
//!     /// Runs after each reply to a write; also sees the request (`qf_with_req`).
//!     fn write_qf(&self, _: &State, replies: &mut Replies<WriteResponse>) -> Option<WriteResponse> {
//!         replies.form(&self.quorums).then(|| replies.take_latest())?
//!     }
//!     # fn write_per_node_qf(&self, replies: &mut Replies<WriteResponse>) -> Option<WriteResponse> { None }
//!     # fn read_agreed_qf(&self, replies: &mut Replies<State>) -> Option<AgreedState> { None }
//!     # fn read_for_write_qf(&self, _: &ReadRequest, _: &mut Replies<State>) -> Option<AgreedState> { None }
//! }
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let manager = Manager::connect(["10.0.0.1:4000", "10.0.0.2:4000", "10.0.0.3:4000"]).await?;
//! let majority = Majority { quorums: manager.configuration().majority() };
//! let register = RegisterConfiguration::new(manager.configuration()).with_spec(majority);
//!
//! let state = register.read(ReadRequest {}).await?;
//! let next = State { value: "new".to_string(), timestamp: state.timestamp + 1 };
//! register.write(next).with_timeout(Duration::from_millis(50)).await?;
//!
//! for node in register.nodes() {
//!     println!("{}: {:?}", node.id(), node.read_no_qc(ReadRequest {}).await);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Clients and servers
//!
//! A [`Transport`] carries the calls: either one ordered stream per node, or plain gRPC, which works with any gRPC
//! server in any language. In Rust, a replica implements the trait generated for its service. Its handlers receive a
//! [`Context`] that describes the call, and stream replies through a [`ReplySink`]. A [`Server`] serves the replica
//! over both transports; a [`server::Router`] adds it to your own tonic server.
//!
//! # Peers
//!
//! Replicas that call each other form a [`System`]: each process serves its peers, knows which peer is calling, and has
//! a configuration of all members, including itself.
//!
//! # Where to look
//!
//! | | |
//! |---|---|
//! | [`guide`] | how to write a replicated system: a chapter on each subject, with examples |
//! | [`System`] | replicas that know and call each other |
//! | [`Connectivity`] | which nodes are connected |
//! | [`ManagerBuilder`] | options of a manager and its connections, including TLS |
//! | [`CallOptions`] | options of calls |
//! | [`quorum`] | building, combining, parsing and checking quorum systems |
//! | [`calls`] | the types behind a call: futures, handles, aggregations |
//! | [`errors`] | error types |
//! | [`server`] | routers, limits, a semaphore for overload, bound and running servers |
//! | [`telemetry`] | the spans and events of calls |
//! | [`facts`] | statements about a replica's state, which the fault simulator checks |
//! | [`testing`] | in-memory replicas, and results for mocks to return |
//!
//! # Features
//!
//! No feature is on by default.
//!
//! * `tls-ring`, `tls-aws-lc`: TLS for managers and servers, with that crypto provider. If both are on, ring is used.
//! * `tls-native-roots`, `tls-webpki-roots`: the platform's or Mozilla's root certificates, for
//!   `CredentialsBuilder::public_authorities`.
//! * `gzip`, `zstd`: compression of requests and replies.
//! * `histogram`: the `Latencies` interceptor, which records call latencies.
//! * `metrics`: the `metrics` module, with counters, gauges and histograms for monitoring.
//! * `prometheus`: a collector that exports those metrics through the prometheus-client crate.
//! * `opentelemetry`: the `TraceContext` interceptor, which propagates traces from callers to handlers.
//! * `health`, `reflection`: gRPC's standard health and reflection services at a [`Server`].

// docs.rs shows which feature an item needs.
#![cfg_attr(docsrs, feature(doc_cfg))]

mod client;
mod hidden;
mod net;
mod observe;
mod rpc;
mod system;
mod util;
mod wire;

#[cfg(any(doc, feature = "_guide"))]
#[cfg_attr(docsrs, doc(auto_cfg = false))]
#[path = "../guide/mod.rs"]
pub mod guide;
pub mod interceptors;
pub mod server;
pub mod testing;

#[doc(inline)]
pub use observe::facts;
#[cfg(feature = "metrics")]
#[doc(inline)]
pub use observe::metrics;
#[doc(inline)]
pub use observe::telemetry;

// The guide's generated code refers to this crate by name.
#[cfg(any(doc, feature = "_guide"))]
extern crate self as gorums_runtime;

pub use gorums_quorum as quorum;
pub use prost;
pub use prost_types;
pub use tonic;

pub use client::call::{
    AggregateCall, AsyncCall, Correctable, Correction, Each, Multicast, NodeCall, QuorumCall,
    Replies, Unicast,
};
pub use client::configuration::{Configuration, ConfigurationWatch, Membership};
pub use client::manager::{Manager, ManagerBuilder};
pub use client::node::{Node, NodeChannel};
pub use client::node_state::{
    Connectivity, ConnectivityEvent, ConnectivityEvents, NodeConnectivity,
};
pub use client::options::{CallOptions, Retry};
pub use client::thrifty::Thrifty;
pub use net::dial::Backoff;
pub use net::io::Connection;
#[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
pub use net::tls::{Credentials, CredentialsBuilder, PeerCertificate, RotatingCredentials};
pub use rpc::{ConfigurationId, Method, MethodDescriptor, NodeId, NodeSpec, Transport};
pub use server::builder::Server;
pub use server::handler::{Context, ReplySink};
pub use system::{RunningSystem, System, SystemBuilder};

#[cfg(feature = "_bench")]
#[doc(hidden)]
pub use hidden::bench;
#[doc(hidden)]
pub use hidden::codegen;
#[doc(hidden)]
pub use hidden::compat::*;
#[cfg(feature = "_fuzz")]
#[doc(hidden)]
pub use hidden::fuzz;
#[cfg(feature = "_simulation")]
#[doc(hidden)]
pub use hidden::simulation;

/// Futures, handles and results of calls.
///
/// Generated methods return the types at the crate's root: [`QuorumCall`], [`AggregateCall`], [`Correctable`],
/// [`NodeCall`], [`Unicast`] and [`Multicast`]. The methods of those return the types of this module.
pub mod calls {
    pub use crate::client::call::{
        Aggregated, Aggregation, AllReplies, CorrectableCall, Decide, Decided, Decision, EachCall,
        EachQuorumCall, FirstReply, MatchingReplies, MulticastCall, NodeCallFuture, NodeCallHandle,
        Outstanding, QuorumCallFuture, QuorumCallHandle, QuorumOf, Responses, Rest,
        SuccessfulResponses, Tally, Threshold, WithNodeIds, WithNodeIdsFuture,
    };
    pub use crate::client::options::Verify;
    pub use crate::rpc::Idempotent;
}

/// The errors of calls, nodes, configurations, managers and servers.
pub mod errors {
    pub use crate::client::call::{MulticastError, QuorumCallError, QuorumCallErrorKind};
    pub use crate::client::configuration::{ConfigurationError, UnknownNode};
    pub use crate::client::manager::{ManagerError, ShutdownError};
    pub use crate::client::node_state::{Closed, LastError, NodeError, NodeErrors};
    pub use crate::client::thrifty::StrategyError;
    #[cfg(any(feature = "tls-ring", feature = "tls-aws-lc"))]
    pub use crate::net::tls::CredentialsError;
    pub use crate::net::tls::TlsError;
    pub use crate::server::error::ServerError;
    pub use crate::system::SystemError;
}

/// Includes the code that `gorums-build` generated for a proto package. Call it in a module of its own.
///
/// For `package storage;`, write `mod storage { gorums_runtime::include_proto!("storage"); }`. For files without a
/// package, the argument is `"_"`.
#[macro_export]
macro_rules! include_proto {
    ($package:literal) => {
        include!(concat!(env!("OUT_DIR"), "/", $package, ".rs"));
    };
}
