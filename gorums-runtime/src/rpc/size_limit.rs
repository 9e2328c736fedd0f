//! Message size limits.

use std::fmt;

use tonic::{Code, Status};

use super::method::MethodDescriptor;

/// The allowance for the method name and metadata of a message on a node stream.
const MAX_ENVELOPE_BYTES: usize = 64 * 1024;

/// The allowance for a message that compression enlarges: this fraction (1/n) of the limit, and a
/// fixed part.
const COMPRESSION_GROWTH_DIVISOR: usize = 128;
const COMPRESSION_OVERHEAD_BYTES: usize = 128;

/// The text of tonic 0.14's error for an oversized message, split around the size and the limit.
const TONIC_SIZE_ERROR: [&str; 3] = [
    "Error, decoded message length too large: found ",
    " bytes, the limit is: ",
    " bytes",
];

/// Like [`TONIC_SIZE_ERROR`], for a message that tonic refuses to send.
const TONIC_SEND_SIZE_ERROR: [&str; 3] = [
    "Error, encoded message length too large: found ",
    " bytes, the limit is: ",
    " bytes",
];

/// The text of tonic 0.14's error for an oversized compressed message, split around the limit.
const TONIC_DECOMPRESSION_ERROR: [&str; 2] = [
    "Error decompressing: size limit, of ",
    " bytes, exceeded while decompressing message",
];

/// The maximum size of the messages that a client or server sends and accepts. The default is
/// gRPC's 4 MiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MessageSize {
    /// The limit on the uncompressed payload, without metadata.
    max_bytes: usize,
    side: Side,
    /// Whether the limit is an option of the method.
    is_of_method: bool,
}

/// The side that enforces a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Server,
}

/// The default limit of a server.
impl Default for MessageSize {
    fn default() -> Self {
        Self::new(Self::DEFAULT_BYTES, Side::Server)
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Client => "client",
            Self::Server => "server",
        })
    }
}

impl MessageSize {
    pub(crate) const DEFAULT_BYTES: usize = 4 * 1024 * 1024;

    /// Creates a limit of `bytes`, capped at gRPC's maximum of 4 GiB.
    pub(crate) fn new(bytes: usize, side: Side) -> Self {
        let max_bytes = bytes.min(u32::MAX as usize);
        Self {
            max_bytes,
            side,
            is_of_method: false,
        }
    }

    /// Returns the limit for the requests of `method`.
    #[inline]
    pub(crate) fn for_requests(self, method: &MethodDescriptor) -> Self {
        self.lowered_to(method.max_request_bytes())
    }

    /// Returns the limit for the replies of `method`.
    #[inline]
    pub(crate) fn for_replies(self, method: &MethodDescriptor) -> Self {
        self.lowered_to(method.max_reply_bytes())
    }

    #[inline]
    fn lowered_to(self, bytes: Option<u32>) -> Self {
        match bytes.map(|bytes| bytes as usize) {
            Some(max_bytes) if max_bytes < self.max_bytes => Self {
                max_bytes,
                is_of_method: true,
                ..self
            },
            _ => self,
        }
    }

    pub(crate) fn max_bytes(self) -> usize {
        self.max_bytes
    }

    /// Returns the limit for tonic, which also applies it to a compressed message. Compression can
    /// enlarge a message, which matters under the tight limit of a method. The decoder must then
    /// [`check`](Self::check) the exact size.
    pub(crate) fn max_frame_bytes(self) -> usize {
        if !self.is_of_method {
            return self.max_bytes;
        }

        let allowance = self.max_bytes / COMPRESSION_GROWTH_DIVISOR + COMPRESSION_OVERHEAD_BYTES;
        self.max_bytes.saturating_add(allowance)
    }

    /// Returns the limit for a whole node stream message, including its envelope.
    pub(crate) fn max_stream_message_bytes(self) -> usize {
        self.max_bytes.saturating_add(MAX_ENVELOPE_BYTES)
    }

    /// Checks the size of a message. `kind` is "request" or "reply".
    #[inline]
    pub(crate) fn check(self, kind: &str, bytes: usize) -> Result<(), Status> {
        if bytes > self.max_bytes {
            Err(self.exceeded(kind, bytes))
        } else {
            Ok(())
        }
    }

