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
//! greet_soon(&Mock { options: CallOptions::replace() }).await.unwrap();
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

use crate::client::decide::{Progress, Replies};
use crate::rpc::NodeId;

/// Wraps `messages` as the replies of the nodes 1, 2 and so on, in a configuration of `nodes` nodes.
/// Use it to test a quorum function.
///
/// ```
/// use gorums_runtime::Replies;
/// use gorums_runtime::testing::replies;
///
/// /// Returns the greatest reply of a majority.
/// fn read_qf(replies: &mut Replies<u64>) -> Option<u64> {
///     if !replies.is_majority() {
///         return None;
///     }
///     replies.take_max_by_key(|reply| *reply)
/// }
///
/// assert_eq!(read_qf(&mut replies(3, [3])), None);
/// assert_eq!(read_qf(&mut replies(3, [3, 5])), Some(5));
/// ```
///
/// # Panics
///
/// Panics if there are more messages than nodes.
#[track_caller]
pub fn replies<T>(nodes: usize, messages: impl IntoIterator<Item = T>) -> Replies<T> {
    let mut replies = Replies::of(nodes);
    replies.extend((1..).map(NodeId::new).zip(messages));

    let count = replies.len();
    assert!(count <= nodes, "got {count} messages for {nodes} nodes");
    replies
}

/// Creates the progress of a call that has just started. Use it to test a quorum function.
///
/// ```
/// use gorums_runtime::tonic::Status;
/// use gorums_runtime::{NodeId, testing};
///
/// let down = testing::node_error(NodeId::new(2), Status::unavailable("down"));
/// let progress = testing::progress().with_errors([down]);
///
/// let votes = testing::replies(3, ["no"]);
/// assert!(!progress.can_form(&votes, &votes.majority(), |vote| *vote == "yes"));
/// ```
pub fn progress() -> Progress {
    Progress::of_test()
}
