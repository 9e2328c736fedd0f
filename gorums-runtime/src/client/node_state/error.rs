//! The error of a call at one node.

use std::collections::HashMap;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

use tonic::{Code, Status};

use crate::net::tls::TlsError;
use crate::rpc::{CallOutcome, NodeId, status};
use crate::util::{debug_is_text, escape, truncate};

/// The error of a call at one node.
///
/// Its text escapes line breaks and other control characters, so it is safe to log.
/// [`status`](Self::status) has the node's original message.
#[derive(Clone)]
pub struct NodeError {
    node: NodeId,
    address: Arc<str>,
    status: Status,
    may_be_handled: bool,
}

debug_is_text!(NodeError);

impl NodeError {
    pub(crate) fn new(node: NodeId, address: Arc<str>, status: Status) -> Self {
        Self {
            node,
            address,
            may_be_handled: status::may_be_handled(&status),
            status,
        }
    }

    /// Returns the size in bytes, excluding the status's source.
    pub(crate) fn size(&self) -> usize {
        status::size(&self.status)
    }

    /// Keeps only the code and a truncated message.
    pub(crate) fn shorten(&mut self) {
        let message = truncate(self.status.message().to_string(), MAX_LISTED_BYTES);
        self.status = Status::new(self.status.code(), message);
    }

    /// Returns the id of the node.
    pub fn node_id(&self) -> NodeId {
        self.node
    }

    /// Returns the node's address as it was given to the manager, or `unknown`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the node's error status, or the reason why it did not answer: `Unavailable` if it
    /// was unreachable or its connection broke, `DeadlineExceeded` if the call timed out, or
    /// `NotFound` if it is not in the configuration.
    ///
    /// A message longer than 4 KiB is truncated in the middle, and details or metadata larger than
    /// 16 KiB are dropped. A note in square brackets marks either change.
    ///
    /// A request's [reserved keys](crate::CallOptions::with_metadata) are reserved here too. A
    /// node stream drops the values that are not UTF-8. With Gorums for Go, only the details of a
    /// `google.rpc.Status` arrive. Over plain gRPC, the refusal of one message of a streaming
    /// `multicast` keeps only its code and message.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Returns `true` if the node may have handled the request, or may still handle it.
    ///
    /// `false` means that the request never left this process, or that HTTP/2 reported it as
    /// unprocessed. It is then safe to retry even a non-idempotent request.
    ///
    /// An error returned by the node itself counts as handled.
    pub fn may_be_handled(&self) -> bool {
        self.may_be_handled
    }

    /// Returns the TLS error that prevented the connection, if any. Errors that were shortened to
    /// fit a [`QuorumCallError`](crate::errors::QuorumCallError) return `None`.
    pub fn tls(&self) -> Option<&TlsError> {
        status::find_cause(&self.status)
    }

    /// Returns the code of [`status`](Self::status).
    pub fn code(&self) -> Code {
        self.status.code()
    }

    /// Consumes the error and returns its status.
    pub fn into_status(self) -> Status {
        self.status
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node;
        let address = escape(&self.address);
        write!(f, "node {node} ({address}): {}", Cause(&self.status))
    }
}

/// Formats a status as `Unavailable: connection refused`.
pub(crate) struct Cause<'a>(pub(crate) &'a Status);

impl fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.code())?;
        if !self.0.message().is_empty() {
            write!(f, ": {}", escape(self.0.message()))?;
        }
        Ok(())
    }
}

impl Error for NodeError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.status)
    }
}

/// Lets a handler propagate the error of a nested call. The code is kept, and the message names the
/// node.
impl From<NodeError> for Status {
    fn from(error: NodeError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

/// The outcome of a call to one node that failed with this error.
impl From<&NodeError> for CallOutcome {
    fn from(error: &NodeError) -> Self {
        match error.code() {
            Code::DeadlineExceeded => Self::DeadlineExceeded,
            _ => Self::Failed,
        }
    }
}

/// The maximum length of a listed or shortened error message.
const MAX_LISTED_BYTES: usize = 512;

/// The maximum number of addresses listed for one cause. Further nodes appear only by id.
const MAX_LISTED_ADDRESSES: usize = 3;

/// Formats node errors on one line, grouped by cause: `nodes 1 (a:80), 3 (c:80): Unavailable:
/// connection refused; node 2 (b:80): Aborted`.
pub(crate) struct Listed<'a>(pub(crate) &'a [NodeError]);

impl Listed<'_> {
    /// Groups the errors by code and message, in order of first occurrence.
    fn groups(&self) -> Vec<Vec<&NodeError>> {
        let mut groups = Vec::new();
        let mut positions = HashMap::new();

        for error in self.0 {
            let cause = (error.code(), error.status.message());
            let position = *positions.entry(cause).or_insert_with(|| {
                groups.push(Vec::new());
                groups.len() - 1
            });
            groups[position].push(error);
        }
        groups
    }
}

impl fmt::Display for Listed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (group_index, group) in self.groups().iter().enumerate() {
            if group_index > 0 {
                f.write_str("; ")?;
            }

            if let [error] = group[..] {
                f.write_str(&truncate(error.to_string(), MAX_LISTED_BYTES))?;
                continue;
            }

            for (index, error) in group.iter().enumerate() {
                let prefix = if index == 0 { "nodes" } else { "," };
                write!(f, "{prefix} {}", error.node)?;
                if index < MAX_LISTED_ADDRESSES {
                    write!(f, " ({})", escape(&error.address))?;
                }
            }

            let cause = Cause(&group[0].status).to_string();
            write!(f, ": {}", truncate(cause, MAX_LISTED_BYTES))?;
        }
        Ok(())
    }
}
