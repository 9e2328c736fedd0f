//! Tells who keeps its turn while requests wait behind it.

use std::pin::Pin;
use std::task;
use std::time::Duration;

use tokio::time::{Sleep, sleep};

use crate::observe::telemetry;
use crate::server::handler::Context;

/// How often a stream is looked at on which requests wait. From the second look on, the client is told who keeps its turn.
const INTERVAL: Duration = Duration::from_millis(100);

/// At which look a handler is reported that still keeps its turn: after a second.
const REPORTED: u32 = 11;

/// Watches the handler whose turn it is on a stream. If it waits for a peer whose own handler waits for a request
/// behind it, neither ever ends.
#[derive(Debug, Default)]
pub(super) struct HeldTurn {
    /// When to look again, if requests wait.
    next: Option<Pin<Box<Sleep>>>,
    /// How many looks have seen the handler while requests waited.
    seen: u32,
    /// How many requests waited when the client was told last.
    told: usize,
}

impl HeldTurn {
    /// Notes that another handler has the turn.
    #[inline]
    pub(super) fn pass(&mut self) {
        (self.seen, self.told) = (0, 0);
    }

    /// Whether the handler was reported because it has long had the turn while requests waited.
    #[inline]
    pub(super) fn is_reported(&self) -> bool {
        self.seen >= REPORTED
    }

    /// Looks at the stream when its task is about to sleep, and wakes that task for the next look. Returns whether the
    /// client is to be told that `holder`, if there is one, keeps the turn while that many requests are `waiting`.
    #[inline]
    pub(super) fn look(
        &mut self,
        holder: Option<&Context>,
        waiting: usize,
        cx: &mut task::Context<'_>,
    ) -> bool {
        match (&self.next, holder) {
            (None, None) => false,
            // The timer was polled by this task before, and will wake it.
            (Some(next), _) if !next.is_elapsed() => false,
            (Some(_), None) => {
                *self = Self::default();
                false
            }
            (_, Some(holder)) => {
                let next = self.next.insert(Box::pin(sleep(INTERVAL)));
                // Registers the task.
                let _ = next.as_mut().poll(cx);
                self.seen = self.seen.saturating_add(1);
                if self.seen == REPORTED {
                    report(holder, waiting, cx);
                }
                // Once for all requests that wait, and again when others have come.
                let tell = self.seen > 1 && waiting > self.told;
                if tell {
                    self.told = waiting;
                }
                tell
            }
        }
    }
}

/// Reports a handler that has had the turn for long.
fn report(holder: &Context, waiting: usize, cx: &mut task::Context<'_>) {
    let hint = match holder.poll_released(cx).is_ready() {
        true => "all handlers that the client may have at once run: raise StreamLimits::handlers",
        false => "call ctx.release() before the handler waits for others",
    };
    let (caller, address) = (holder.peer(), holder.peer_address());
    telemetry::kept_turn(holder.method(), caller, address, waiting, hint);
}
