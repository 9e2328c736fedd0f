//! The policy for retrying a failed request to one node.

use tonic::Code;

use crate::net::dial::Backoff;

/// A policy that resends a failed request to the same node, within one call.
///
/// Each node is retried independently, with exponential back-off. The quorum function and the
/// interceptors see only the node's final outcome. A [thrifty](crate::Thrifty) call contacts a
/// replacement after the first failure. Retries stop when the call ends, unless it uses
/// [`with_rest`](crate::QuorumCall::with_rest), and when the next one would miss the deadline.
/// [`retry_budget`](crate::ManagerBuilder::retry_budget) limits the load that they add in an
/// outage.
///
/// Only methods with `option idempotency_level = IDEMPOTENT` or `NO_SIDE_EFFECTS` are retried.
/// One-way calls, streaming calls and calls shed by admission control are never retried.
///
/// A call with this policy keeps a copy of its request until it ends.
///
/// **Retries reorder writes.** A node may handle a retried request more than once, and after the
/// requests of calls that started later, even if all these calls succeed. Retry reads, or writes
/// that carry a version which the replica compares.
///
/// **Pause between the attempts of your own retry loop**, with `tokio::time::sleep`. A call to a
/// removed node or on a closed manager fails without yielding. A loop without a pause then keeps
/// its thread, and a `tokio::time::timeout` around the loop never fires.
///
/// ```
/// use gorums_runtime::tonic::Code;
/// use gorums_runtime::{CallOptions, Retry};
///
/// let retry = Retry::attempts(3).on([Code::Unavailable, Code::Aborted]);
/// let options = CallOptions::inherit().with_retry(retry);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a policy has no effect until it is passed to `with_retry`"]
pub struct Retry {
    pub(crate) max_attempts: u32,
    pub(crate) backoff: Backoff,
    pub(crate) codes: RetryCodes,
}

/// A bit set of the status codes that cause a retry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RetryCodes(u32);

impl RetryCodes {
    pub(crate) fn contains(self, code: Code) -> bool {
        self.0 & bit(code) != 0
    }
}

impl Retry {
    /// Sends a request up to `max_attempts` times in total while it fails with `Unavailable`, with
    /// the default [`Backoff`]. A value of 0 or 1 disables retries.
    pub fn attempts(max_attempts: u32) -> Self {
        Self {
            max_attempts,
            backoff: Backoff::default(),
            codes: RetryCodes(bit(Code::Unavailable)),
        }
    }

    /// Sets the delay between attempts.
    pub fn with_backoff(self, backoff: Backoff) -> Self {
        Self { backoff, ..self }
    }

    /// Replaces the status codes that cause a retry.
    pub fn on(self, codes: impl IntoIterator<Item = Code>) -> Self {
        let codes = RetryCodes(codes.into_iter().fold(0, |set, code| set | bit(code)));
        Self { codes, ..self }
    }
}

fn bit(code: Code) -> u32 {
    1 << code as u32
}