    /// Returns the error for an oversized message.
    #[cold]
    pub(crate) fn exceeded(self, kind: &str, bytes: usize) -> Status {
        self.exceeded_by(kind, &bytes)
    }

    fn exceeded_by(self, kind: &str, bytes: &dyn fmt::Display) -> Status {
        let max_bytes = self.max_bytes;
        let side = self.side;

        if self.is_of_method {
            return Status::out_of_range(format!(
                "the {kind} has {bytes} bytes, more than the {max_bytes} that the {side} allows for this method; raise gorums.max_{kind}_bytes in its proto"
            ));
        }
        Status::out_of_range(format!(
            "the {kind} has {bytes} bytes, more than the {side}'s max_message_size of {max_bytes}; raise that option at the {side}"
        ))
    }

    /// Returns whether `status` is the error for an oversized message, from either side.
    pub(crate) fn is_exceeded(status: &Status) -> bool {
        let Some((subject, _)) = status.message().split_once(" bytes, more than the ") else {
            return false;
        };

        let is_message =
            subject.starts_with("the request has ") || subject.starts_with("the reply has ");
        status.code() == Code::OutOfRange && is_message
    }

    /// If `status` is tonic's error for this limit, replaces it with one that names the option and
    /// the side.
    ///
    /// The peer's error cannot be mistaken for ours: we never send more than our limit, so we
    /// cannot exceed an equal limit at the peer.
    pub(crate) fn explain(self, status: Status, kind: &str) -> Status {
        let message = status.message();
        if let Some((bytes, limit)) = parse_size_error(message, TONIC_SIZE_ERROR)
            && limit == self.max_frame_bytes()
        {
            return self.exceeded(kind, bytes);
        }

        if parse_decompression_error(message) == Some(self.max_frame_bytes()) {
            // The decompressed size is unknown.
            return self.exceeded_by(kind, &"too many");
        }

        status
    }

    /// Like [`explain`](Self::explain), for a request that tonic has refused to send.
    pub(crate) fn explain_unsent(self, status: Status) -> Status {
        match parse_size_error(status.message(), TONIC_SEND_SIZE_ERROR) {
            Some((bytes, limit)) if limit == self.max_bytes => self.exceeded("request", bytes),
            _ => status,
        }
    }
}

/// Extracts the size and the limit from tonic's error text.
fn parse_size_error(message: &str, text: [&str; 3]) -> Option<(usize, usize)> {
    let [before, between, after] = text;
    let sizes = message.strip_prefix(before)?.strip_suffix(after)?;
    let (bytes, limit) = sizes.split_once(between)?;
    Some((bytes.parse().ok()?, limit.parse().ok()?))
}

/// Extracts the limit from tonic's error text.
fn parse_decompression_error(message: &str) -> Option<usize> {
    let [before, after] = TONIC_DECOMPRESSION_ERROR;
    let limit = message.strip_prefix(before)?.strip_suffix(after)?;
    limit.parse().ok()
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn the_error_names_the_option_and_its_side() {
        let client = MessageSize::new(4, Side::Client);
        assert!(client.check("reply", 4).is_ok());
        let status = client.check("reply", 5).expect_err("it is too large");
        assert_eq!(status.code(), Code::OutOfRange);
        assert_eq!(
            status.message(),
            "the reply has 5 bytes, more than the client's max_message_size of 4; raise that option at the client"
        );

        let status = MessageSize::new(4, Side::Server).exceeded("request", 5);
        assert_eq!(
            status.message(),
            "the request has 5 bytes, more than the server's max_message_size of 4; raise that option at the server"
        );
    }

    #[test]
    fn tonic_error_for_our_limit_is_replaced() {
        let limit = MessageSize::new(4, Side::Server);
        let tonic_error = |most| {
            let text = format!(
                "Error, decoded message length too large: found 5 bytes, the limit is: {most} bytes"
            );
            Status::out_of_range(text)
        };

        let named = limit.explain(tonic_error(4), "request");
        assert_eq!(named.message(), limit.exceeded("request", 5).message());

        let other = limit.explain(tonic_error(3), "request");
        assert_eq!(other.message(), tonic_error(3).message());
    }

    #[test]
    fn limit_is_capped_at_grpc_maximum() {
        assert_eq!(
            MessageSize::new(usize::MAX, Side::Client).max_bytes(),
            u32::MAX as usize
        );
    }
}
