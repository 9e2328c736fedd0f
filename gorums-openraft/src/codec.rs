//! The conversion between a state machine's snapshots and streams of bytes.

use std::io::{self, Cursor};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// A conversion between snapshots of the type `D` and streams of bytes, for
/// [`MemberBuilder::snapshot_codec`](crate::MemberBuilder::snapshot_codec).
///
/// The leader encodes while the follower decodes, with backpressure, so neither has to hold the
/// snapshot in memory. After an error at either end, nothing is installed, and openraft tries
/// again. Several transfers can run at once, and their futures can be dropped at any point.
///
/// The follower buffers its server's flow control window, 20 MiB by default. If `decode` pauses for
/// seconds, it also fills the [backlog](gorums_runtime::server::StreamLimits::backlog).
///
/// The following codec is for files. The state machine copies a received file to its place, and
/// opens it anew in `get_current_snapshot`, because clones of a file share their position.
///
/// ```
/// use std::io;
/// use std::path::PathBuf;
///
/// use gorums_openraft::SnapshotCodec;
/// use tokio::fs::File;
/// use tokio::io::{AsyncRead, AsyncSeekExt, AsyncWrite, BufReader, copy_buf};
///
/// struct Files(PathBuf);
///
/// impl SnapshotCodec<File> for Files {
///     async fn encode(&self, mut file: File, mut to: impl AsyncWrite + Send + Unpin) -> io::Result<()> {
///         file.rewind().await?;
///         copy_buf(&mut BufReader::with_capacity(1 << 20, file), &mut to).await?;
///         Ok(())
///     }
///
///     async fn decode(&self, from: impl AsyncRead + Send + Unpin) -> io::Result<File> {
///         // A temporary file leaves nothing behind if the transfer fails.
///         let mut file = File::from_std(tempfile::tempfile_in(&self.0)?);
///         copy_buf(&mut BufReader::with_capacity(1 << 20, from), &mut file).await?;
///         file.rewind().await?;
///         Ok(file)
///     }
/// }
/// ```
pub trait SnapshotCodec<D>: Send + Sync + 'static {
    /// Writes a snapshot, at the leader.
    fn encode(
        &self,
        data: D,
        to: impl AsyncWrite + Send + Unpin,
    ) -> impl Future<Output = io::Result<()>> + Send;

    /// Reads a snapshot, at a follower. If the transfer is cut short, reading fails.
    fn decode(
        &self,
        from: impl AsyncRead + Send + Unpin,
    ) -> impl Future<Output = io::Result<D>> + Send;
}

/// The default codec, for snapshots that are bytes in memory.
#[derive(Clone, Copy, Debug, Default)]
pub struct InMemory;

impl SnapshotCodec<Vec<u8>> for InMemory {
    async fn encode(
        &self,
        data: Vec<u8>,
        mut to: impl AsyncWrite + Send + Unpin,
    ) -> io::Result<()> {
        to.write_all(&data).await
    }

    async fn decode(&self, mut from: impl AsyncRead + Send + Unpin) -> io::Result<Vec<u8>> {
        let mut data = Vec::new();
        // `read_to_end` aborts the process if an allocation fails.
        loop {
            data.try_reserve(1)?;
            if from.read_buf(&mut data).await? == 0 {
                return Ok(data);
            }
        }
    }
}

impl SnapshotCodec<Cursor<Vec<u8>>> for InMemory {
    async fn encode(
        &self,
        data: Cursor<Vec<u8>>,
        to: impl AsyncWrite + Send + Unpin,
    ) -> io::Result<()> {
        self.encode(data.into_inner(), to).await
    }

    async fn decode(&self, from: impl AsyncRead + Send + Unpin) -> io::Result<Cursor<Vec<u8>>> {
        SnapshotCodec::<Vec<u8>>::decode(self, from)
            .await
            .map(Cursor::new)
    }
}

type Writer<'a> = &'a mut (dyn AsyncWrite + Send + Unpin);
type Reader<'a> = &'a mut (dyn AsyncRead + Send + Unpin);

/// A [`SnapshotCodec`] as a trait object, which keeps its type out of [`Member`](crate::Member).
pub(crate) trait DynCodec<D>: Send + Sync {
    fn encode_boxed<'a>(&'a self, data: D, to: Writer<'a>) -> BoxFuture<'a, io::Result<()>>;
    fn decode_boxed<'a>(&'a self, from: Reader<'a>) -> BoxFuture<'a, io::Result<D>>;
}

impl<D: 'static, T: SnapshotCodec<D>> DynCodec<D> for T {
    fn encode_boxed<'a>(&'a self, data: D, to: Writer<'a>) -> BoxFuture<'a, io::Result<()>> {
        self.encode(data, to).boxed()
    }

    fn decode_boxed<'a>(&'a self, from: Reader<'a>) -> BoxFuture<'a, io::Result<D>> {
        self.decode(from).boxed()
    }
}
