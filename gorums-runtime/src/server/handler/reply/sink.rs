//! The sink that a streaming handler sees, on either transport.

use std::sync::{Arc, OnceLock};

use prost::Message;
use tonic::{Code, Status};

use super::detached_sink::DetachedSink;
use super::end::{Cause, ReplyStreamEnd};
use super::response_sink::{ResponseSink, SLOTS};
use super::stream_sink::StreamSink;
use crate::rpc::AnyMessage;
use crate::server::handler::buffer_limit::BufferLimit;
use crate::server::peer::WeakStream;
use crate::util::debug_fields;

/// The sender for the replies of a method that `returns (stream ...)`.
///
/// # The end of the stream
///
/// A handler borrows its sink, and its result ends the stream. To store the sink or move it to a
/// task, [`detach`](Self::detach) it.
///
/// An interrupted call fails even if its handler returns `Ok`, and so does the next `send`:
///
/// | Cause | The caller's error |
/// |---|---|
/// | a deadline, or the [replica's timeout](crate::server::ReplicaServer::timeout) | `DeadlineExceeded` |
/// | the [stall timeout](crate::server::StreamLimits::stall_timeout) | `ResourceExhausted`; on a node stream, `Unavailable`; within a reply on tonic's own channel, `Internal` |
/// | a lost connection, or the end of a shutdown | `Unavailable`; on tonic's own channel, `Unknown` |
/// | a panic | `Internal` |
///
/// A tonic client applies its timeout only until the response begins, and reports it as `Cancelled`
/// on tonic's own channel. Its reply stream outlives the deadline, unless `is_cancelled` or
/// `cancelled` reports the expiry before the stream ends. So a handler that stops for another
/// reason, such as `remaining` or a failed nested call, must return an error. If the deadline cuts
/// the requests of a bidirectional call short, `send` still works, but the call ends with
/// `DeadlineExceeded`.
///
/// A gRPC client's retry policy cannot retry a reply stream, because the server sends the response
/// headers at once.
///
/// # Backpressure
///
/// A sink buffers about 1 MiB, and less near the client's
/// [limits](crate::server::StreamLimits#memory). It buffers more while less than a quarter of the
/// server's memory and of its peer's limit is in use:
///
/// * The sinks of a node stream together buffer a quarter of the stream's
///   [limit](crate::server::StreamLimits::replies), which is 16 MiB by default. A lone sink
///   uses that room only if its client takes over 5 ms per MiB.
/// * A plain gRPC call buffers 1 MiB, plus [`CAPACITY`](Self::CAPACITY) replies of any size, up to
///   a 32nd of the peer's limit.
///
/// This suits a watch, whose writer must not wait. A handler that sends as fast as its sink accepts
/// should [lower the buffer](Self::set_buffer_limit).
///
/// # Order
///
/// The replies of one call arrive in order, followed by its end or error. A node stream also keeps
/// the order between calls until about 1 MiB of streamed replies is unsent. Beyond that, reply
/// streams send in round robin, and single replies overtake them. Streams that are buffered to
/// their end pool their bandwidth, and so end one after the other instead of all last.
///
/// Sharing a [lane](crate::guide::wide_area#lanes) therefore has limits:
///
/// * **A write's reply can overtake its events on a watch**, once the unsent events of all watches
///   on that client's lane total 1 MiB. If the client needs the events first, put a revision in the
///   events and in the write's reply, and wait until the watch has reached it.
/// * **A watch with large events, such as 2 MiB, gets no more bandwidth than each download on its
///   lane.** Give the downloads a lane of their own. A [feed](Self::set_buffer_limit) gets even
///   less.
/// * **If a link is too slow for the timeouts of its reply streams, many of them can fail
///   together.** That happens over plain gRPC, and on a node stream if a burst exceeds its
///   [buffers](Self#backpressure). Start fewer calls at once, or raise their timeout.
pub struct ReplySink<T> {
    shared: Arc<SharedSink>,
    erase: fn(T) -> AnyMessage,
}

/// The state of a handler's sink and its detached sinks. The stream is complete when the last of
/// them drops this.
struct SharedSink {
    sink: AnySink,
    limit: OnceLock<BufferLimit>,
}

