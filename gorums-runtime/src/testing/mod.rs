//! Test utilities: in-memory replicas and clusters, simulated links, replies for quorum functions,
//! and results for mocks.
//!
//! To test code without replicas, make it generic over the service's calls. With the option
//! `calls_trait`, the generator emits a trait for them, such as `StorageCalls` for the service
//! `Storage`. A mock implements the calls that the test needs; the others panic. This module
//! creates the errors and correctables that a mock returns.
//!
//! ```
//! # mod storage { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/storage.rs")); }
//! use gorums_runtime::errors::MulticastError;
//! use storage::Entry;
//! use storage::storage_gorums::StorageCalls;
//!
//! /// The function under test; an application passes it a `StorageConfiguration`.
//! async fn greet(store: &impl StorageCalls) -> Result<(), MulticastError> {
//!     store.spread(Entry { value: "hello".to_string(), ..Entry::default() }).await
//! }
//!
//! struct Mock;
//!
//! impl StorageCalls for Mock {
//!     async fn spread(&self, entry: Entry) -> Result<(), MulticastError> {
//!         assert_eq!(entry.value, "hello");
//!         Ok(())
//!     }
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
//! greet(&Mock).await.unwrap();
//! # });
//! ```
//!
//! Code under test sets options with the trait's `with_options`. A mock can store the options and
//! inspect them with getters such as [`timeout_if_set`](crate::CallOptions::timeout_if_set):
//!
//! ```
//! # mod storage { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/guide/example/generated/storage.rs")); }
//! # use gorums_runtime::errors::MulticastError;
//! # use storage::Entry;
//! # use storage::storage_gorums::StorageCalls;
//! use std::time::Duration;
//!
//! use gorums_runtime::CallOptions;
//!
//! async fn greet_soon(store: &impl StorageCalls) -> Result<(), MulticastError> {
//!     let soon = store.with_options(CallOptions::inherit().with_timeout(Duration::from_millis(50)));
//!     soon.spread(Entry { value: "hello".to_string(), ..Entry::default() }).await
//! }
//!
//! #[derive(Default)]
//! struct Mock {
//!     options: CallOptions,
//! }
//!
//! impl StorageCalls for Mock {
//!     fn with_options(&self, options: CallOptions) -> Self {
//!         Self { options }
//!     }
//!
//!     async fn spread(&self, _: Entry) -> Result<(), MulticastError> {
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

use crate::client::decide::Replies;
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
