//! Whether a member counts in quorums, and the report of one that does not.

use std::panic::catch_unwind;

use gorums_runtime::status::Problem;
use gorums_runtime::{NodeId, System};

use super::Locked;
use super::acceptor::DISK_WITHOUT_VIEWS;

/// A member's part in its cluster, as far as it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// The stored view lists the disk, or the file has served without views and the member knows none.
    Counts,
    /// Neither this member nor another that it reaches has a view.
    AwaitsInit,
    /// The view has this member's id with another disk.
    AwaitsReplacement,
    /// The view has this member's disk at another address.
    Moved,
    /// The view lacks this member's id.
    Outside,
    /// Most members of the view have files of another epoch.
    Outnumbered,
}

impl Standing {
    pub(super) fn of(locked: &Locked) -> Self {
        let acceptor = &locked.acceptor;
        if locked.is_outnumbered {
            return Self::Outnumbered;
        }
        let Some(view) = acceptor.view.as_ref().or(locked.heard.as_ref()) else {
            return match acceptor.disk_id {
                DISK_WITHOUT_VIEWS => Self::Counts,
                _ => Self::AwaitsInit,
            };
        };

        let own = acceptor.seeds.iter().find(|seed| seed.id == acceptor.id);
        match view.entry(acceptor.id) {
            Some(entry) if entry.disk_id != acceptor.disk_id => Self::AwaitsReplacement,
            Some(entry) if own.is_some_and(|own| own.address != entry.address) => Self::Moved,
            Some(_) => Self::Counts,
            None => Self::Outside,
        }
    }

    /// Shows the standing in the status of `system`, unless the member counts.
    pub(super) fn report(self, system: &System) -> Option<Problem> {
        Some(system.report_problem(self.description()?))
    }

    /// Logs the standing of the member `id`, unless it counts.
    pub(super) fn warn(self, id: NodeId) {
        let Some(description) = self.description() else {
            return;
        };

        // `tracing_subscriber::fmt` panics if stderr is a closed pipe or on a full disk.
        let _ = catch_unwind(|| {
            tracing::warn!(name: "member_unlisted", "member {id} does not count: {description}");
        });
    }

    fn description(self) -> Option<&'static str> {
        Some(match self {
            Self::Counts => return None,
            Self::AwaitsInit => "it knows no view; if the cluster is new, run `init` once",
            Self::AwaitsReplacement => {
                "the view lists another disk for it; check its directory, or run `replace`"
            }
            Self::Moved => {
                "the view lists it at another address; run `replace` with the new one. If the other \
                 members are no majority at their addresses, stop all, and run `restore` on their \
                 files with the new list"
            }
            Self::Outside => {
                "the view does not list it; unless a command is adding it, run `add`, or stop it"
            }
            Self::Outnumbered => {
                "the other members have files of another `init` or `restore`; check all directories. \
                 If a restore has left out this member, start it empty, and run `replace`"
            }
        })
    }
}
