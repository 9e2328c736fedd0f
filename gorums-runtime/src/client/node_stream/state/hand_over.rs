//! Moves the unsent messages of a lane to another lane's stream.

use std::collections::HashMap;

use tokio::time::Instant;

use super::{NeedsOpen, Origin, StreamState, TimerChange, Unacked};
use crate::rpc::Deadline;
use crate::wire::{GrpcFrame, StreamNumber};

/// A message that was taken from its stream before it was sent.
pub(in crate::client::node_stream) struct Unsent {
    frame: GrpcFrame,
    origin: Origin,
    kind: Kind,
}

enum Kind {
    Queued,
    Straggler(Deadline, Option<Instant>),
    Parked,
}

impl StreamState {
    /// Returns `true` if the current stream has been opened, or is being opened.
    pub(in crate::client::node_stream) fn is_started(&self) -> bool {
        self.is_started
    }

    /// Returns `true` if no stream is open, so that no message is queued or in flight.
    pub(in crate::client::node_stream) fn is_idle(&self) -> bool {
        !self.is_started && !self.has_draining()
    }

    /// Ends the current stream, which must not have sent anything, and returns its messages in
    /// order.
    pub(in crate::client::node_stream) fn take_unsent(
        &mut self,
        next: StreamNumber,
    ) -> Vec<Unsent> {
        let times: HashMap<_, _> = self.stragglers.times().collect();
        let mut unsent = Vec::new();
        for (frame, call_id, notifier) in self.queue.take_unsent(next) {
            let mut kind = Kind::Queued;
            let origin = match (notifier, self.requests.remove(call_id)) {
                (Some(notifier), _) => Origin::OneWay(call_id, notifier),
                (None, Some(request)) => {
                    if let Some(&(deadline, decided_at)) = times.get(&call_id) {
                        self.stragglers.end(&self.requests);
                        kind = Kind::Straggler(deadline, decided_at);
                    }
                    Origin::Call(call_id, request)
                }
                (None, None) => continue,
            };
            unsent.push(Unsent {
                frame,
                origin,
                kind,
            });
        }

        unsent.extend(self.parked.drain(..).map(|(frame, origin)| Unsent {
            frame,
            origin,
            kind: Kind::Parked,
        }));

        self.is_started = false;
        self.reset_negotiation();
        self.unacked = Unacked::default();
        unsent
    }

    /// Enqueues a message from another lane. One that was already admitted there may exceed the
    /// capacity.
    pub(in crate::client::node_stream) fn adopt(
        &mut self,
        unsent: Unsent,
    ) -> (NeedsOpen, TimerChange) {
        let Unsent {
            frame,
            origin,
            kind,
        } = unsent;
        if let Kind::Parked = kind {
            return (self.park(frame, origin), TimerChange::Same);
        }

        let call_id = origin.call_id();
        let needs_open = self.send(&frame, origin);
        self.queue.wake();

        match kind {
            Kind::Straggler(deadline, decided_at) => {
                (needs_open, self.detach(call_id, deadline, decided_at))
            }
            _ => (needs_open, TimerChange::Same),
        }
    }
}
