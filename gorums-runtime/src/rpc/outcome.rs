//! Call outcomes, and which of them count as errors in metrics and spans.

use std::fmt;

use tonic::Code;

/// How a call of a client ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CallOutcome {
    /// Its quorum function decided; responses: their reader stopped reading.
    Decided,
    /// Too few nodes replied; see [`QuorumCallErrorKind`](crate::errors::QuorumCallErrorKind).
    Incomplete,
    /// Its deadline passed.
    DeadlineExceeded,
    /// Its manager was closed.
    Closed,
    /// A function of the user panicked.
    Panicked,
    /// Its node replied; responses: all nodes replied or failed.
    Answered,
    /// One-way calls: the request was handed to the transport on all nodes.
    Sent,
    /// One-way calls and calls to one node: with an error.
    Failed,
    /// One-way calls: its caller detached it.
    Detached,
    /// It was dropped, or the call that it served was given up.
    Cancelled,
}

impl CallOutcome {
    /// The name, such as `deadline_exceeded`, as spans and metrics have it.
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
        }
    }
}

/// The [name](CallOutcome::name).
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
pub(crate) fn is_error_of_server(code: Code) -> bool {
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
