//! Call outcomes, and which of them count as errors in metrics and spans.

use std::fmt;

use tonic::Code;

/// The way in which a call ended at the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CallOutcome {
    /// The quorum function decided, or the caller stopped reading a response stream.
    Decided,
    /// Too few nodes replied; see [`QuorumCallErrorKind`](crate::errors::QuorumCallErrorKind).
    Incomplete,
    /// The deadline passed.
    DeadlineExceeded,
    /// The manager was closed.
    Closed,
    /// User code, such as the quorum function, panicked.
    Panicked,
    /// The node replied. For a response stream, every node replied or failed.
    Answered,
    /// A one-way request was handed to the transport for every node.
    Sent,
    /// A one-way call or a single-node call failed.
    Failed,
    /// The caller detached a one-way call.
    Detached,
    /// The call was dropped, or its parent call was cancelled.
    Cancelled,
    /// [Admission control](crate::ManagerBuilder::admission_control) shed the call.
    Overloaded,
}

impl CallOutcome {
    /// Returns the name used in spans and metrics, such as `deadline_exceeded`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Decided => "decided",
            Self::Incomplete => "incomplete",
            Self::DeadlineExceeded => "deadline_exceeded",
            Self::Closed => "closed",
            Self::Panicked => "panicked",
            Self::Answered => "answered",
            Self::Sent => "sent",
            Self::Failed => "failed",
            Self::Detached => "detached",
            Self::Cancelled => "cancelled",
            Self::Overloaded => "overloaded",
        }
    }
}

/// Formats the outcome as its [name](CallOutcome::name).
impl fmt::Display for CallOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Returns the gRPC name of `code`, such as `DEADLINE_EXCEEDED`.
pub(crate) fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

/// Returns whether OpenTelemetry's conventions classify `code` as a server error.
pub(crate) fn is_server_error(code: Code) -> bool {
    matches!(
        code,
        Code::Unknown
            | Code::DeadlineExceeded
            | Code::Unimplemented
            | Code::Internal
            | Code::Unavailable
            | Code::DataLoss
    )
}

/// Returns whether the named call outcome is an error.
pub(crate) fn is_failure(outcome: &str) -> bool {
    !matches!(outcome, "decided" | "answered" | "sent" | "detached")
}