/// A [`ReplySink`] of any type.
pub(crate) enum AnySink {
    Response(ResponseSink),
    Stream(StreamSink),
}

impl<T: Message + 'static> From<AnySink> for ReplySink<T> {
    fn from(sink: AnySink) -> Self {
        let limit = OnceLock::new();
        Self {
            shared: Arc::new(SharedSink { sink, limit }),
            erase: AnyMessage::new,
        }
    }
}

impl<T> ReplySink<T> {
    /// The number of small replies that a plain gRPC call buffers even if memory is short: 16.
    pub const CAPACITY: usize = SLOTS;

    /// Lowers the buffer, so that [`send`](Self::send) waits unless the unsent replies fit in
    /// `bytes`. A larger reply waits until the buffer is empty.
    ///
    /// Use this for a feed of the latest state, whose replies would grow old in a deep buffer. For
    /// a long download, a limit of 256 KiB keeps frozen clients from holding memory that other
    /// clients need. Do not set a limit if `send` must not wait, as when the handler of a write
    /// feeds a watch.
    ///
    /// The limit covers the encoded size of the replies that are sent from now on, also by detached
    /// sinks. It is at least 2 KiB, and never raises the [default](Self#backpressure). HTTP/2 holds
    /// about 100 KiB more, and the network and the client have buffers of their own.
    ///
    /// Busy sinks share a node stream in proportion to their limits, up to about 1 MiB. Beside a
    /// download without a limit, a feed sends about `bytes` for each MiB, unless it has its own
    /// lane. Streams that exceed their limits also [end together](Self#order) if they start
    /// together.
    pub fn set_buffer_limit(&self, bytes: usize) {
        let limit = self.shared.limit.get_or_init(|| BufferLimit::new(bytes));
        limit.set(bytes);
    }

    /// Returns an owned sink for the same stream, which may outlive the handler. The stream then
    /// succeeds only if that sink [finishes](DetachedSink::finish) too.
    #[must_use = "dropping a detached sink fails the call"]
    pub fn detach(&self) -> DetachedSink<T> {
        DetachedSink::new(Self {
            shared: Arc::clone(&self.shared),
            erase: self.erase,
        })
    }

    /// Ends the call with the error `status`, after the replies that the sink has accepted.
    ///
    /// Waiting and later sends fail, the context is cancelled, and the handler's result is ignored.
    /// Server interceptors and metrics see only that result, and not `status`.
    ///
    /// Does nothing if the call has already failed. The code `Ok` becomes `Unknown`.
    pub fn fail(&self, status: Status) {
        let status = match status.code() {
            Code::Ok => Status::unknown(status.message()),
            _ => status,
        };

        self.end().close(Cause::Failed(status));
    }

    pub(super) fn end(&self) -> &ReplyStreamEnd {
        match &self.shared.sink {
            AnySink::Response(sink) => &sink.end,
            AnySink::Stream(sink) => &sink.end,
        }
    }
}

/// The sink of a handler, which is `()` unless the method streams its replies.
pub(crate) trait HandlerSink {
    fn stream(&self) -> Option<WeakStream>;
}

impl HandlerSink for () {
    #[inline]
    fn stream(&self) -> Option<WeakStream> {
        None
    }
}

impl<T> HandlerSink for ReplySink<T> {
    fn stream(&self) -> Option<WeakStream> {
        Some(self.end().downgrade())
    }
}

impl<T: Message> ReplySink<T> {
    /// Waits for capacity, then enqueues the reply.
    ///
    /// # Errors
    ///
    /// `Cancelled` if the call was cancelled or has ended; the handler can return it with `?`.
    ///
    /// `OutOfRange` if the reply is larger than
    /// [`max_message_size`](crate::Server::max_message_size). The call ends with this error,
    /// even if the handler returns `Ok`.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped before it completes, nothing is sent.
    pub async fn send(&self, reply: T) -> Result<(), Status> {
        let limit = self.shared.limit.get();
        match &self.shared.sink {
            AnySink::Response(sink) => sink.send((self.erase)(reply), limit).await,
            AnySink::Stream(sink) => sink.send(&reply, limit).await,
        }
    }
}

debug_fields!([T] ReplySink<T>, |_| {});
