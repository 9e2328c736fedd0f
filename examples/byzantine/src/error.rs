//! Error types.

use std::io;

use gorums_runtime::errors::{ManagerError, QuorumCallError, ServerError};
use gorums_runtime::quorum::QuorumError;

/// A fatal error.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The async runtime failed to start.
    #[error("cannot start the runtime: {0}")]
    Runtime(io::Error),
    /// The random source failed during key generation.
    #[error("cannot generate a signing key: {0}")]
    Key(#[from] getrandom::Error),
    /// There are too few replicas to tolerate a lying one.
    #[error(transparent)]
    Quorum(#[from] QuorumError),
    /// A replica cannot listen.
    #[error(transparent)]
    Server(#[from] ServerError),
    /// The manager could not be created.
    #[error(transparent)]
    Manager(#[from] ManagerError),
    /// A write failed.
    #[error("cannot write {value:?}: {source}")]
    Write {
        value: String,
        source: QuorumCallError,
    },
    /// A read failed.
    #[error("cannot read: {0}")]
    Read(QuorumCallError),
    /// Writing to standard output failed.
    #[error("cannot print: {0}")]
    Print(io::Error),
}
