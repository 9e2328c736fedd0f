//! The client interface shared by the four algorithms.

use gorums_runtime::quorum::QuorumError;

use crate::proto::{Blueprint, Stored};

/// An atomic register whose replicas can be replaced while it is used.
pub trait Reconfigurable: Send + Sync {
    /// An error from a call to replicas.
    type Error: std::error::Error + Send;

    /// Performs an operation. Returns the value that the register had then, with its tag.
    ///
    /// # Errors
    ///
    /// See [`OperationError`]. A write or a reconfiguration may have taken effect, or may later.
    fn perform(
        &self,
        operation: Operation,
    ) -> impl Future<Output = Result<Stored, OperationError<Self::Error>>> + Send;

    /// Returns the newest configuration that this client knows to be installed.
    fn configuration(&self) -> Blueprint;

    /// Reads the register. `None` if it was never written.
    ///
    /// # Errors
    ///
    /// See [`OperationError`].
    fn read(
        &self,
    ) -> impl Future<Output = Result<Option<String>, OperationError<Self::Error>>> + Send {
        async {
            let stored = self.perform(Operation::Read).await?;
            Ok(stored.tag.map(|_| stored.value))
        }
    }

    /// Writes the register.
    ///
    /// # Errors
    ///
    /// See [`OperationError`]. The write may have taken effect, or may later.
    fn write(
        &self,
        value: &str,
    ) -> impl Future<Output = Result<(), OperationError<Self::Error>>> + Send {
        let write = self.perform(Operation::Write(value.to_owned()));
        async { write.await.map(|_| ()) }
    }

    /// Adds and removes replicas. When it returns, a configuration with this change is installed,
    /// and replicas that only older configurations have are no longer needed.
    ///
    /// # Errors
    ///
    /// See [`OperationError`]. The change may have been made, or may be later.
    fn reconfigure(
        &self,
        change: Blueprint,
    ) -> impl Future<Output = Result<Blueprint, OperationError<Self::Error>>> + Send {
        async {
            self.perform(Operation::Reconfigure(change)).await?;
            Ok(self.configuration())
        }
    }
}

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Returns the value.
    Read,
    /// Replaces the value.
    Write(String),
    /// Adds and removes replicas.
    Reconfigure(Blueprint),
}

/// An error from a client operation.
#[derive(Debug, thiserror::Error)]
pub enum OperationError<E> {
    /// The replicas could not be reached in time. If all replicas that the client knows of were
    /// removed and stopped, give it a newer configuration.
    #[error("{0}; the latest known configuration is {1}")]
    Access(E, Blueprint),
    /// Merged with the other proposals, this change would leave no replicas.
    #[error("the proposed changes leave no replicas; add more or remove fewer")]
    NoReplicas(#[source] QuorumError),
    /// The change has ids that are repeated, unsorted or 0, or is too large.
    #[error("invalid change; build it with Blueprint::change, using ids of at least 1")]
    NotNormal,
    /// The maximum tag is already in use.
    #[error("the register can no longer be written: its tag has reached the maximum")]
    NoGreaterTag,
}
