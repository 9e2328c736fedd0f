//! Names handlers that block their thread.

use std::ptr;
use std::time::{Duration, Instant};

use crate::observe::telemetry;
use crate::rpc::MethodDescriptor;

/// For how long a handler may run until it waits, or returns. Meanwhile, other tasks of its thread may stand still.
const LONG: Duration = Duration::from_millis(100);

/// Polls a handler of `method` with `poll`, and reports it if that takes long.
pub(crate) fn watched<T>(method: &MethodDescriptor, poll: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let polled = poll();
    report(method, start.elapsed());
    polled
}

fn report(method: &MethodDescriptor, time: Duration) {
    if time >= LONG {
        telemetry::blocked(method, time);
    }
}

/// Watches handlers that are polled one after the other.
///
/// To read the clock for each would be felt: many take less than a microsecond. It is read before the first and after the last
/// of them, and for each only once it was not clear which one has blocked.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    since: Option<Instant>,
    polled: Polled,
    measures_each: bool,
}

/// The methods whose handlers were polled.
#[derive(Clone, Copy, Debug, Default)]
enum Polled {
    #[default]
    None,
    One(&'static MethodDescriptor),
    Several,
}

impl Watch {
    /// Begins to measure.
    #[inline]
    pub(crate) fn start(&mut self) {
        self.since = Some(Instant::now());
        self.polled = Polled::None;
    }

    /// Notes that a handler of `method` was polled.
    #[inline]
    pub(crate) fn note(&mut self, method: &'static MethodDescriptor) {
        self.polled = match self.polled {
            Polled::None => Polled::One(method),
            Polled::One(other) if ptr::eq(other, method) => return,
            _ => Polled::Several,
        };
        if self.measures_each {
            self.stop();
            self.start();
        }
    }

    /// Reports the handler that has blocked, if one has.
    #[inline]
    pub(crate) fn stop(&mut self) {
        let time = self.since.take().map_or(Duration::ZERO, |it| it.elapsed());
        match self.polled {
            Polled::One(method) => report(method, time),
            Polled::Several => self.measures_each |= time >= LONG,
            Polled::None => {}
        }
    }
}
