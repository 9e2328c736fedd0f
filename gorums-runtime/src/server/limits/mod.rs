//! Limits on the resources that one client can use.

mod chunked_body;
mod orphans;
mod per_address;
mod reject_delay;

pub(crate) use chunked_body::{ChunkedBody, PolledFrame, ResponseSource, trailers};
pub(crate) use orphans::{OrphanPermit, Orphans};
pub(crate) use per_address::{AddressQuotas, QuotaGuard};
pub(crate) use reject_delay::RejectDelay;

use std::time::Duration;

use crate::util::timer_or;
use crate::wire::{MAX_METADATA_BYTES, MAX_METADATA_ENTRIES};

/// Limits on the server resources that a client's node streams can use.
///
/// # Memory
///
/// The [memory budget](crate::Server::memory_budget) bounds all clients together, and these
/// limits apply in addition. Clients without an IP address, such as those on Unix sockets, are not
/// subject to the limits per peer.
///
/// The server buffers replies until the client reads them, on both transports. There is room for
/// more while a node stream's [queue](Self::replies) is not full, and its peer is below its
/// [limit](Self::peer_reply_bytes). A stream or connection without unread replies always has room
/// for one.
///
/// * Without room, handlers wait to start and [sinks](crate::ReplySink) wait to send, in one
///   line. Over plain gRPC, a method with one reply does not wait if its recent replies had up to
///   16 KiB. Nor does a reply stream that has no unread replies, or its replies of up to 1 KiB.
/// * If a client reads nothing for the [`stall_timeout`](Self::stall_timeout), the server closes
///   its stream and drops its replies.
///
/// The server cannot hold back a handler that has started. If a method's recent replies had over
/// 16 KiB, its handlers therefore reserve that size in advance: at their start over plain gRPC, and
/// at their [release](crate::Context::release) on a node stream. For example, take the default
/// budget of 1024 MiB, one client, and a method that has been returning 1 MiB after 80 ms:
///
/// * Each handler reserves 1 MiB. With 256 of them running, the peer is at its limit of 256 MiB,
///   and the next one waits.
/// * A handler loses its reservation after 160 ms, because it may be a long poll that waits for a
///   later request. That time is twice the method's usual one, but between 0.1 and 1 s.
/// * If the method usually took over 0.1 s, its reservations would first fill a separate 256 MiB.
///   Long polls that fill both delay their client's other calls.
/// * While the reservation lasts, a reply of up to twice its size, 2 MiB, is always accepted.
/// * A reply of 3 MiB may exceed the limits. It fails with `ResourceExhausted` if the unread
///   replies and reservations already take twice the free memory: here 683 MiB, with 341 MiB free.
///
/// The last rule also applies to a reply of over 16 KiB that has no reservation, as in a method's
/// first burst or after an unusually slow handler. It counts the replies of the same stream or
/// connection, or all those of a peer that is at its limit. However little memory is free, they may
/// take a 32nd of the budget, or a 64th once the server exceeds its budget by a quarter.
///
/// # Examples
///
/// ```
/// use gorums_runtime::server::{Router, StreamLimits};
///
/// let limits = StreamLimits::new().handlers(64).streams_per_peer(4);
/// let router = Router::new().stream_limits(limits);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "limits do nothing until a router has them"]
pub struct StreamLimits {
    pub(crate) handlers: usize,
    pub(crate) backlog: usize,
    pub(crate) backlog_bytes: usize,
    pub(crate) peer_backlog_bytes: usize,
    pub(crate) replies: usize,
    pub(crate) reply_bytes: usize,
    pub(crate) peer_reply_bytes: usize,
    pub(crate) stall_timeout: Duration,
    pub(crate) streams_per_peer: usize,
    pub(crate) streams_per_address: usize,
}

impl StreamLimits {
    /// The maximum number of metadata entries in a request. A request with more fails with
    /// `ResourceExhausted`.
    pub const METADATA_ENTRIES: usize = MAX_METADATA_ENTRIES;

    /// The maximum encoded size of a request's metadata. Encoding adds a few bytes to each key and
    /// value. A request with more fails with `ResourceExhausted`.
    pub const METADATA_BYTES: usize = MAX_METADATA_BYTES;

    /// Returns the defaults: 1024 handlers; a backlog of 16,384 requests and 64 MiB; 16,384 unread
    /// replies and 64 MiB; 64 streams per client; 256 streams, and 256 MiB each of waiting requests
    /// and unread replies, per address; and a stall timeout of 30 s.
    pub fn new() -> Self {
        Self {
            handlers: 1024,
            backlog: 16_384,
            backlog_bytes: 64 * 1024 * 1024,
            peer_backlog_bytes: 256 * 1024 * 1024,
            replies: 16_384,
            reply_bytes: 64 * 1024 * 1024,
            peer_reply_bytes: 256 * 1024 * 1024,
            stall_timeout: Duration::from_secs(30),
            streams_per_peer: 64,
            streams_per_address: 256,
        }
    }

