//! The ways in which users write a handler that sends, reads or echoes rows.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::task::{JoinHandle, yield_now};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::fixture::{Call, Handled, panic_quietly, row};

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
    pub(super) async fn handle(self: Arc<Self>, mut call: Call) -> Handled {
        if self.releases {
            call.ctx.release();
        }
        if !self.idiom.pauses() {
            call.sink = call.sink.map(|sink| sink.with_buffer_limit(self.row_bytes));
        }

        let ctx = call.ctx.clone();
        let has_sink = call.sink.is_some();
        let transfer = Transfer {
            handler: Arc::clone(&self),
            call,
            rows: 0,
            is_complete: false,
        };
        if !matches!(self.idiom, Idiom::Spawn | Idiom::Store) {
            return transfer.run().await;
        }

        let task = tokio::spawn(transfer.run());
        if has_sink {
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
    async fn run(mut self) -> Handled {
        let ctx = self.call.ctx.clone();
        let result = match self.handler.idiom {
            Idiom::Break => self.all_rows().await.or(Ok(())),
            Idiom::Select => tokio::select! {
                biased;
                () = ctx.cancelled() => Ok(()),
                result = self.all_rows() => result,
            },
            _ => self.all_rows().await,
        };

        if let Err(status) = &result {
            assert_eq!(status.code(), Code::Cancelled);
        }

        let seen = match &self.call.sink {
            _ if self.is_complete => Seen::Completion,
            Some(sink) if sink.send(row(0)).await.is_ok() => Seen::OpenSink,
            _ => Seen::Interruption,
        };
        self.handler.seen.set(seen).expect("a single call");
        result.map(|()| self.rows)
    }

    async fn all_rows(&mut self) -> Result<(), Status> {
        while !self.is_complete {
            match self.handler.idiom {
                _ if self.handler.panics && self.rows == FIRST_ROWS => panic_quietly(),
                Idiom::Store if self.rows == FIRST_ROWS => self.handler.resume.cancelled().await,
                Idiom::Check if self.call.ctx.is_cancelled() => break,
                _ => {}
            }
            self.next_row().await?;
        }
        Ok(())
    }

    async fn next_row(&mut self) -> Result<(), Status> {
        let next = match &mut self.call.requests {
            Some(requests) => requests.message().await?,
            None => (self.rows < ROWS).then(|| row(self.handler.row_bytes)),
        };
        let Some(row) = next else {
            self.is_complete = true;
            return Ok(());
        };

        if let Some(sink) = &self.call.sink {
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
