//! Copies the snapshots of a cut to the operator's files.

use std::fs::File;
use std::future::pending;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::PathBuf;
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

use super::cut::Snapshot;
use super::target::Target;
use super::{BLOCK_BYTES, BackupError, Report, blocking};
use crate::proto::backups_gorums::{BackupsConfiguration, methods};
use crate::proto::{Paused, ReadRequest};

/// The blocks that are on their way from one member. This bounds the memory of both processes.
const MAX_PENDING_BLOCKS: usize = 2;

/// Copies all snapshots at once, because a member drops one that is not being read. Returns the
/// members and their files.
pub(super) async fn all(
    snapshots: Vec<Snapshot>,
    target: &mut Target,
    step_timeout: Duration,
    report: Report<'_>,
) -> Result<Vec<(NodeId, PathBuf)>, BackupError> {
    let sizes = snapshots.iter().map(|snapshot| snapshot.paused.bytes);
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
    for snapshot in snapshots {
        let (path, file) = target.create_file(snapshot.member.id)?;
        copies.push((snapshot.member.id, path.clone()));
        downloads.push(one(snapshot, path, file, step_timeout, &count));
    }

    try_join_all(downloads).await?;
    Ok(copies)
}

/// Copies `snapshot` to `file`, and then frees its member, which need not wait for slower ones.
async fn one(
    snapshot: Snapshot,
    path: PathBuf,
    file: File,
    step_timeout: Duration,
    count: &(impl Fn(u64) + Sync),
) -> Result<(), BackupError> {
    let Snapshot {
        member,
        paused,
        mut call,
    } = snapshot;
    let copied = tokio::select! {
        biased;
        copied = copy_blocks(&member.handle, paused, file, count) => copied,
        error = end_of_snapshot(&mut call) => Err(Interrupted::Member(error)),
    };

    match copied {
        Ok(()) => Ok(()),
        Err(Interrupted::Target(error)) => Err(BackupError::target(&path, error)),
        Err(Interrupted::Member(mut error)) => {
            // The reason for a dropped snapshot is on its way.
            if error.code() == Code::NotFound {
                let reason = timeout(step_timeout, end_of_snapshot(&mut call)).await;
                error = reason.unwrap_or(error);
            }
            Err(BackupError::Download(error.into()))
        }
    }
}

/// The reason why a download has stopped.
enum Interrupted {
    Member(NodeError),
    Target(io::Error),
}

/// Waits until the member drops its snapshot, and returns the reason.
async fn end_of_snapshot(call: &mut Responses<methods::Pause>) -> NodeError {
    while let Some((_, response)) = call.next().await {
        if let Err(error) = response {
            return error;
        }
    }
    pending().await
}

/// Copies the `snapshot` of one `member` to `file`, and passes the size of each block to `count`.
async fn copy_blocks(
    member: &BackupsConfiguration,
    snapshot: Paused,
    file: File,
    count: &(impl Fn(u64) + Sync),
) -> Result<(), Interrupted> {
    let file = Arc::new(file);
    let offsets = (0..snapshot.bytes).step_by(BLOCK_BYTES);
    let reads = stream::iter(offsets).map(|offset| read_block(member, snapshot.token, offset));
    let mut blocks = reads.buffered(MAX_PENDING_BLOCKS);

    while let Some(block) = blocks.next().await {
        let (offset, data) = block.map_err(Interrupted::Member)?;
        let file = Arc::clone(&file);
        let written = blocking(move || write_at(&file, offset, &data)).await;
        written.map_err(Interrupted::Target)?;

        count((snapshot.bytes - offset).min(BLOCK_BYTES as u64));
    }

    let resized = blocking(move || file.set_len(snapshot.bytes)).await;
    resized.map_err(Interrupted::Target)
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
