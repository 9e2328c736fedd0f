//! The limits on stragglers, shared by both transports.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use crate::rpc::Deadline;

/// How many stragglers a node may have, and for how long.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StragglerPolicy {
    pub(crate) limit: usize,
    pub(crate) max_lag: Option<Duration>,
    /// Whether metrics report the lag.
    pub(crate) reports_lag: bool,
}

impl StragglerPolicy {
    /// Creates a policy that limits only the number of stragglers.
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            limit,
            max_lag: None,
            reports_lag: false,
        }
    }

    /// Returns the start time of a new straggler: `decided_at`, or else now. Skips reading the
    /// clock if nothing needs it.
    #[inline]
    pub(crate) fn since(&self, decided_at: Option<Instant>) -> Option<Instant> {
        let tracks_lag = self.reports_lag || self.max_lag.is_some();
        match decided_at {
            None if tracks_lag => Some(Instant::now()),
            _ => decided_at,
        }
    }

    /// Returns when a straggler expires: at its call's `deadline`, or after the maximum lag.
    #[inline]
    pub(crate) fn expiry(&self, since: Option<Instant>, deadline: Deadline) -> Option<Instant> {
        match since {
            Some(since) => deadline
                .or_earlier(Deadline::since(since, self.max_lag))
                .instant(),
            None => deadline.instant(),
        }
    }

    /// Returns the error of a straggler that expired at `expiry`.
    pub(crate) fn error(&self, expiry: Instant, deadline: Option<Instant>) -> Status {
        if deadline == Some(expiry) {
            Deadline::exceeded()
        } else {
            self.lag_exceeded()
        }
    }

    /// Returns the error of the oldest straggler beyond the limit.
    pub(crate) fn limit_exceeded(&self) -> Status {
        let limit = self.limit;
        Status::resource_exhausted(format!(
            "the request was cancelled: the node lags more than {limit} calls behind the quorum (straggler_limit)"
        ))
    }

    /// Returns the error of a straggler that has exceeded the maximum lag.
    pub(crate) fn lag_exceeded(&self) -> Status {
        let max_lag = self.max_lag.unwrap_or_default();
        Status::deadline_exceeded(format!(
            "the request was cancelled: the node lags more than {max_lag:?} behind the quorum (max_lag)"
        ))
    }
}
