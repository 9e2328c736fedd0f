//! The kinds of workload in which the current code cannot match every older release. No exception
//! applies against c002395c or a later one.
//!
//! Larger workloads than these meet further conflicts, because the server can tell neither a watch
//! from a download, nor a long poll from a slow read:
//!
//! * Unlike on 73e1716e, a frozen watcher blocks its writer once a quarter of the memory is in use,
//!   and long polls delay other calls once they fill two shares of their address.
//! * Unlike on 2f6c8fcc, downloads and slow reads can take memory that a first burst of large reads
//!   needs, and a stream of large replies gets only an equal share beside downloads.

use gorums_runtime::Transport;
use workloads::{Kind, Record, Workload};

use crate::release::{RELEASES, Release};
use crate::verdict::{self, Baseline, Measure, Regression};

/// A reason why a regression is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exception {
    /// The expected replies of a client's long polls exceed the memory budget, so its later calls
    /// wait for up to a second. 73e1716e started all handlers, and failed as many slow reads.
    PollsBeyondTheBudget,
    /// Reads hold half of the memory budget, so a plain gRPC sink buffers only 1 MiB. The deeper
    /// buffers of 73e1716e let paused downloads block other calls.
    WatchWhileMemoryIsShort,
    /// The release failed reads that now succeed, and other calls wait behind their replies.
    BehindReadsThatUsedToFail,
    /// 73e1716e ended a download sooner, because later scans waited for all of it.
    DownloadSharesWithScans,
    /// The events of a watch were fresher, because its writer waited instead.
    WatchBuffersForItsWriter,
    /// Plain gRPC calls time out on a full link in every release, but in some workloads more often
    /// since c002395c. This is no conflict but a known loss, and it must not grow.
    GrpcTimeoutsOnAFullLink,
}

/// Returns the exception for a `regression` of a stream workload against `release`, whose record is
/// `before`. `strict` is the record of c002395c.
pub(crate) fn find_for_streams(
    workload: &stream_workloads::Workload,
    regression: &Regression,
    release: Release,
    before: &Record,
    strict: &Record,
    now: &Record,
) -> Option<Exception> {
    use stream_workloads::Kind::{Scans, Watches};

    // The first activity is the burst of scans, or the writer.
    let old = before.outcomes[0];
    let new = now.outcomes[0];
    let has_gained = new.failures < old.failures || new.latency_ms < old.latency_ms;
    let is_trade = has_gained && regression.measure != Measure::Failures;
    let is_known_loss = workload.transport == Transport::Grpc
        && (1..new.failures).contains(&old.failures)
        && new.failures <= strict.outcomes[0].failures;

    match workload.activities[regression.activity].kind {
        Scans { calls: 1, .. } if is_trade && release == RELEASES[0] => {
            Some(Exception::DownloadSharesWithScans)
        }
        Watches { .. } if is_trade => Some(Exception::WatchBuffersForItsWriter),
        _ if is_known_loss => Some(Exception::GrpcTimeoutsOnAFullLink),
        _ => None,
    }
}

/// Returns the exception for a `regression` against the record `before`. `released` has the records
/// of the releases before c002395c.
pub(crate) fn find(
    workload: &Workload,
    regression: &Regression,
    before: &Record,
    released: &[&Record],
    now: &Record,
) -> Option<Exception> {
    let index = regression.activity;
    let (activity, outcome) = (workload.activities[index], now.outcomes[index]);
    let matches_a_release = || {
        released.iter().any(|other| {
            let regressions = verdict::regressions(workload, Baseline::Older, other, now);
            outcome.failures <= other.outcomes[index].failures
                && regressions.iter().all(|it| it.activity != index)
        })
    };
    let budget = (workload.memory_budget_mib as u64) << 20;
    if workload.transport == Transport::Grpc {
        let is_short =
            matches!(activity.kind, Kind::Publish { .. }) && read_bytes(workload) > budget / 2;
        return (is_short && matches_a_release()).then_some(Exception::WatchWhileMemoryIsShort);
    }

    let (mut all_polls, mut has_mended_reads) = (0, false);
    for (index, neighbour) in workload.activities.iter().enumerate() {
        match neighbour.kind {
            _ if neighbour.client != activity.client => {}
            Kind::LongPolls { polls, .. } => all_polls += u64::from(polls),
            Kind::Reads { .. } => {
                has_mended_reads |= now.outcomes[index].failures < before.outcomes[index].failures;
            }
            _ => {}
        }
    }
    // 2f6c8fcc escapes this wait only if small replies happen to lower the expected size first.
    let is_one_wait = matches!(activity.kind, Kind::LongPolls { .. })
        && regression.measure == Measure::Latency
        && outcome.latency_ms < 1000;
    let expected_bytes = max_expected_bytes(workload);
    if all_polls * expected_bytes > budget && (is_one_wait || matches_a_release()) {
        Some(Exception::PollsBeyondTheBudget)
    } else if has_mended_reads && matches_a_release() {
        Some(Exception::BehindReadsThatUsedToFail)
    } else {
        None
    }
}

/// Returns the largest reply of the method that long polls and concurrent reads share.
fn max_expected_bytes(workload: &Workload) -> u64 {
    let sizes = workload.activities.iter().map(|it| match it.kind {
        Kind::LongPolls { bytes, .. }
        | Kind::Reads {
            bytes,
            is_ordered: false,
            ..
        } => bytes,
        _ => 0,
    });
    sizes.max().unwrap_or(0).into()
}

/// Returns the size of the replies to all reads that can be in flight at once.
fn read_bytes(workload: &Workload) -> u64 {
    let sizes = workload.activities.iter().map(|it| match it.kind {
        Kind::Reads {
            calls,
            in_flight,
            bytes,
            ..
        } => u64::from(calls.min(in_flight) * bytes),
        _ => 0,
    });
    sizes.sum()
}
