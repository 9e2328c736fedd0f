//! The options and limits that apply to all calls of a manager.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use tonic::codec::CompressionEncoding;

use super::interceptor::ClientInterceptors;
use crate::client::admission::Admission;
use crate::observe::metrics::ClientMeter;
use crate::rpc::{FOUNDERS, MessageSize, Side, SpareTimers};
use crate::util::{TokenBucket, debug_fields, metadata_keys};
use crate::wire::{Capacity, Support};

/// The message options shared by all nodes of a manager.
#[derive(Clone)]
pub(crate) struct ManagerOptions {
    /// The metadata of every call.
    pub(crate) metadata: HeaderMap,
    /// The founders of a durable member, which are known only once it serves.
    pub(crate) founders: OnceLock<HeaderValue>,
    pub(crate) default_timeout: Option<Duration>,
    /// The maximum header list size of a request, as defined by HTTP/2.
    pub(crate) max_header_size: usize,
    pub(crate) max_message_size: MessageSize,
    /// The limit on streamed replies that a call buffers per node.
    pub(crate) reply_limit: Capacity,
    /// The keepalive interval requested on node streams.
    pub(crate) stream_keep_alive: Option<Duration>,
    /// The interval that replaces it on direct streams, if the user has enabled pings.
    pub(crate) direct_keep_alive: Option<Duration>,
    /// Whether node streams use the protocol of Gorums v0.7 to v0.11.
    pub(crate) is_legacy: bool,
    /// The part of the protocol that node streams announce.
    pub(crate) support: Support,
    pub(crate) send_compressed: Option<CompressionEncoding>,
    pub(crate) accept_compressed: Vec<CompressionEncoding>,
    pub(crate) interceptors: ClientInterceptors,
    pub(crate) meter: ClientMeter,
    /// `None` unless admission control is enabled.
    pub(crate) admission: Option<Admission>,
    /// The template of each node's retry budget. `None` if retries are unlimited.
    pub(crate) retry_budget: Option<TokenBucket>,
    pub(crate) spare_timers: Arc<SpareTimers>,
}

impl ManagerOptions {
    /// The default limit of most gRPC servers, including this crate's.
    pub(crate) const MAX_HEADER_SIZE: usize = 16 * 1024;
    pub(crate) const STREAM_KEEP_ALIVE: Duration = Duration::from_secs(5);

    /// Creates options without metadata or compression.
    pub(crate) fn new(max_message_size: usize) -> Self {
        Self {
            metadata: HeaderMap::new(),
            founders: OnceLock::new(),
            default_timeout: None,
            max_header_size: Self::MAX_HEADER_SIZE,
            max_message_size: MessageSize::new(max_message_size, Side::Client),
            reply_limit: DEFAULT_REPLY_LIMIT,
            stream_keep_alive: Some(Self::STREAM_KEEP_ALIVE),
            direct_keep_alive: None,
            is_legacy: false,
            support: Support::Receipts,
            send_compressed: None,
            accept_compressed: Vec::new(),
            interceptors: ClientInterceptors::default(),
            meter: ClientMeter::default(),
            admission: None,
            retry_budget: None,
            spare_timers: Arc::default(),
        }
    }

    /// Adds the member's founders, if it has any, to the `headers` of a request.
    pub(crate) fn add_founders(&self, headers: &mut HeaderMap) {
        if let Some(founders) = self.founders.get() {
            headers.insert(FOUNDERS, founders.clone());
        }
    }
}

debug_fields!(ManagerOptions, |options| {
    metadata_keys: metadata_keys(&options.metadata),
    default_timeout: options.default_timeout,
    max_header_size: options.max_header_size,
    max_message_size: options.max_message_size,
    reply_limit: options.reply_limit,
    stream_keep_alive: options.stream_keep_alive,
    is_legacy: options.is_legacy,
    send_compressed: options.send_compressed,
    accept_compressed: options.accept_compressed,
    interceptors: options.interceptors,
});

/// The default limit on the streamed replies that a call buffers per node.
pub(crate) const DEFAULT_REPLY_LIMIT: Capacity = Capacity {
    messages: 16_384,
    bytes: 64 * 1024 * 1024,
};

/// The count and size of the replies that a call buffers for one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BufferedReplies {
    replies: usize,
    bytes: usize,
}

impl BufferedReplies {
    /// Returns whether a reply of `bytes` fits within `limit`. An empty buffer accepts any size.
    pub(crate) fn has_capacity(&self, limit: Capacity, bytes: usize) -> bool {
        let fits = self.replies < limit.messages && self.bytes.saturating_add(bytes) <= limit.bytes;
        fits || self.replies == 0
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.replies += 1;
        self.bytes += bytes;
    }

    pub(crate) fn remove(&mut self, bytes: usize) {
        self.replies = self.replies.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_limit_bounds_count_and_bytes_but_admits_one_reply() {
        let limit = Capacity {
            messages: 3,
            bytes: 100,
        };
        let mut held = BufferedReplies::default();
        assert!(held.has_capacity(limit, 1000));

        held.add(60);
        assert!(held.has_capacity(limit, 40));
        assert!(!held.has_capacity(limit, 41));

        held.add(20);
        held.add(20);
        assert!(!held.has_capacity(limit, 0));

        held.remove(60);
        assert!(held.has_capacity(limit, 60));
    }
}
