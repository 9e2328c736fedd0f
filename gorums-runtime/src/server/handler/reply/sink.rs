//! The sink that a streaming handler sees, on either transport.

use prost::Message;
use tonic::{Code, Status};

use super::end::Cause;
use super::response_sink::{ResponseSink, SLOTS};
use super::stream_sink::StreamSink;
use crate::rpc::AnyMessage;
use crate::server::handler::buffer_limit::BufferLimit;
use crate::util::debug_fields;

/// The sender for the replies of a method that `returns (stream ...)`.
///
/// # The end of the stream
///
/// The stream succeeds once the handler has returned `Ok` and the sink is dropped, so the handler
/// may store the sink or move it to a task. The stream fails if the handler returns an error, or if
/// the sink's owner calls [`fail`](Self::fail) or panics. A task that is aborted or outlives its
/// runtime looks like a normal end, unless it has a
/// [guard](crate::guide::streams#sending-from-another-task). So does a panic that drops only one
/// of several `Arc`s of the sink.
///
/// **Call [`release`](crate::Context::release) before you store a sink**, or make the method
/// `concurrent`. Otherwise, the client's next request on a node stream waits until the sink is
/// dropped or fails, even if the call is cancelled or the client reconnects.
///
/// **Stop a spawned task when its `send` fails**, or await the task in the handler. Once the call
/// is cancelled, the limits on handlers do not cover the task, and a shutdown does not wait for it.
/// On a node stream, this applies only after `release`, or to a `concurrent` method.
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
/// `cancelled` reports the expiry before the sink is dropped. So a handler that stops for another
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
/// should [lower the buffer](Self::with_buffer_limit).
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
///   lane.** Give the downloads a lane of their own. A [feed](Self::with_buffer_limit) gets even
///   less.
/// * **If a link is too slow for the timeouts of its reply streams, many of them can fail
///   together.** That happens over plain gRPC, and on a node stream if a burst exceeds its
///   [buffers](Self#backpressure). Start fewer calls at once, or raise their timeout.
pub struct ReplySink<T> {
    sink: AnySink,
    erase: fn(T) -> AnyMessage,
    limit: Option<BufferLimit>,
}

/// A [`ReplySink`] of any type.
pub(crate) enum AnySink {
    Response(ResponseSink),
    Stream(StreamSink),
}

impl<T: Message + 'static> From<AnySink> for ReplySink<T> {
    fn from(sink: AnySink) -> Self {
        Self {
            sink,
            erase: AnyMessage::new,
            limit: None,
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
    /// The limit covers the encoded size of the replies that are sent from now on. It is at least
    /// 2 KiB, and never raises the [default](Self#backpressure). HTTP/2 holds about 100 KiB more,
    /// and the network and the client have buffers of their own.
    ///
    /// Busy sinks share a node stream in proportion to their limits, up to about 1 MiB. Beside a
    /// download without a limit, a feed sends about `bytes` for each MiB, unless it has its own
    /// lane. Streams that exceed their limits also [end together](Self#order) if they start
    /// together.
    #[must_use]
    pub fn with_buffer_limit(mut self, bytes: usize) -> Self {
        self.limit = Some(BufferLimit::new(bytes));
        self
    }

    /// Ends the call with the error `status`, after the replies that the sink has accepted. A task
    /// that merely drops the sink would make its partial stream look complete.
    ///
    /// Waiting and later sends fail, the context is cancelled, and the handler's result is ignored.
    /// Server interceptors and metrics see only that result, and not `status`.
    ///
    /// Does nothing if the call has already failed. The code `Ok` becomes `Unknown`. The
    /// [guide](crate::guide::streams#sending-from-another-task) has an example.
    pub fn fail(&self, status: Status) {
        let status = match status.code() {
            Code::Ok => Status::unknown(status.message()),
            _ => status,
        };

        match &self.sink {
            AnySink::Response(sink) => sink.end.close(Cause::Failed(status)),
            AnySink::Stream(sink) => sink.end.close(Cause::Failed(status)),
        }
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
        let limit = self.limit.as_ref();
        match &self.sink {
            AnySink::Response(sink) => sink.send((self.erase)(reply), limit).await,
            AnySink::Stream(sink) => sink.send(&reply, limit).await,
        }
    }
}

debug_fields!([T] ReplySink<T>, |_| {});
