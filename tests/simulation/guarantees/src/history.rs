//! The record of a run. Processes, calls and handler runs are identified by their indexes, and
//! times count from the start.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;

use crate::network::Host;
use crate::plan::Plan;

#[derive(Default)]
pub(crate) struct History {
    pub(crate) processes: Vec<Lifetime>,
    pub(crate) calls: Vec<Call>,
    /// In the order in which the handlers started.
    pub(crate) runs: Vec<Run>,
    /// The indices of the runs that enqueued a command inside `release_while`, in that order.
    pub(crate) commands: Vec<usize>,
    pub(crate) disruptions: Vec<Disruption>,
    pub(crate) reports: Vec<Report>,
    /// The disjoint periods in which some task was stalled, in order.
    pub(crate) stalls: Vec<Range<Duration>>,
    pub(crate) silences: Vec<Silence>,
    /// Violations that were evident on the spot, such as a wrong payload.
    pub(crate) violations: Vec<String>,
}

/// One process, from its start to its exit.
#[derive(Debug)]
pub(crate) struct Lifetime {
    pub(crate) host: Host,
    pub(crate) started: Duration,
    pub(crate) limits: StragglerLimits,
    pub(crate) exit: Option<Exit>,
    /// The nodes on which `Manager::shutdown` reported unfinished requests.
    pub(crate) unfinished: Vec<NodeId>,
    /// The final `Node::lost_messages` of each node, including those that were removed.
    pub(crate) lost_messages: BTreeMap<NodeId, usize>,
    /// The errors that `node_errors()` dropped.
    pub(crate) missed_reports: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StragglerLimits {
    pub(crate) max_lag: Option<Duration>,
    pub(crate) stragglers: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Exit {
    pub(crate) is_graceful: bool,
    pub(crate) started: Duration,
    pub(crate) ended: Duration,
    /// The one-way messages that `Manager::shutdown` reported as lost or unconfirmed.
    pub(crate) one_way_left: usize,
}

#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) process: usize,
    pub(crate) nodes: Vec<NodeId>,
    /// Whether a server calls its clients.
    pub(crate) is_reverse: bool,
    /// The handler run that makes the call.
    pub(crate) parent: Option<usize>,
    pub(crate) plan: Plan,
    /// Whether the call may have started after the shutdown of its manager.
    pub(crate) is_late: bool,
    /// Whether a built-in ending has failed because too few nodes were left.
    pub(crate) has_failed_early: bool,
    /// Whether the grace period of a built-in ending has begun, so that its outcome is known.
    pub(crate) has_begun_grace: bool,
    pub(crate) started: Duration,
    pub(crate) end: Option<(Duration, CallEnd)>,
    /// Each reply that the caller saw, with the handler run that sent it.
    pub(crate) replies: Vec<(NodeId, usize)>,
    pub(crate) errors: Vec<NodeError>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallEnd {
    /// A quorum replied, all replies were read, or a one-way call returned. Some nodes may have
    /// errors.
    Completed,
    Failed {
        may_be_handled: bool,
    },
    Dropped,
}

/// One execution of a handler.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) call: usize,
    /// The node to which the caller sent the request.
    pub(crate) node: NodeId,
    pub(crate) process: usize,
    /// The index of the connection that carried the request, if the handler can tell.
    pub(crate) connection: Option<usize>,
    pub(crate) started: Duration,
    pub(crate) end: Option<(Duration, RunEnd)>,
    /// Whether the context was cancelled when the handler ended.
    pub(crate) is_cancelled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunEnd {
    Succeeded,
    Failed,
    Panicked,
    /// The semaphore skipped the request.
    Skipped,
    Cancelled,
}

/// A period in which calls between `host` and `peer` may fail.
#[derive(Debug)]
pub(crate) struct Disruption {
    pub(crate) cause: Cause,
    pub(crate) host: Host,
    /// `None` stands for all hosts.
    pub(crate) peer: Option<Host>,
    /// The only lane that is affected, if any.
    pub(crate) lane: Option<Option<&'static str>>,
    pub(crate) started: Duration,
    pub(crate) ended: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    GracefulRestart,
    Crash,
    LinkReset,
    LinkPause,
    ConnectionReset,
    ConnectionSilence,
    AddressChange,
    StaleDns,
    DnsOutage,
    NodeRemoval,
}

/// The time for which a client kept a silent connection after it had written to it.
#[derive(Debug)]
pub(crate) struct Silence {
    pub(crate) connection: usize,
    pub(crate) started: Duration,
    pub(crate) ended: Duration,
}

/// An item of a process's `node_errors()`.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) process: usize,
    pub(crate) time: Duration,
    pub(crate) error: NodeError,
}

impl Call {
    pub(crate) fn ended(&self) -> Duration {
        self.end.map_or(Duration::MAX, |(time, _)| time)
    }

    pub(crate) fn is_completed(&self) -> bool {
        matches!(self.end, Some((_, CallEnd::Completed)))
    }

    /// Returns whether the caller has left the call's requests to the runtime.
    pub(crate) fn leaves_requests(&self) -> bool {
        match self.end {
            Some((_, CallEnd::Completed)) => true,
            Some((_, CallEnd::Failed { .. })) => self.has_failed_early,
            Some((_, CallEnd::Dropped)) => self.plan.kind.is_one_way() || self.has_begun_grace,
            None => false,
        }
    }

    pub(crate) fn replies_from(&self, node: NodeId) -> usize {
        self.replies
            .iter()
            .filter(|(from, _)| *from == node)
            .count()
    }

    pub(crate) fn failed_on(&self, node: NodeId) -> bool {
        self.errors.iter().any(|error| error.node_id() == node)
    }

    /// Returns whether a one-way call has left its message for `node` to the runtime. The end of
    /// its parent ends only its wait.
    pub(crate) fn is_sent_to(&self, node: NodeId) -> bool {
        let mut errors = self.errors.iter().filter(|error| error.node_id() == node);
        errors.all(|error| self.parent.is_some() && error.code() == Code::Cancelled)
    }
}

impl Run {
    pub(crate) fn ended(&self) -> Duration {
        self.end.map_or(Duration::MAX, |(time, _)| time)
    }

    pub(crate) fn has(&self, expected: RunEnd) -> bool {
        self.end.is_some_and(|(_, end)| end == expected)
    }
}

impl History {
    /// Returns one line for each record, ordered by start time.
    pub(crate) fn timeline(&self) -> Vec<String> {
        fn lines<T: std::fmt::Debug>(
            records: &[T],
            time: fn(&T) -> Duration,
        ) -> impl Iterator<Item = (Duration, String)> {
            let records = records.iter().enumerate();
            records.map(move |(id, record)| (time(record), format!("#{id} {record:?}")))
        }
        let mut all: Vec<_> = lines(&self.processes, |process| process.started)
            .chain(lines(&self.calls, |call| call.started))
            .chain(lines(&self.runs, |run| run.started))
            .chain(lines(&self.disruptions, |disruption| disruption.started))
            .chain(lines(&self.stalls, |stall| stall.start))
            .chain(lines(&self.silences, |silence| silence.started))
            .chain(lines(&self.reports, |report| report.time))
            .collect();
        all.sort_by_key(|(time, _)| *time);
        all.into_iter()
            .map(|(time, line)| format!("{:8.3} {line}", time.as_secs_f64()))
            .collect()
    }
}
