//! A connection on which the server has answered the preface of a direct stream.

use std::io;
use std::sync::Arc;

use tokio::io::AsyncReadExt;

use super::handshake::{Dialled, explain, first_byte, refused};
use crate::net::direct::PREFACE;
use crate::net::io::{BoxedConnection, PingSettings};
use crate::util::Flag;

/// A connection for one direct stream, which finds out itself whether the server is alive.
pub(crate) struct DirectIo {
    pub(crate) connection: BoxedConnection,
    pub(crate) abort: Arc<Flag>,
}

/// The server responded in another protocol, such as HTTP/2.
#[derive(Debug, thiserror::Error)]
#[error("the node answers in another protocol{}", DirectIo::HINT)]
struct NotDirect;

impl Dialled for DirectIo {
    const HINT: &str = "; the server or a proxy may not support direct streams, so try without ManagerBuilder::direct_streams";

    async fn handshake(
        mut connection: BoxedConnection,
        opening: &[u8],
        _: Option<PingSettings>,
    ) -> io::Result<Self> {
        // Another protocol's answer may be shorter than the preface.
        let first = first_byte::<Self>(&mut connection, opening).await?;
        if first != PREFACE[0] {
            return Err(refused(NotDirect));
        }

        let mut preface = [first; PREFACE.len()];
        let read = connection.read_exact(&mut preface[1..]).await;
        read.map_err(explain::<Self>)?;
        if preface != *PREFACE {
            return Err(refused(NotDirect));
        }

        Ok(Self {
            connection,
            abort: Arc::default(),
        })
    }

    fn abort_signal(&self) -> &Arc<Flag> {
        &self.abort
    }
}
