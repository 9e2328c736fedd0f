//! How a stream is opened: its method, and the headers of its request and response.

use crate::rpc::MethodDescriptor;

/// The service that streams are calls of.
pub(crate) const SERVICE: &str = "stream.Gorums";

/// The path of the method that a stream is a call of.
pub(crate) const PATH: &str = "/stream.Gorums/NodeStream";

/// The method of a barrier: an empty request whose reply confirms the one-way messages before it.
pub(crate) static FLUSH: MethodDescriptor = MethodDescriptor::new("/stream.Gorums/Flush");

/// The name of [`FLUSH`] in a message.
pub(crate) const FLUSH_NAME: &[u8] = b"stream.Gorums.Flush";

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
