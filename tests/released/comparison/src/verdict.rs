//! Decides whether a workload has become worse.

use std::fmt;

use workloads::{Kind, Record, Workload};

/// The failures that an activity may have if it had none before.
const MAX_NEW_FAILURES: u32 = 2;

/// The time by which an activity may exceed twice its earlier time.
const SLACK_MS: u32 = 200;

/// A figure of one activity that has become worse.
#[derive(Debug, PartialEq)]
pub(crate) struct Regression {
    pub(crate) activity: usize,
    pub(crate) measure: Measure,
    before: u32,
    now: u32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Measure {
    Failures,
    Latency,
    Duration,
    /// The time from the start of the first bulk transfer on a link to the end of the last.
    BulkDuration,
    Requests,
}

impl Measure {
    /// Returns the highest figure that is not worse than `before`.
    fn limit(self, before: u32) -> u32 {
        match self {
            Self::Failures => MAX_NEW_FAILURES,
            Self::Latency | Self::Duration | Self::BulkDuration => 2 * before + SLACK_MS,
            Self::Requests => before + before / 4,
        }
    }
}

/// Returns the regressions of the activities that had no failures `before`.
pub(crate) fn regressions(workload: &Workload, before: &Record, now: &Record) -> Vec<Regression> {
    let mut regressions = Vec::new();
    for (index, activity) in workload.activities.iter().enumerate() {
        let (old, new) = (before.outcomes[index], now.outcomes[index]);
        if old.failures > 0 {
            continue;
        }
        let mut check = |measure: Measure, before, now| {
            if now > measure.limit(before) {
                regressions.push(Regression {
                    activity: index,
                    measure,
                    before,
                    now,
                });
            }
        };
        let unsent = unsent_events(workload, activity.kind, now);
        check(
            Measure::Failures,
            old.failures,
            new.failures.saturating_sub(unsent),
        );
        check(Measure::Requests, old.requests, new.requests);
        let transfers = bulk_transfers(workload, activity.client);
        if !transfers.contains(&index) {
            // Long polls start when their first read ends, so an earlier start meets other traffic.
            let is_poll = matches!(activity.kind, Kind::LongPolls { .. });
            if !is_poll || new.duration_ms > old.duration_ms {
                check(Measure::Latency, old.latency_ms, new.latency_ms);
            }
            check(Measure::Duration, old.duration_ms, new.duration_ms);
        } else if transfers[0] == index
            && transfers
                .iter()
                .all(|&it| before.outcomes[it].failures == 0)
        {
            let span = |record| span_ms(workload, &transfers, record);
            check(Measure::BulkDuration, span(before), span(now));
        }
    }
    regressions
}

/// Returns the events that watches may miss because their writes failed, which counts at the writer.
fn unsent_events(workload: &Workload, kind: Kind, record: &Record) -> u32 {
    let writer =
        (workload.activities.iter()).position(|it| matches!(it.kind, Kind::Publish { .. }));
    match (kind, writer) {
        (Kind::Watches { watches, .. }, Some(writer)) => watches * record.outcomes[writer].failures,
        _ => 0,
    }
}

/// Returns the activities that may trade places on the link of `client`.
fn bulk_transfers(workload: &Workload, client: usize) -> Vec<usize> {
    let is_bulk = |kind| {
        matches!(
            kind,
            Kind::Reads { .. } | Kind::Writes { .. } | Kind::Downloads { .. } | Kind::Upload { .. }
        )
    };
    let activities = workload.activities.iter().enumerate();
    let transfers = activities.filter(|(_, it)| it.client == client && is_bulk(it.kind));
    transfers.map(|(index, _)| index).collect()
}

fn span_ms(workload: &Workload, activities: &[usize], record: &Record) -> u32 {
    let start = |index: &usize| workload.activities[*index].start_ms;
    let end = |index: &usize| start(index) + record.outcomes[*index].duration_ms;
    activities.iter().map(end).max().unwrap_or(0) - activities.iter().map(start).min().unwrap_or(0)
}

impl fmt::Display for Regression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            activity,
            measure,
            before,
            now,
        } = self;
        write!(
            f,
            "{measure:?} of activity {activity} rose from {before} to {now}"
        )
    }
}

#[cfg(test)]
mod tests {
    use workloads::{Activity, Pace};

    use super::*;

    /// Compares the records of small calls beside two uploads.
    fn measures(before: &str, now: &str) -> Vec<Measure> {
        let pace = Pace {
            calls: 10,
            interval_ms: 10,
            timeout_ms: None,
        };
        let upload = Kind::Upload {
            chunks: 10,
            bytes: 10,
        };
        let kinds = [Kind::SmallCalls { pace }, upload, upload];
        let workload = Workload {
            activities: kinds
                .map(|kind| Activity {
                    client: 0,
                    start_ms: 1000,
                    kind,
                })
                .into(),
            ..Workload::draw(0)
        };
        let [before, now] = [before, now].map(|it| it.parse().expect("a record"));
        let found = regressions(&workload, &before, &now);
        found.iter().map(|it| it.measure).collect()
    }

    #[test]
    fn each_measure_fails_just_beyond_its_limit() {
        use Measure::*;

        let before = "0 0/10/100/100 0/10/10/0 0/900/900/0";
        assert_eq!(
            measures(before, "0 2/220/400/125 0/2000/2000/0 0/10/10/0"),
            []
        );
        assert_eq!(
            measures(before, "0 3/221/401/126 0/10/10/0 3/2001/2001/0"),
            [
                Failures,
                Requests,
                Latency,
                Duration,
                BulkDuration,
                Failures
            ]
        );
    }
}
