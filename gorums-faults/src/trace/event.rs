//! The events of a run.

use std::time::Duration;

use crate::disk::DiskEvent;
use crate::fault::Fault;
use crate::host::Host;
use crate::text::escape;

pub(crate) enum Event {
    /// `invoked` is the logical time of the invocation, which identifies the operation.
    Invoke {
        host: Host,
        invoked: u64,
        text: String,
    },
    Return {
        host: Host,
        invoked: u64,
        is_lost: bool,
        text: String,
    },
    /// The simulator drops an operation that blocks the check of the progress.
    Cancel {
        host: Host,
    },
    Send {
        from: Host,
        to: Host,
        message: Message,
    },
    /// `send` is the index of the message's `Send` event.
    Arrive {
        host: Host,
        send: usize,
    },
    Commit {
        host: Host,
        stage: DiskEvent,
        changes: String,
    },
    Fact {
        host: Host,
        subject: String,
        value: String,
    },
    Note {
        host: Host,
        text: String,
    },
    Panic {
        host: Host,
        text: String,
    },
    Fault {
        fault: Fault,
        hosts: Vec<Host>,
        /// `None` while the time of the repair is unknown.
        until: Option<Duration>,
        text: String,
        /// The text that follows the duration.
        remark: String,
    },
    Restart {
        host: Host,
    },
    /// The end of a fault, other than by a restart.
    Repair(String),
    /// The start of a phase of the run.
    Phase(&'static str),
}

/// A decoded request or reply.
pub(crate) struct Message {
    pub(super) is_reply: bool,
    pub(super) method: String,
    /// The test's name for a request, if its method has [labels](crate::Simulation::label).
    pub(super) label: Option<String>,
    /// Identifies the call on its connection, as in `Write #7`.
    pub(super) call: String,
    pub(super) content: String,
}

impl Event {
    /// Returns the host at which the event happens. For a fault, that is the first of its hosts.
    pub(super) fn host(&self) -> Option<Host> {
        match self {
            Self::Invoke { host, .. }
            | Self::Return { host, .. }
            | Self::Send { from: host, .. }
            | Self::Arrive { host, .. }
            | Self::Commit { host, .. }
            | Self::Fact { host, .. }
            | Self::Note { host, .. }
            | Self::Panic { host, .. }
            | Self::Cancel { host }
            | Self::Restart { host } => Some(*host),
            Self::Fault { hosts, .. } => hosts.first().copied(),
            Self::Repair(_) | Self::Phase(_) => None,
        }
    }
}

impl Message {
    fn name(&self) -> String {
        let prefix = if self.is_reply { "reply to " } else { "" };
        match &self.label {
            Some(label) => format!("{prefix}{} ({label})", self.call),
            None => format!("{prefix}{}", self.call),
        }
    }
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
            format!("  {from} -> {to}: {} {}", message.name(), message.content)
        }
        Event::Arrive { send, .. } => match &events[*send].1 {
            Event::Send { from, to, message } => format!("  {to} <- {from}: {}", message.name()),
            _ => unreachable!("an arrival refers to a send"),
        },
        Event::Commit {
            host,
            stage,
            changes,
        } => match stage {
            DiskEvent::Started => format!("  {host} starts to commit {changes}"),
            DiskEvent::Written => format!("  {host} commits {changes}"),
            DiskEvent::Lost => format!("  {host} fails to commit {changes}"),
        },
        Event::Fact {
            host,
            subject,
            value,
        } => format!("  {host} states {subject} = {value}"),
        Event::Note { host, text } => format!("  {host}: {text}"),
        Event::Fault {
            until,
            text,
            remark,
            ..
        } => match until.filter(|until| until > time) {
            Some(until) => format!("{text} for {} ms{remark}", (until - *time).as_millis()),
            None => format!("{text}{remark}"),
        },
        Event::Cancel { host } => format!("cancel the slow operation of {host}"),
        Event::Restart { host } => format!("restart {host}"),
        Event::Panic { text, .. } | Event::Repair(text) => text.clone(),
        Event::Phase(text) => (*text).to_owned(),
    };

    format!("{:>6} ms: {}", time.as_millis(), escape(text.trim_end()))
}
