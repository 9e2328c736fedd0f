//! Selects the part of a trace that explains a failure.
//!
//! Nearly every earlier event precedes a failure causally, so that order alone selects too much. An
//! excerpt has the *landmarks*, which are the faults, the notes and the events that conflict. Then
//! it adds their nearest causes for as long as they fit on a screen.

use std::collections::BTreeSet;
use std::time::Duration;

use super::causes::{Causes, Step};
use super::event::{Event, line};
use crate::host::Host;

/// The number of distinct times up to which causes are added.
const MAX_COLUMNS: usize = 60;

/// The number of the latest faults, and of the latest notes, that are landmarks.
const MAX_FAULTS: usize = 12;
const MAX_NOTES: usize = 8;

const MAX_OPERATION_LINES: usize = 16;

/// The length of the longest chain of causes, in steps.
const MAX_DISTANCE: usize = 5;

/// The distance at which the chains of notes and faults start, so that they are shorter than those
/// of the failure.
const FAULT_DISTANCE: usize = 3;
const NOTE_DISTANCE: usize = 4;

/// The events in which a failure shows.
pub(crate) enum Focus<'a> {
    /// Operations by the logical time of their invocation, with the offending one last.
    Operations(&'a [u64]),
    /// The subject of a fact with two values.
    Fact(&'a str),
    /// The panic that ended the run, if any.
    End,
}

pub(crate) struct Excerpt<'a> {
    /// The events up to the failure.
    pub(super) events: &'a [(Duration, Event)],
    pub(super) causes: Causes,
    /// The events that conflict, with the offending one last.
    pub(super) culprits: Vec<usize>,
    /// The culprits, faults, notes and phases.
    pub(super) landmarks: BTreeSet<usize>,
    /// The landmarks and their causes.
    pub(super) shown: BTreeSet<usize>,
    /// The times of the shown events, and those at which their faults end.
    pub(super) columns: BTreeSet<Duration>,
}

impl<'a> Excerpt<'a> {
    pub(super) fn new(events: &'a [(Duration, Event)], focus: &Focus<'_>) -> Self {
        let culprits = culprits(events, focus);
        let events = until_failure(events, &culprits);

        let faults = latest(events, MAX_FAULTS, |event| {
            matches!(event, Event::Fault { .. })
        });
        let notes = latest(events, MAX_NOTES, |event| {
            matches!(event, Event::Note { .. })
        });
        let phases = latest(events, usize::MAX, |event| matches!(event, Event::Phase(_)));
        let landmarks = [&*culprits, &faults, &notes, &phases].concat();

        let mut excerpt = Self {
            events,
            causes: Causes::new(events),
            culprits,
            landmarks: landmarks.iter().copied().collect(),
            shown: BTreeSet::new(),
            columns: BTreeSet::new(),
        };
        for &index in &landmarks {
            excerpt.show(index);
        }
        for &index in &faults {
            excerpt.show_repair(index);
        }

        let mut queue = BTreeSet::new();
        for (distance, indices) in [
            (0, excerpt.with_their_messages(&excerpt.culprits)),
            (FAULT_DISTANCE, faults),
            (NOTE_DISTANCE, notes),
        ] {
            let steps = indices.iter().filter_map(|index| excerpt.step(*index));
            queue.extend(steps.map(|step| (distance, step)));
        }
        excerpt.show_causes(queue);
        excerpt
    }

    /// Returns a line for each fault and each of the latest notes.
    pub(crate) fn story(&self) -> Vec<String> {
        let story = (0..self.events.len()).filter(|index| match self.events[*index].1 {
            Event::Fault { .. } => true,
            Event::Note { .. } => self.landmarks.contains(index),
            _ => false,
        });
        story.map(|index| line(self.events, index)).collect()
    }

    /// Returns a line for each of the latest invocations and returns.
    pub(crate) fn operations(&self) -> Vec<String> {
        let indices = latest(self.events, MAX_OPERATION_LINES, |event| {
            matches!(event, Event::Invoke { .. } | Event::Return { .. })
        });
        indices
            .into_iter()
            .rev()
            .map(|index| line(self.events, index))
            .collect()
    }

