//! Errors that end the program.

use std::io;

use gorums_runtime::errors::{ManagerError, ServerError, SystemError};
use harness::cluster::ClusterError;
use harness::prompt::PromptError;

use crate::certificates::CertificatesError;
use crate::tls::TlsError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot start the runtime: {0}")]
    Runtime(io::Error),
    #[error(transparent)]
    Server(#[from] ServerError),
    #[error(transparent)]
    System(#[from] SystemError),
    #[error(transparent)]
    Certificates(#[from] CertificatesError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("cannot serve metrics on {address:?}: {source}")]
    Metrics { address: String, source: io::Error },
    #[error("cannot install signal handlers: {0}")]
    Signals(io::Error),
    #[error(transparent)]
    Manager(#[from] ManagerError),
    #[error(transparent)]
    Prompt(#[from] PromptError),
}
