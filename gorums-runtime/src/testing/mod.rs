//! Test utilities: in-memory replicas and clusters, simulated links, replies for quorum functions, and results for
//! mocks.
//!
//! To test code without replicas, make it generic over the service's calls. With the option `calls_trait`, the
//! generator emits a trait for them, such as `OneWayCalls` for the service `OneWay`. A mock implements the calls that
//! the test needs; the others panic. This module creates the errors and correctables that a mock returns.
//!
//! ```
//! # mod one_way { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/one_way.rs")); }
//! use gorums_runtime::errors::MulticastError;
//! use one_way::Entry;
//! use one_way::one_way_gorums::OneWayCalls;
//!
//! /// The function under test; an application passes it a `OneWayConfiguration`.
//! async fn greet(log: &impl OneWayCalls) -> Result<(), MulticastError> {
//!     log.append(Entry { text: "hello".to_string() }).await
//! }
//!
//! struct Mock;
//!
//! impl OneWayCalls for Mock {
//!     async fn append(&self, entry: Entry) -> Result<(), MulticastError> {
//!         assert_eq!(entry.text, "hello");
//!         Ok(())
//!     }
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
//! greet(&Mock).await.unwrap();
//! # });
//! ```
//!
//! Code under test sets options with the trait's `with_options`. A mock can store the options and inspect them with
//! getters such as [`timeout_if_set`](crate::CallOptions::timeout_if_set):
//!
//! ```
//! # mod one_way { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/one_way.rs")); }
//! # use gorums_runtime::errors::MulticastError;
//! # use one_way::Entry;
//! # use one_way::one_way_gorums::OneWayCalls;
//! use std::time::Duration;
//!
//! use gorums_runtime::CallOptions;
//!
//! async fn greet_soon(log: &impl OneWayCalls) -> Result<(), MulticastError> {
//!     let soon = log.with_options(CallOptions::inherit().with_timeout(Duration::from_millis(50)));
//!     soon.append(Entry { text: "hello".to_string() }).await
//! }
//!
//! #[derive(Default)]
//! struct Mock {
//!     options: CallOptions,
//! }
//!
//! impl OneWayCalls for Mock {
//!     fn with_options(&self, options: CallOptions) -> Self {
//!         Self { options }
//!     }
//!
//!     async fn append(&self, _: Entry) -> Result<(), MulticastError> {
//!         assert_eq!(self.options.timeout_if_set(), Some(Duration::from_millis(50)));
//!         Ok(())
//!     }
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
//! greet_soon(&Mock::default()).await.unwrap();
//! # });
//! ```

mod link;
mod mocks;
mod network;
mod replicas;
mod servers;
mod systems;

pub use link::{Link, Socket};
pub use mocks::{
    Levels, correctable, multicast_error, node_error, quorum_call_error, undecided_call,
};
pub use replicas::{Replicas, replicas};
pub use servers::Servers;
pub use systems::{Systems, systems, systems_on, systems_with};

use crate::client::call::Replies;
use crate::rpc::NodeId;

/// Wraps `messages` as replies from the nodes 1, 2, 3 and so on, for testing a quorum function.
///
/// ```
/// use gorums_runtime::quorum::Quorums;
/// use gorums_runtime::testing::replies;
/// use gorums_runtime::{NodeId, Replies};
///
/// /// Returns the greatest reply of a quorum.
/// fn read_qf(quorums: &Quorums<NodeId>, replies: &mut Replies<u64>) -> Option<u64> {
///     if !replies.form(quorums) {
///         return None;
///     }
///     replies.take_max_by_key(|reply| *reply)
/// }
///
/// let majority = Quorums::majority([1, 2, 3].map(NodeId::new));
/// assert_eq!(read_qf(&majority, &mut replies([3])), None);
/// assert_eq!(read_qf(&majority, &mut replies([3, 5])), Some(5));
/// ```
pub fn replies<T>(messages: impl IntoIterator<Item = T>) -> Replies<T> {
    (1..).map(NodeId::new).zip(messages).collect()
}
