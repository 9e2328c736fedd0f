//! The direct causes of the events in a trace.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::event::Event;
use crate::disk::DiskEvent;
use crate::host::Host;

/// A millisecond at a host. The events in it belong to one step, so the trace cannot tell which of
/// them caused which.
pub(super) type Step = (Duration, Host);

/// The links between the events of a trace, by their indices.
pub(super) struct Causes {
    /// The send of each arrival, the start of each finished commit, the request's arrival for each
    /// reply, and the invocation of each return.
    origins: Vec<Option<usize>>,
    /// The arrival of each send, and the end of each commit.
    ends: BTreeMap<usize, usize>,
    steps: BTreeMap<Step, Vec<usize>>,
}

impl Causes {
    pub(super) fn new(events: &[(Duration, Event)]) -> Self {
        let mut origins = Vec::new();
        let mut ends = BTreeMap::new();
        let mut steps = BTreeMap::<_, Vec<_>>::new();
        let mut commits = BTreeMap::<_, VecDeque<_>>::new();
        let mut requests = BTreeMap::new();
        let mut invocations = BTreeMap::new();

        for (index, (time, event)) in events.iter().enumerate() {
            if let Some(host) = event.host() {
                steps.entry((*time, host)).or_default().push(index);
            }

            let origin = match event {
                Event::Invoke { invoked, .. } => {
                    invocations.insert(invoked, index);
                    None
                }
                Event::Return { invoked, .. } => invocations.get(invoked).copied(),
                Event::Send { from, to, message } if message.is_reply => {
                    requests.get(&(to, from, &message.call)).copied()
                }
                Event::Arrive { send, .. } => {
                    ends.insert(*send, index);
                    if let Event::Send { from, to, message } = &events[*send].1
                        && !message.is_reply
                    {
                        requests.insert((from, to, &message.call), index);
                    }
                    Some(*send)
                }
                Event::Commit { host, stage, .. } => {
                    let pending = commits.entry(host).or_default();
                    if *stage == DiskEvent::Started {
                        pending.push_back(index);
                        None
                    } else {
                        let start = pending.pop_front();
                        if let Some(start) = start {
                            ends.insert(start, index);
                        }
                        start
                    }
                }
                _ => None,
            };
            origins.push(origin);
        }

        Self {
            origins,
            ends,
            steps,
        }
    }

    /// Returns the event that started what the event at `index` completes.
    pub(super) fn origin(&self, index: usize) -> Option<usize> {
        self.origins[index]
    }

    /// Returns the arrival of a message, or the end of a commit, if the trace has it.
    pub(super) fn end(&self, start: usize) -> Option<usize> {
        self.ends.get(&start).copied()
    }

    pub(super) fn events_in(&self, step: Step) -> &[usize] {
        self.steps.get(&step).map_or(&[], Vec::as_slice)
    }
}
