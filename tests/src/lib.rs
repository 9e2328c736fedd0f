//! Fixtures for the end-to-end tests: generated code, replicas and an in-memory network.

use std::thread;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use gorums_runtime::Transport;
use gorums_runtime::errors::{NodeError, NodeErrors};
use tokio::task::unconstrained;

pub mod authority;
mod cases;
pub mod closure_replica;
pub mod courier;
pub mod depot;
pub mod disk_replica;
pub mod faulty;
pub mod feed;
pub mod generated;
pub mod golden;
pub mod guard;
pub mod member;
pub mod mixed_caller;
pub mod network;
pub mod numbered_replica;
pub mod raw_service;
pub mod recorder;
pub mod register_2017;
pub mod replica;
pub mod service;
pub mod spec;
pub mod stream_replica;
pub mod transfer;
pub mod waiting;
pub mod wire;

pub use cases::sample;
pub use generated::numbered;
pub use golden::{register, streaming};
/// The runtime build that the tests link against, for tests that invoke the compiler.
pub use gorums_runtime;
pub use waiting::soon;

/// One millisecond.
pub const MS: Duration = Duration::from_millis(1);
/// One second.
pub const SECOND: Duration = Duration::from_secs(1);

/// Takes the errors that have been reported so far.
pub fn reported(errors: &mut NodeErrors) -> Vec<NodeError> {
    std::iter::from_fn(|| unconstrained(errors.next()).now_or_never().flatten()).collect()
}

/// Runs all other tasks until they are idle, which is when a paused clock advances.
pub async fn settle() {
    tokio::time::sleep(MS).await;
}

/// Returns whether managers offer direct streams. `.ci/http2` switches that off.
pub fn has_direct_streams() -> bool {
    std::env::var_os("GORUMS_TEST_HTTP2").is_none()
}

/// Runs a test over node streams, and then over plain gRPC.
pub async fn on_both(test: impl AsyncFn(Transport)) {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let _reporter = TransportReporter(transport);
        test(transport).await;
    }
}

/// Prints the transport when a test fails.
struct TransportReporter(Transport);

impl Drop for TransportReporter {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("the transport is {:?}", self.0);
        }
    }
}
