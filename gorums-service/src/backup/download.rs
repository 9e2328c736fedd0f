//! Copies the snapshots of a cut to the operator's files.

use std::fs::File;
use std::future::pending;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::try_join_all;
use futures::{StreamExt, stream};
use gorums_runtime::NodeId;
use gorums_runtime::calls::Responses;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;
use tokio::time::timeout;

use super::cut::{self, Cut};
use super::target::Target;
use super::{BLOCK_BYTES, BackupError, Report, blocking};
use crate::proto::backups_gorums::{BackupsConfiguration, methods};
use crate::proto::{Paused, ReadRequest};

/// The blocks that are on their way from one member. This bounds the memory of both processes.
const MAX_PENDING_BLOCKS: usize = 2;

/// Copies all snapshots at once, because a member drops one that is not being read. Returns the
/// members and their files.
pub(super) async fn all(
    cut: Cut,
    target: &mut Target,
    step_timeout: Duration,
    report: Report<'_>,
) -> Result<Vec<(NodeId, PathBuf)>, BackupError> {
    let Cut {
        members,
        snapshots,
        mut call,
    } = cut;

    let sizes = snapshots.values().map(|snapshot| snapshot.bytes);
    let total_bytes = sizes.fold(0, u64::saturating_add);
    let copied_bytes = AtomicU64::new(0);
    let count = |bytes| {
        report(
            copied_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes,
            total_bytes,
        )
    };

    let mut copies = Vec::new();
    let mut downloads = Vec::new();
    for (&id, &snapshot) in &snapshots {
        let (path, file) = target.create_file(id)?;
        let member = BackupsConfiguration::new(cut::only(&members, |other| other == id));
        copies.push((id, path.clone()));
        downloads.push(one(member, snapshot, path, file, &count));
    }

    let downloaded = tokio::select! {
        biased;
        downloaded = try_join_all(downloads) => downloaded,
        error = end_of_snapshot(&mut call) => Err(Interrupted::Member(error)),
    };

    match downloaded {
        Ok(_) => Ok(copies),
        Err(Interrupted::Target(error)) => Err(error),
        Err(Interrupted::Member(mut error)) => {
            // The reason for a dropped snapshot is on its way.
            if error.code() == Code::NotFound {
                error = timeout(step_timeout, end_of_snapshot(&mut call))
                    .await
                    .unwrap_or(error);
            }
            Err(BackupError::Download(error.into()))
        }
    }
}

/// The reason why a download has stopped.
enum Interrupted {
    Member(NodeError),
    Target(BackupError),
}

/// Waits until a member drops its snapshot, and returns the reason.
async fn end_of_snapshot(call: &mut Responses<methods::Pause>) -> NodeError {
    while let Some((_, response)) = call.next().await {
        if let Err(error) = response {
            return error;
        }
    }
    pending().await
}

/// Copies the `snapshot` of one `member` to `file`, and passes the size of each block to `count`.
async fn one(
    member: BackupsConfiguration,
    snapshot: Paused,
    path: PathBuf,
    file: File,
    count: &(impl Fn(u64) + Sync),
) -> Result<(), Interrupted> {
    let file = Arc::new(file);
    let offsets = (0..snapshot.bytes).step_by(BLOCK_BYTES);
    let reads = stream::iter(offsets).map(|offset| read_block(&member, snapshot.token, offset));
    let mut blocks = reads.buffered(MAX_PENDING_BLOCKS);

    while let Some(block) = blocks.next().await {
        let (offset, data) = block.map_err(Interrupted::Member)?;
        let file = Arc::clone(&file);
        let written = blocking(move || write_at(&file, offset, &data)).await;
        written.map_err(|error| unwritable(&path, error))?;

        count((snapshot.bytes - offset).min(BLOCK_BYTES as u64));
    }

    let resized = blocking(move || file.set_len(snapshot.bytes)).await;
    resized.map_err(|error| unwritable(&path, error))
}

/// Returns `offset` and the block there, without the zeros at its end.
async fn read_block(
    member: &BackupsConfiguration,
    token: u64,
    offset: u64,
) -> Result<(u64, Vec<u8>), NodeError> {
    let mut chunks = member.read(ReadRequest { token, offset }).responses();

    let mut block = Vec::with_capacity(BLOCK_BYTES);
    while let Some((_, chunk)) = chunks.next().await {
        let chunk = chunk?;
        // A chunk that is out of place spoils the copy, which then fails its verification.
        block.resize((chunk.start as usize).min(BLOCK_BYTES), 0);
        block.extend_from_slice(&chunk.data);
        block.truncate(BLOCK_BYTES);
    }
    Ok((offset, block))
}

fn write_at(mut file: &File, offset: u64, data: &[u8]) -> io::Result<()> {
    file.seek(SeekFrom::Start(offset))?;
    file.write_all(data)
}

fn unwritable(path: &Path, error: io::Error) -> Interrupted {
    Interrupted::Target(BackupError::target(path, error))
}
