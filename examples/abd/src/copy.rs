//! The copy that a change of members needs.

use futures::{StreamExt, TryStreamExt, stream};

use crate::client::{Client, ClientError, Replicas};
use crate::scan::{ScanError, scan};

/// Concurrent reads share the replicas' disk commits. The limit leaves room for other clients.
const MAX_CONCURRENT_READS: usize = 256;

/// An error from a [`copy()`].
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The keys cannot be listed.
    #[error("cannot list the keys: {0}")]
    Scan(#[from] ScanError),
    /// A register cannot be read.
    #[error(transparent)]
    Read(#[from] ClientError),
}

/// Brings the newest value of each register to a majority, for an
/// [`Operator`](gorums_members::Operator). Calls `progress` with the numbers of copied keys and of
/// all keys.
///
/// A read does just that: it writes its value back, unless a majority has it.
///
/// # Errors
///
/// See [`CopyError`].
pub async fn copy(replicas: Replicas, progress: impl Fn(usize, usize)) -> Result<(), CopyError> {
    let keys = scan(&replicas).await?;
    progress(0, keys.len());

    // Reads make no tags, so the client's id does not matter.
    let client = Client::new(0, replicas);
    let reads = stream::iter(&keys).map(|key| client.read(key));
    let mut reads = reads.buffer_unordered(MAX_CONCURRENT_READS);

    let mut copied = 0;
    while reads.try_next().await?.is_some() {
        copied += 1;
        progress(copied, keys.len());
    }
    Ok(())
}
