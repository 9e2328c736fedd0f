//! The events of a run.

use std::time::Duration;

use crate::fault::Fault;
use crate::host::Host;

pub(crate) enum Event {
    /// `invoked` is the logical time of the invocation, which identifies the operation.
    Invoke {
        host: Host,
        invoked: u64,
        text: String,
    },
    Return {
        host: Host,
        is_lost: bool,
        text: String,
    },
    Send {
        from: Host,
        to: Host,
        message: Message,
    },
    /// `send` is the index of the message's `Send` event.
    Arrive {
        send: usize,
    },
    Commit {
        host: Host,
        text: String,
    },
    Fault {
        fault: Fault,
        hosts: Vec<Host>,
        until: Duration,
        text: String,
    },
    /// An event that is printed but not drawn.
    Note(String),
}

/// A decoded request or reply.
pub(crate) struct Message {
    pub(super) is_reply: bool,
    pub(super) method: String,
    /// Identifies the message, as in `Write #7`.
    pub(super) name: String,
    pub(super) content: String,
}

/// Formats the event at `index` as a line of the trace.
pub(super) fn line(events: &[(Duration, Event)], index: usize) -> String {
    let (time, event) = &events[index];
    let text = match event {
        Event::Invoke { host, text, .. } => format!("{host} invokes {text}"),
        Event::Return {
            host,
            is_lost: true,
            text,
            ..
        } => format!("{host} gets no outcome for {text}"),
        Event::Return { host, text, .. } => format!("{host} completes {text}"),
        Event::Send { from, to, message } => {
            format!("  {from} -> {to}: {} {}", message.name, message.content)
        }
        Event::Arrive { send } => match &events[*send].1 {
            Event::Send { from, to, message } => format!("  {to} <- {from}: {}", message.name),
            _ => unreachable!("an arrival refers to a send"),
        },
        Event::Commit { text, .. } | Event::Fault { text, .. } | Event::Note(text) => text.clone(),
    };
    format!("{:>6} ms: {}", time.as_millis(), text.trim_end())
}
