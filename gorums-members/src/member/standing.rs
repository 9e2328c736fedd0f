//! Whether a member counts in quorums, and the report of one that does not.

use gorums_runtime::System;
use gorums_runtime::status::Problem;

use super::Locked;
use super::acceptor::DISK_WITHOUT_VIEWS;

/// A member's part in its cluster, as far as it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// The stored view lists the disk, or the file has served without views and has stored none.
    Counts,
    /// Neither this member nor another that it reaches has a view.
    AwaitsInit,
    /// The view has this member's id with another disk.
    AwaitsReplacement,
    /// The view lacks this member's id.
    Outside,
}

impl Standing {
    pub(super) fn of(locked: &Locked) -> Self {
        let acceptor = &locked.acceptor;
        if acceptor.view.is_none() && acceptor.disk_id == DISK_WITHOUT_VIEWS {
            return Self::Counts;
        }
        let Some(view) = acceptor.view.as_ref().or(locked.heard.as_ref()) else {
            return Self::AwaitsInit;
        };

        match view.entry(acceptor.id) {
            Some(entry) if entry.disk_id == acceptor.disk_id => Self::Counts,
            Some(_) => Self::AwaitsReplacement,
            None => Self::Outside,
        }
    }

    /// Shows the standing in the status of `system`, unless the member counts.
    pub(super) fn report(self, system: &System) -> Option<Problem> {
        let description = match self {
            Self::Counts => return None,
            Self::AwaitsInit => "it knows no view; if the cluster is new, run `init` once",
            Self::AwaitsReplacement => {
                "the view lists another disk for it; check its directory, or run `replace`"
            }
            Self::Outside => "the view does not list it; run `add`, or stop it",
        };
        Some(system.report_problem(description))
    }
}
