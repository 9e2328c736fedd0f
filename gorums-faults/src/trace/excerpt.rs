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
        // A history is checked after its run, which may have gone on long after the failure.
        let has_returned = |index: &usize| matches!(events[*index].1, Event::Return { .. });
        let last = culprits.iter().max().map(|index| events[*index].0);
        let last = last.filter(|_| culprits.last().is_some_and(has_returned));
        let len = events.partition_point(|(time, _)| last.is_none_or(|last| *time <= last));
        let events = &events[..len];
        let faults = latest(events, MAX_FAULTS, |it| matches!(it, Event::Fault { .. }));
        let notes = latest(events, MAX_NOTES, |it| matches!(it, Event::Note { .. }));
        let phases = latest(events, usize::MAX, |it| matches!(it, Event::Phase(_)));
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
        let is_operation = |it: &Event| matches!(it, Event::Invoke { .. } | Event::Return { .. });
        let indices = latest(self.events, MAX_OPERATION_LINES, is_operation).into_iter();
        indices.rev().map(|it| line(self.events, it)).collect()
    }

    /// Returns a line for each shown event, and for each run of other events.
    pub(crate) fn lines(&self) -> Vec<String> {
        let (mut lines, mut next) = (Vec::new(), 0);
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
            indices.into_iter().for_each(|index| self.show(index));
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
            let own = (first..self.events.len())
                .filter(|other| self.events[*other].1.host() == Some(host));
            all.extend(own.take_while(|other| {
                *other == first || !matches!(self.events[*other].1, Event::Invoke { .. })
            }));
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
            let indices = self.causes.events_in(step).to_vec();
            // The fate of these steps' messages and commits explains as much as their causes.
            let shows_effects =
                distance == 0 || indices.iter().any(|it| self.landmarks.contains(it));
            let is_answered = |excerpt: &Self, request| {
                indices
                    .iter()
                    .any(|it| excerpt.causes.origin(*it) == Some(request))
            };
            for &index in &indices {
                let origin = self.causes.origin(index);
                match (&self.events[index].1, origin) {
                    (Event::Send { .. } | Event::Commit { .. }, _) if shows_effects => {
                        let end = self.causes.end(index);
                        self.show_if_it_fits([index, end.unwrap_or(index)]);
                    }
                    (Event::Send { .. }, _) if !self.shown.contains(&index) => continue,
                    // Other operations of the client would look as if they mattered.
                    (Event::Invoke { .. } | Event::Return { .. }, _)
                        if matches!(step.1, Host::Client(_)) && !self.is_culprit(index) =>
                    {
                        continue;
                    }
                    // A request that is answered at once matters only if its reply does.
                    (Event::Arrive { .. }, _) if !shows_effects && is_answered(self, index) => {
                        continue;
                    }
                    (Event::Arrive { .. }, _) => {}
                    _ => drop(self.show_if_it_fits([index; 2])),
                }
                if let Some(origin) = origin
                    && distance < MAX_DISTANCE
                    && self.show_if_it_fits([origin, index])
                {
                    queue.extend(self.step(origin).map(|step| (distance + 1, step)));
                }
            }
        }
    }

    fn is_culprit(&self, index: usize) -> bool {
        let mut culprits = self.culprits.iter();
        culprits.any(|it| *it == index || self.causes.origin(*it) == Some(index))
    }
}

/// Returns the indices of the last `max` events that match.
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
    let operation = |id: &u64| {
        events.iter().rposition(|(_, event)| {
            matches!(event, Event::Invoke { invoked, .. } | Event::Return { invoked, .. } if invoked == id)
        })
    };
    match focus {
        Focus::Operations(ids) => ids.iter().filter_map(operation).collect(),
        Focus::Fact(fact) => {
            let is_on_it =
                |it: &Event| matches!(it, Event::Fact { subject, .. } if subject == fact);
            let statements = latest(events, usize::MAX, is_on_it);
            statements
                .last()
                .into_iter()
                .chain(statements.first())
                .copied()
                .collect()
        }
        Focus::End => latest(events, 1, |it| matches!(it, Event::Panic { .. })),
    }
}
