//! The errors of members and clients.

use std::io;
use std::path::PathBuf;

use gorums_runtime::errors::{ManagerError, ServerError, SystemError};
use gorums_store::StoreError;

use crate::BoxError;

/// An error that stops a member, or keeps a client from connecting. Its text names a setting by its
/// flag.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A flag or a variable is invalid, or lacks another.
    #[error("{0}")]
    Usage(String),
    /// The member would serve other hosts without TLS.
    #[error("{0}")]
    Plaintext(String),
    /// The TLS files cannot be read or used, or the crate lacks its feature `tls`.
    #[error("{0}")]
    Tls(String),
    /// The member's directory cannot be created or read.
    #[error("cannot use the directory {}: {source}", path.display())]
    #[non_exhaustive]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The member's file cannot be used.
    #[error("{source}{}", write_failure.as_ref().map(|cause| format!(" ({cause})")).unwrap_or_default())]
    #[non_exhaustive]
    Store {
        /// The store's error.
        source: StoreError,
        /// The cause of a failed write, such as a full disk.
        write_failure: Option<String>,
    },
    /// The replica has not loaded its state.
    #[error("cannot load the state in {}: {source}", path.display())]
    #[non_exhaustive]
    Replica {
        /// The member's file.
        path: PathBuf,
        /// The replica's error.
        source: BoxError,
    },
    /// The member cannot listen, or its list of members is invalid.
    #[error("{0}{flag}", flag = if is_bind_error(.0) { " (--listen)" } else { "" })]
    System(#[from] SystemError),
    /// The server for health checks cannot listen.
    #[error("{0} (--health)")]
    Health(#[source] ServerError),
    /// A client's list of peers is invalid.
    #[error(transparent)]
    Manager(#[from] ManagerError),
}

impl From<StoreError> for Error {
    fn from(source: StoreError) -> Self {
        Self::Store {
            source,
            write_failure: None,
        }
    }
}

fn is_bind_error(error: &SystemError) -> bool {
    matches!(error, SystemError::Server(ServerError::Bind { .. }))
}
