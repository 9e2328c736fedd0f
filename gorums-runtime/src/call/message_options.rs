//! How messages are sent and received.

use std::time::Duration;

use http::HeaderMap;
use tonic::codec::CompressionEncoding;

use super::client_interceptor::ClientInterceptors;
use super::message_size::{MessageSize, Side};
use super::reply_limit::ReplyLimit;
use crate::metrics::ClientMeter;
use crate::support::{debug_fields, metadata_keys};

/// What the messages to and from the nodes of one manager have in common.
#[derive(Clone)]
pub(crate) struct MessageOptions {
    /// The metadata of every call.
    pub(crate) metadata: HeaderMap,
    /// The most bytes of a request's headers, as HTTP/2 counts them.
    pub(crate) max_header_size: usize,
    pub(crate) max_message_size: MessageSize,
    /// The limit on the replies of one node that a call holds.
    pub(crate) reply_limit: ReplyLimit,
    /// The interval at which nodes are asked to send something on their streams, if any.
    pub(crate) stream_keep_alive: Option<Duration>,
    pub(crate) send_compressed: Option<CompressionEncoding>,
    pub(crate) accept_compressed: Vec<CompressionEncoding>,
    /// What is around every call.
    pub(crate) interceptors: ClientInterceptors,
    /// What measures every call.
    pub(crate) meter: ClientMeter,
}

impl MessageOptions {
    /// What most servers accept by default, those of this crate among them.
    pub(crate) const MAX_HEADER_SIZE: usize = 16 * 1024;
    pub(crate) const STREAM_KEEP_ALIVE: Duration = Duration::from_secs(5);

    /// No metadata, and nothing compressed.
    pub(crate) fn new(max_message_size: usize) -> Self {
        Self {
            metadata: HeaderMap::new(),
            max_header_size: Self::MAX_HEADER_SIZE,
            max_message_size: MessageSize::new(max_message_size, Side::Client),
            reply_limit: ReplyLimit::default(),
            stream_keep_alive: Some(Self::STREAM_KEEP_ALIVE),
            send_compressed: None,
            accept_compressed: Vec::new(),
            interceptors: ClientInterceptors::default(),
            meter: ClientMeter::default(),
        }
    }
}

debug_fields!(MessageOptions, |it| {
    metadata_keys: metadata_keys(&it.metadata),
    max_header_size: it.max_header_size,
    max_message_size: it.max_message_size,
    reply_limit: it.reply_limit,
    stream_keep_alive: it.stream_keep_alive,
    send_compressed: it.send_compressed,
    accept_compressed: it.accept_compressed,
    interceptors: it.interceptors,
});
