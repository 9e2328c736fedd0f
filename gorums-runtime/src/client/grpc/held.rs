//! Bounds the bytes of the requests that a client holds for one node.
//!
//! Plain gRPC has no send queue. A request stays in its task or in h2 until it is written, and as a
//! copy for a transparent retry until the node responds or has had it for some seconds. It
//! therefore counts until its last reference is dropped.

use std::sync::Arc;

use tokio::sync::Mutex;

use super::request::EncodedRequest;
use crate::util::ByteBudget;

/// The account of the requests that one lane holds.
#[derive(Debug)]
pub(crate) struct HeldRequests {
    bytes: Arc<ByteBudget>,
    /// Held by the first of the requests that wait for capacity.
    first_in_line: Mutex<()>,
}

impl HeldRequests {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            // An empty account must not be full.
            bytes: Arc::new(ByteBudget::new(max_bytes.max(1))),
            first_in_line: Mutex::default(),
        }
    }

    #[cfg(feature = "metrics")]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.bytes()
    }

    /// Returns whether another request fits. Its size does not matter, because a few long-lived
    /// calls would otherwise keep a large one out for ever.
    pub(crate) fn has_capacity(&self) -> bool {
        !self.bytes.is_full()
    }

    /// Counts `request`, even beyond the limit.
    pub(crate) fn hold(&self, request: EncodedRequest) -> EncodedRequest {
        request.charged_to(&self.bytes)
    }

    /// Waits for capacity after the earlier waiters, and counts `request`.
    pub(crate) async fn hold_in_turn(&self, request: EncodedRequest) -> EncodedRequest {
        let _first = self.first_in_line.lock().await;
        self.bytes.wait_for_capacity().await;
        self.hold(request)
    }
}
