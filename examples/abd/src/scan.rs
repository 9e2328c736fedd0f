//! Lists the keys of all registers.

use std::collections::BTreeSet;
use std::time::Duration;

use gorums_members::ViewError;
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::tonic::Status;
use tokio::time::timeout;

use crate::client::Replicas;
use crate::proto::ScanRequest;
use crate::proto::registers_gorums::RegistersNode;

/// The longest wait for a replica's next key. A whole scan may take any time.
const MAX_SILENCE: Duration = Duration::from_secs(10);

/// An error from a [`scan()`].
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    /// The current view is unknown.
    #[error(transparent)]
    View(#[from] ViewError),
    /// No majority has sent a whole list, for example because the view has changed meanwhile.
    #[error(transparent)]
    Call(#[from] QuorumCallError),
}

/// Returns the keys of a majority. They include the key of each write that had completed before the
/// scan began.
///
/// # Errors
///
/// See [`ScanError`].
pub async fn scan(replicas: &Replicas) -> Result<BTreeSet<String>, ScanError> {
    let current = replicas.current().await?;
    let lists = current.each(download_keys).with_timeout(Duration::MAX);
    let mut lists = lists.cancel_rest().majority().await?;

    Ok(lists
        .take_all()
        .into_iter()
        .flat_map(|(_, names)| names)
        .collect())
}

/// Returns all keys of one replica. It uses the tonic client, because a quorum call's replies must
/// fit into the manager's `reply_limit`.
async fn download_keys(replica: RegistersNode) -> Result<Vec<String>, Status> {
    let response = unless_silent(replica.client().scan(ScanRequest {})).await?;
    let mut keys = response.into_inner();

    let mut names = Vec::new();
    while let Some(key) = unless_silent(keys.message()).await? {
        names.push(key.name);
    }
    Ok(names)
}

/// Awaits one `step` of a download. The tonic client has no timeout of its own.
async fn unless_silent<T>(step: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let silent = |_| Status::deadline_exceeded(format!("the scan sent no key for {MAX_SILENCE:?}"));
    timeout(MAX_SILENCE, step).await.map_err(silent)?
}
