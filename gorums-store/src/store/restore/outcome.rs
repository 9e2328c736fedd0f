//! The outcome of a restore, and its text for the operator.

use std::fmt;
use std::path::PathBuf;

/// The outcome of a [`restore`](crate::restore). Its text is meant for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restored {
    /// The members that the files name.
    pub members: Vec<u32>,
    /// The number of files in format 1, which do not name their member.
    pub format_1_files: usize,
    /// The members in [`RestoreOptions::without`] that have no file.
    ///
    /// [`RestoreOptions::without`]: crate::RestoreOptions::without
    pub without: Vec<u32>,
    /// The outdated files.
    pub accepted: Vec<Accepted>,
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.members.is_empty() {
            writeln!(f, "the files cover {}", list(&self.members))?;
        }
        if self.format_1_files > 0 {
            let count = self.format_1_files;
            writeln!(
                f,
                "files in format 1: {count}; they name no member, so check that none is missing"
            )?;
        }

        for member in &self.without {
            writeln!(f, "member {member} has no file; never start it again")?;
        }
        let files = self.members.len() + self.format_1_files;
        if !self.without.is_empty() && self.without.len() >= files {
            writeln!(
                f,
                "warning: these files are not a majority, unless some of the other members had been removed"
            )?;
        }

        for copy in &self.accepted {
            writeln!(f, "{copy}")?;
        }
        write!(f, "the files are ready")
    }
}

/// Returns "member 1" or "members 1, 2".
pub(super) fn list(members: &[u32]) -> String {
    let ids: Vec<String> = members.iter().map(u32::to_string).collect();
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("member{plural} {}", ids.join(", "))
}

/// A file that [`restore`](crate::restore) accepted although other members had seen a later
/// state. Its text is meant for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Accepted {
    /// The file's path.
    pub path: PathBuf,
    /// The member that the file belongs to.
    pub member: u32,
    /// The members that had seen a later state.
    pub witnesses: Vec<u32>,
}

impl fmt::Display for Accepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "accepted {}, although {} had seen a later state of member {}",
            self.path.display(),
            list(&self.witnesses),
            self.member
        )
    }
}
