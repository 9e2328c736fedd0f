//! Records the events of a run, to print or draw them. Recording does not influence the run.

mod diagram;
mod event;
mod format;
mod tap;

use std::cell::{Cell, RefCell};
use std::time::Duration;

use crate::fault::Fault;

pub(crate) use event::Event;
pub(crate) use format::{Formats, show_changes};
pub(crate) use tap::Tap;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Level {
    /// Records only faults.
    Faults,
    /// Records all events.
    Record,
    /// Records all events, and prints them as they happen.
    Print,
}

pub(crate) struct Trace {
    level: Cell<Level>,
    formats: Formats,
    now: Cell<Duration>,
    events: RefCell<Vec<(Duration, Event)>>,
}

pub(crate) struct InjectedFault {
    pub(crate) fault: Fault,
    pub(crate) line: String,
}

impl Trace {
    pub(crate) fn new(level: Level, formats: Formats) -> Self {
        Self {
            level: Cell::new(level),
            formats,
            now: Cell::default(),
            events: RefCell::default(),
        }
    }

    pub(crate) fn set_time(&self, now: Duration) {
        self.now.set(now);
    }

    /// Stops recording details, so that the teardown of a run is not part of its trace.
    pub(crate) fn close(&self) {
        self.level.set(Level::Faults);
    }

    fn is_detailed(&self) -> bool {
        self.level.get() != Level::Faults
    }

    /// Records an event at any level, and returns its index.
    pub(crate) fn record(&self, event: Event) -> usize {
        let mut events = self.events.borrow_mut();
        let index = events.len();
        events.push((self.now.get(), event));
        if self.level.get() == Level::Print {
            println!("{}", event::line(&events, index));
        }
        index
    }

    /// Records an event, unless only faults are recorded.
    pub(crate) fn detail(&self, event: impl FnOnce() -> Event) {
        if self.is_detailed() {
            self.record(event());
        }
    }

    pub(crate) fn faults(&self) -> Vec<InjectedFault> {
        let events = self.events.borrow();
        let faults = events
            .iter()
            .enumerate()
            .filter_map(|(index, (_, event))| match *event {
                Event::Fault { fault, .. } => Some(InjectedFault {
                    fault,
                    line: event::line(&events, index),
                }),
                _ => None,
            });
        faults.collect()
    }

    /// Returns an SVG image. `highlighted` identifies operations, with the offending one last.
    pub(crate) fn diagram(&self, title: &str, highlighted: &[u64]) -> String {
        diagram::Diagram::new(&self.events.borrow(), title, highlighted).to_string()
    }
}
