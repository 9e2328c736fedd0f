//! How a stream is opened: its method, and the headers of its request and response.

use crate::call::MethodDescriptor;

/// The service that streams are calls of.
pub(crate) const SERVICE: &str = "stream.Gorums";

/// The path of the method that a stream is a call of.
pub(crate) const PATH: &str = "/stream.Gorums/NodeStream";

/// The method of a barrier: an empty request whose reply confirms the one-way messages before it.
pub(crate) static FLUSH: MethodDescriptor = MethodDescriptor::new("/stream.Gorums/Flush");

/// The name of [`FLUSH`] in a message.
pub(crate) const FLUSH_NAME: &[u8] = b"stream.Gorums.Flush";

/// The most bytes in one frame of HTTP/2, which servers and clients announce to each other. Each frame is written by
/// itself. With HTTP/2's default of 16 KiB, `bench/` makes a sixth fewer calls of 1 KiB per second (64 in flight).
pub(crate) const MAX_FRAME: u32 = 128 * 1024;

/// How many bytes a connection has to accept before they are read, so that a stream whose window has `stream` bytes holds
/// back whoever sends many small messages.
///
/// h2 counts an unread frame of less than 256 bytes by what it has less, and closes the connection when these counts exceed
/// half of the connection's window. A frame of 20 bytes, the smallest that node streams have, counts 11.8 times its bytes.
pub(crate) const fn unread(stream: u32) -> u32 {
    24 * stream
}

/// The header by which a server says at once that it has taken a stream. Clients of Gorums (2026) wait for it, or for a reply.
pub(crate) const ACCEPTED: &str = "gorums-accepted";

/// The header by which a peer announces that it supports the extensions of the protocol.
pub(crate) const EXTENSIONS: &str = "gorums-ext";

/// The header that carries the client's name.
pub(crate) const CLIENT: &str = "gorums-client";

/// The header that carries the number of the client's stream, by which a server knows which one is the latest.
pub(crate) const STREAM: &str = "gorums-stream";

/// The header by which a client says that its older stream ends by itself, so that this one follows it in place of ending
/// it. Servers that support that have the header in their responses. Also the entry of the message after the last request on
/// the older stream, which stays open for cancellations and reverse calls.
pub(crate) const FOLLOWS: &str = "gorums-follows";

/// The header by which a client asks the server to send something at an interval, and the server agrees. Also the entry
/// of the messages that are sent for that purpose only.
pub(crate) const KEEP_ALIVE: &str = "gorums-keep-alive";

/// The entry of a message that tells a client which of its calls keeps the others waiting: the call's number, a space, and
/// its service and method.
pub(crate) const HELD_TURN: &str = "gorums-held-turn";

/// The header that makes a plain gRPC stream of one-way messages report failures. If both ends send it, the response has
/// a `google.rpc.Status` for each failed message instead of one reply.
pub(crate) const FAILURES: &str = "gorums-failures";