    /// Returns a line for each shown event, and for each run of other events.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut next = 0;
        for &index in &self.shown {
            if index > next {
                lines.push(format!("{:11}({} folded)", "", index - next));
            }
            lines.push(line(self.events, index));
            next = index + 1;
        }
        lines
    }

    fn step(&self, index: usize) -> Option<Step> {
        let (time, event) = &self.events[index];
        Some((*time, event.host()?))
    }

    fn show(&mut self, index: usize) {
        self.shown.insert(index);
        self.columns.insert(self.events[index].0);
    }

    /// Shows both ends of a message, a commit or an operation, unless they need too many columns.
    fn show_if_it_fits(&mut self, indices: [usize; 2]) -> bool {
        let times = BTreeSet::from(indices.map(|index| self.events[index].0));
        let added = times.difference(&self.columns).count();
        let fits = added == 0 || self.columns.len() + added <= MAX_COLUMNS;
        if fits {
            for index in indices {
                self.show(index);
            }
        }
        fits
    }

    fn show_repair(&mut self, fault: usize) {
        let Event::Fault {
            until: Some(until), ..
        } = self.events[fault].1
        else {
            return;
        };

        for index in fault..self.events.len() {
            if let (time, Event::Restart { .. } | Event::Repair(_)) = self.events[index]
                && time == until
            {
                self.show(index);
            }
        }
    }

    /// Returns `indices`, and the messages that a client sent or received during the operations
    /// among them.
    fn with_their_messages(&self, indices: &[usize]) -> Vec<usize> {
        let mut all = indices.to_vec();
        for &index in indices {
            let (first, host) = match self.events[index].1 {
                Event::Return { host, .. } => (self.causes.origin(index).unwrap_or(index), host),
                Event::Invoke { host, .. } => (index, host),
                _ => continue,
            };

            // Take the client's events up to its next operation.
            for (other, (_, event)) in self.events.iter().enumerate().skip(first) {
                if event.host() != Some(host) {
                    continue;
                }
                if other != first && matches!(event, Event::Invoke { .. }) {
                    break;
                }
                all.push(other);
            }
        }
        all
    }

    /// Shows the steps in `queue` and their causes, nearest first.
    fn show_causes(&mut self, mut queue: BTreeSet<(usize, Step)>) {
        let mut visited = BTreeSet::new();
        while let Some((distance, step)) = queue.pop_first() {
            if !visited.insert(step) {
                continue;
            }

            let (_, host) = step;
            let indices = self.causes.events_in(step).to_vec();
            // The fate of these steps' messages and commits explains as much as their causes.
            let shows_effects =
                distance == 0 || indices.iter().any(|index| self.landmarks.contains(index));

            for &index in &indices {
                match self.events[index].1 {
                    Event::Send { .. } | Event::Commit { .. } if shows_effects => {
                        let end = self.causes.end(index);
                        self.show_if_it_fits([index, end.unwrap_or(index)]);
                    }
                    Event::Send { .. } if !self.shown.contains(&index) => continue,
                    // Other operations of the client would look as if they mattered.
                    Event::Invoke { .. } | Event::Return { .. }
                        if matches!(host, Host::Client(_)) && !self.is_culprit(index) =>
                    {
                        continue;
                    }
                    // A request that is answered at once matters only if its reply does.
                    Event::Arrive { .. }
                        if !shows_effects && self.is_origin_of_any(index, &indices) =>
                    {
                        continue;
                    }
                    // An arrival is shown only together with its send, below.
                    Event::Arrive { .. } => {}
                    _ => {
                        self.show_if_it_fits([index, index]);
                    }
                }

                if let Some(origin) = self.causes.origin(index)
                    && distance < MAX_DISTANCE
                {
                    let is_shown = self.show_if_it_fits([origin, index]);
                    if is_shown && let Some(cause) = self.step(origin) {
                        queue.insert((distance + 1, cause));
                    }
                }
            }
        }
    }

    fn is_origin_of_any(&self, index: usize, others: &[usize]) -> bool {
        others
            .iter()
            .any(|&other| self.causes.origin(other) == Some(index))
    }

    fn is_culprit(&self, index: usize) -> bool {
        self.culprits.contains(&index) || self.is_origin_of_any(index, &self.culprits)
    }
}

/// Cuts off the events after the culprits, if the offending event is a return. A history is checked
/// after its run, which may have gone on long after the failure.
fn until_failure<'a>(
    events: &'a [(Duration, Event)],
    culprits: &[usize],
) -> &'a [(Duration, Event)] {
    if let Some(&offending) = culprits.last()
        && matches!(events[offending].1, Event::Return { .. })
        && let Some(&last) = culprits.iter().max()
    {
        let (end, _) = events[last];
        &events[..events.partition_point(|(time, _)| *time <= end)]
    } else {
        events
    }
}

/// Returns the indices of the last `max` events that match, newest first.
fn latest(
    events: &[(Duration, Event)],
    max: usize,
    matches: impl Fn(&Event) -> bool,
) -> Vec<usize> {
    let indices = (0..events.len()).rev();
    indices
        .filter(|index| matches(&events[*index].1))
        .take(max)
        .collect()
}

/// Finds the events of a focus. An operation is represented by its return, or by its invocation if
/// it has none.
fn culprits(events: &[(Duration, Event)], focus: &Focus<'_>) -> Vec<usize> {
    match focus {
        Focus::Operations(ids) => ids
            .iter()
            .filter_map(|&id| last_event_of(events, id))
            .collect(),
        Focus::Fact(fact) => {
            let statements = latest(
                events,
                usize::MAX,
                |event| matches!(event, Event::Fact { subject, .. } if subject == fact),
            );
            match (statements.last(), statements.first()) {
                (Some(&oldest), Some(&newest)) => vec![oldest, newest],
                _ => Vec::new(),
            }
        }
        Focus::End => latest(events, 1, |event| matches!(event, Event::Panic { .. })),
    }
}

fn last_event_of(events: &[(Duration, Event)], operation: u64) -> Option<usize> {
    events.iter().rposition(|(_, event)| match event {
        Event::Invoke { invoked, .. } | Event::Return { invoked, .. } => *invoked == operation,
        _ => false,
    })
}
