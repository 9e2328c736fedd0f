//! Records the events of a run, to print or draw them. Recording does not influence the run.

mod causes;
mod diagram;
mod event;
mod excerpt;
mod format;
mod tap;

use std::cell::{Cell, RefCell};
use std::time::Duration;

use crate::fault::Fault;

pub(crate) use event::Event;
pub(crate) use excerpt::Focus;
pub(crate) use format::{Formats, show_commit, truncate};
pub(crate) use tap::{Scanned, Tap};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Level {
    /// Records only faults.
    Faults,
    /// Records all events, but not the contents of messages, commits and operations, which may be
    /// large. That is cheap enough for every run, including one that will not repeat.
    Outline,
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

/// The views of a failed run.
pub(crate) struct Explanation {
    /// The number of faults before the failure.
    pub(crate) faults: usize,
    /// A line for each fault and each of the latest notes.
    pub(crate) story: Vec<String>,
    /// A line for each of the latest invocations and returns.
    pub(crate) operations: Vec<String>,
    /// The lines of the trace, with the events that matter least folded.
    pub(crate) excerpt: Vec<String>,
    /// An SVG image of the excerpt.
    pub(crate) diagram: String,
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

    pub(crate) fn now(&self) -> Duration {
        self.now.get()
    }

    /// Stops recording details, so that the teardown of a run is not part of its trace.
    pub(crate) fn close(&self) {
        self.level.set(Level::Faults);
    }

    fn is_detailed(&self) -> bool {
        self.level.get() != Level::Faults
    }

    /// Formats the content of an event, unless the level omits contents.
    pub(crate) fn content(&self, format: impl FnOnce() -> String) -> String {
        match self.level.get() {
            Level::Faults | Level::Outline => String::new(),
            Level::Record | Level::Print => format(),
        }
    }

    /// Adds the operations that an outline has omitted. `describe` takes the logical time of an
    /// invocation, and whether to include the outcome.
    pub(crate) fn describe_operations(&self, describe: impl Fn(u64, bool) -> String) {
        for (_, event) in self.events.borrow_mut().iter_mut() {
            match event {
                Event::Invoke { invoked, text, .. } => *text = describe(*invoked, false),
                Event::Return { invoked, text, .. } => *text = describe(*invoked, true),
                _ => {}
            }
        }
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

    /// Records that the fault at `index` ends now.
    pub(crate) fn end_fault(&self, index: usize) {
        if let (_, Event::Fault { until, .. }) = &mut self.events.borrow_mut()[index] {
            *until = Some(self.now.get());
        }
    }

    pub(crate) fn faults(&self) -> Vec<Fault> {
        let events = self.events.borrow();
        let faults = events.iter().filter_map(|(_, event)| match event {
            Event::Fault { fault, .. } => Some(*fault),
            _ => None,
        });
        faults.collect()
    }

    /// Returns a line for each event.
    pub(crate) fn text(&self) -> String {
        let events = self.events.borrow();
        (0..events.len())
            .map(|index| event::line(&events, index) + "\n")
            .collect()
    }

    pub(crate) fn explain(&self, title: &str, focus: &Focus<'_>) -> Explanation {
        let events = self.events.borrow();
        let excerpt = excerpt::Excerpt::new(&events, focus);
        let faults = excerpt
            .events
            .iter()
            .filter(|(_, event)| matches!(event, Event::Fault { .. }));

        Explanation {
            faults: faults.count(),
            story: excerpt.story(),
            operations: excerpt.operations(),
            excerpt: excerpt.lines(),
            diagram: diagram::Diagram::new(&excerpt, title).to_string(),
        }
    }
}
