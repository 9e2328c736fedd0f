//! The ways in which users write a handler that sends, reads or echoes rows.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gorums_runtime::DetachedSink;
use tests::generated::rows::Row;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::fixture::{Call, Handled, Sink, panic_quietly, row};

/// The number of rows in a complete stream.
pub(super) const ROWS: u32 = 20;

/// The time between two rows.
pub(super) const PACE: Duration = Duration::from_millis(100);

/// The number of rows that precede a panic, or the pause of a stored stream.
const FIRST_ROWS: u32 = 4;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Idiom {
    /// `send(..).await?`
    Propagate,
    /// Leaves its loop at an error, and returns `Ok`.
    Break,
    /// Returns `Ok` from a `select!` on `cancelled()`.
    Select,
    /// Checks `is_cancelled()` before each row, and returns `Ok`.
    Check,
    /// Awaits nothing but its streams.
    Tight,
    /// Moves its streams to a task.
    Spawn,
    /// Stores its streams, which then stay unused for a long time.
    Store,
}

impl Idiom {
    pub(super) const ALL: [Self; 7] = [
        Self::Propagate,
        Self::Break,
        Self::Select,
        Self::Check,
        Self::Tight,
        Self::Spawn,
        Self::Store,
    ];

    /// Returns whether the handler waits between two rows.
    pub(super) fn pauses(self) -> bool {
        !matches!(self, Self::Break | Self::Tight)
    }
}

/// The end of a call, as its handler saw it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Seen {
    Completion,
    /// The handler stopped early, and its next `send` failed.
    Interruption,
    /// The handler stopped early, but its sink accepted another reply.
    OpenSink,
}

pub(super) struct Handler {
    pub(super) idiom: Idiom,
    pub(super) releases: bool,
    pub(super) panics: bool,
    pub(super) row_bytes: usize,
    /// Ends the pause of [`Idiom::Store`].
    pub(super) resume: CancellationToken,
    pub(super) seen: OnceLock<Seen>,
}

impl Handler {
    pub(super) async fn handle(self: Arc<Self>, call: Call, sink: Option<&Sink>) -> Handled {
        if self.releases {
            call.ctx.release();
        }
        if let Some(sink) = sink
            && !self.idiom.pauses()
        {
            sink.set_buffer_limit(self.row_bytes);
        }

        let ctx = call.ctx.clone();
        let transfer = Transfer {
            handler: Arc::clone(&self),
            call,
            rows: 0,
            is_complete: false,
        };
        if !matches!(self.idiom, Idiom::Spawn | Idiom::Store) {
            return transfer.run(sink).await;
        }

        let task = tokio::spawn(transfer.run_detached(sink.map(Sink::detach)));
        if sink.is_some() {
            // The task starts to wait for a request while the handler still runs.
            yield_now().await;
            yield_now().await;
            return Ok(0);
        }

        tokio::select! {
            biased;
            handled = join(task) => handled,
            () = ctx.cancelled() => Err(Status::cancelled("the import was cancelled")),
        }
    }
}

async fn join(task: JoinHandle<Handled>) -> Handled {
    task.await
        .map_err(|_| Status::internal("the task panicked"))?
}

struct Transfer {
    handler: Arc<Handler>,
    call: Call,
    rows: u32,
    is_complete: bool,
}

impl Transfer {
    async fn run_detached(self, sink: Option<DetachedSink<Row>>) -> Handled {
        let rows = self.run(sink.as_deref()).await?;
        if let Some(sink) = sink {
            sink.finish();
        }
        Ok(rows)
    }

    async fn run(mut self, sink: Option<&Sink>) -> Handled {
        let ctx = self.call.ctx.clone();
        let result = match self.handler.idiom {
            Idiom::Break => self.all_rows(sink).await.or(Ok(())),
            Idiom::Select => tokio::select! {
                biased;
                () = ctx.cancelled() => Ok(()),
                result = self.all_rows(sink) => result,
            },
            _ => self.all_rows(sink).await,
        };

        if let Err(status) = &result {
            assert_eq!(status.code(), Code::Cancelled);
        }

        let seen = match sink {
            _ if self.is_complete => Seen::Completion,
            Some(sink) if sink.send(row(0)).await.is_ok() => Seen::OpenSink,
            _ => Seen::Interruption,
        };
        self.handler.seen.set(seen).expect("a single call");
        result.map(|()| self.rows)
    }

    async fn all_rows(&mut self, sink: Option<&Sink>) -> Result<(), Status> {
        while !self.is_complete {
            match self.handler.idiom {
                _ if self.handler.panics && self.rows == FIRST_ROWS => panic_quietly(),
                Idiom::Store if self.rows == FIRST_ROWS => self.handler.resume.cancelled().await,
                Idiom::Check if self.call.ctx.is_cancelled() => break,
                _ => {}
            }
            self.next_row(sink).await?;
        }
        Ok(())
    }

    async fn next_row(&mut self, sink: Option<&Sink>) -> Result<(), Status> {
        let next = match &mut self.call.requests {
            Some(requests) => requests.message().await?,
            None => (self.rows < ROWS).then(|| row(self.handler.row_bytes)),
        };
        let Some(row) = next else {
            self.is_complete = true;
            return Ok(());
        };

        if let Some(sink) = sink {
            sink.send(row).await?;
        }
        self.rows += 1;

        if self.handler.idiom.pauses() {
            // A reader is faster than its client, so that it also waits for requests.
            let is_reader = self.call.requests.is_some();
            sleep(if is_reader { PACE / 4 } else { PACE }).await;
        }
        Ok(())
    }
}