    /// Limits the concurrent handlers of one stream, including those that called
    /// [`release`](crate::Context::release). At the limit, the next request waits until a handler
    /// finishes. The minimum is 1.
    ///
    /// While a nested call (one made by a handler at the client) is waiting, the limit is 16 times
    /// higher. If the stream stalls at that limit too, it rises by the number of handlers that have
    /// made calls themselves. Otherwise the handlers of two peers could deadlock waiting for each
    /// other. This applies only to clients that serve calls, such as members of a system.
    ///
    /// Each lane of a client is a stream of its own. With TLS, `Server::max_handlers_per_identity`
    /// limits them together.
    pub fn handlers(mut self, handlers: usize) -> Self {
        self.handlers = handlers.max(1);
        self
    }

    /// Limits the number and total size of the requests queued on one stream. At the limit, the
    /// client may send one more [window](crate::Server::window_size), and then waits. The minimum
    /// for each is 1.
    ///
    /// If the client uses Gorums for Go or the legacy protocol, its cancellations and replies wait
    /// too, as an exception to the [guarantee](crate::guide::guarantees) of termination.
    ///
    /// `bytes` also limits the small requests that a client-streaming plain gRPC handler may leave
    /// unread. Beyond that, its request stream yields `ResourceExhausted`.
    pub fn backlog(mut self, requests: usize, bytes: usize) -> Self {
        self.backlog = requests.max(1);
        self.backlog_bytes = bytes.max(1);
        self
    }

    /// Limits the total size of the requests queued on all streams of a peer (an IP address). At
    /// the limit, each of the peer's streams that has a queued request counts as having a full
    /// [backlog](Self::backlog). The minimum is 1.
    pub fn peer_backlog_bytes(mut self, bytes: usize) -> Self {
        self.peer_backlog_bytes = bytes.max(1);
        self
    }

    /// Limits the number and total size of the replies queued on one stream. At the limit, no new
    /// handler starts, and server-streaming handlers wait. Running handlers can still send a reply
    /// of any size. The minimum for each is 1.
    ///
    /// The server keeps reading requests into the [backlog](Self::backlog) meanwhile, so that it
    /// sees cancellations. It drops the queued replies of cancelled and expired calls.
    pub fn replies(mut self, replies: usize, bytes: usize) -> Self {
        self.replies = replies.max(1);
        self.reply_bytes = bytes.max(1);
        self
    }

    /// Sets the total size of the unread replies of a peer (an IP address) at which its handlers
    /// and sinks [wait](Self#memory). A small memory budget lowers it. Only that budget bounds the
    /// unexpectedly large replies of running handlers. The minimum is 1.
    ///
    /// Plain gRPC reply streams without unread replies wait only at three times this size. Slow
    /// handlers may reserve it twice, so raise it and the budget for hundreds of long polls whose
    /// replies are sometimes large.
    pub fn peer_reply_bytes(mut self, bytes: usize) -> Self {
        self.peer_reply_bytes = bytes.max(1);
        self
    }

    /// Sets how long a client may go without reading any of its pending replies. The server then
    /// drops the replies, and ends the node stream or plain gRPC call with `ResourceExhausted`. It
    /// checks four times per `timeout`, so this may take a quarter longer. Zero selects the
    /// default.
    ///
    /// If this cuts off a plain gRPC reply, other clients than this crate's may report `Internal`
    /// instead.
    ///
    /// Over HTTP/2, progress is measured by the client's flow-control window. A
    /// [`Server`](crate::Server) also closes a connection whose socket accepts no data for
    /// `timeout`.
    pub fn stall_timeout(mut self, timeout: Duration) -> Self {
        self.stall_timeout = timer_or(timeout, Self::new().stall_timeout);
        self
    }

    /// Limits the open streams of one client; further streams are rejected, with a warning. A
    /// manager of this crate identifies itself with a header. Other clients, such as Go's, are
    /// identified by their connection. A stream counts until the client has read it to the end or
    /// cancelled it. The minimum is 1.
    ///
    /// A lasting call keeps its stream open after the client has moved to a new one. Streams on
    /// connections beyond the [`max_connection_age`](crate::Server::max_connection_age) therefore
    /// count apart, up to 16 times this limit and 16 times the limit per address. If a proxy or a
    /// tonic server of your own ages the connections instead, leave room for those streams.
    pub fn streams_per_peer(mut self, streams: usize) -> Self {
        self.streams_per_peer = streams.max(1);
        self
    }

    /// Limits the open streams from one IP address; further streams are rejected, with a warning.
    /// This bounds a client that uses many identities. Clients behind one proxy share the limit.
    /// The members of a system get in up to twice the limit. The minimum is 1.
    pub fn streams_per_address(mut self, streams: usize) -> Self {
        self.streams_per_address = streams.max(1);
        self
    }
}

impl Default for StreamLimits {
    fn default() -> Self {
        Self::new()
    }
}
