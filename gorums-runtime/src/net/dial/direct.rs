//! A connection on which the server has answered the preface of a direct stream.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, copy, sink};

use super::handshake::{Dialled, first_byte, refused};
use crate::net::direct::PREFACE;
use crate::net::io::{BoxedConnection, HEADER_BYTES, PingSettings, frame_len};
use crate::util::Flag;

/// The high byte of the length of an HTTP/2 frame below 64 KiB.
const SMALL_FRAME_FIRST_BYTE: u8 = 0;

/// More than a server sends up to the end of its preface.
const MAX_OPENING_BYTES: u64 = 1024;

/// A connection for one direct stream, which finds out itself whether the server is alive.
pub(crate) struct DirectIo {
    pub(crate) connection: BoxedConnection,
    pub(crate) abort: Arc<Flag>,
}

/// The server sent something other than the preface, such as a GOAWAY, or closed the connection.
#[derive(Debug, thiserror::Error)]
#[error("the node does not answer with a direct stream{}", DirectIo::HINT)]
struct NotDirect;

impl Dialled for DirectIo {
    const HINT: &str = "; the server or a proxy may not support direct streams, so try without ManagerBuilder::direct_streams";

    async fn handshake(
        mut connection: BoxedConnection,
        opening: &[u8],
        _: Option<PingSettings>,
    ) -> io::Result<Self> {
        let first = first_byte::<Self>(&mut connection, opening).await?;
        let Ok(true) = has_preface(&mut connection, first).await else {
            return Err(refused(NotDirect));
        };

        Ok(Self {
            connection,
            abort: Arc::default(),
        })
    }

    fn abort_signal(&self) -> &Arc<Flag> {
        &self.abort
    }
}

/// Skips the server's HTTP/2 frames, which start with `first`. Returns whether the preface follows.
async fn has_preface(connection: &mut BoxedConnection, mut first: u8) -> io::Result<bool> {
    let mut input = connection.take(MAX_OPENING_BYTES);

    while first == SMALL_FRAME_FIRST_BYTE {
        let mut header = [first; HEADER_BYTES];
        input.read_exact(&mut header[1..]).await?;
        let payload_bytes = frame_len(&header).map_or(0, |len| len - HEADER_BYTES);
        copy(&mut (&mut input).take(payload_bytes as u64), &mut sink()).await?;
        first = input.read_u8().await?;
    }

    // Another protocol's answer may be shorter than the preface.
    if first != PREFACE[0] {
        return Ok(false);
    }
    let mut preface = [first; PREFACE.len()];
    input.read_exact(&mut preface[1..]).await?;
    Ok(preface == *PREFACE)
}
