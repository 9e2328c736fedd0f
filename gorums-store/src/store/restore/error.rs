//! The errors of a restore.

use std::path::{Path, PathBuf};

use super::outcome::list;
use crate::StoreError;
use crate::store::error::ReadError;

/// The error returned by [`restore`](crate::restore).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// A file is missing, in use or too new, or an I/O error occurred.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A file's content is corrupt.
    #[error("{} is damaged: {reason}; copy it again, use another backup, or leave it out and pass --without ID", path.display())]
    #[non_exhaustive]
    Damaged {
        /// The file's path.
        path: PathBuf,
        /// A description of the damage.
        reason: String,
    },
    /// A file belongs to another kind of system.
    #[error("{} belongs to {system}; restore it with that program", path.display())]
    #[non_exhaustive]
    Foreign {
        /// The file's path.
        path: PathBuf,
        /// The kind of system that the file belongs to.
        system: String,
    },
    /// A file stores a view of `gorums-members`, or a vote on one.
    #[error(
        "{} stores a view of gorums-members; use that crate's restore, which also renews the view",
        path.display()
    )]
    #[non_exhaustive]
    HasViews {
        /// The file's path.
        path: PathBuf,
    },
    /// Two files cannot be part of one backup.
    #[error(
        "cannot restore {} with {}: {reason}; give one file for each member, all from one backup",
        paths[0].display(), paths[1].display()
    )]
    #[non_exhaustive]
    Mismatch {
        /// The files' paths.
        paths: [PathBuf; 2],
        /// The way in which they conflict.
        reason: String,
    },
    /// The files record members that have no file.
    #[error(
        "the backup is incomplete: found no file for {}. Members that start empty can form a quorum and lose writes. Add the \
         missing files, or pass --without ID for each member that was removed or lost, and never start that member again",
        list(members)
    )]
    #[non_exhaustive]
    Incomplete {
        /// The members without a file.
        members: Vec<u32>,
    },
    /// Some files were not closed, and [`RestoreOptions::accept_unclosed`] is not set.
    ///
    /// [`RestoreOptions::accept_unclosed`]: crate::RestoreOptions::accept_unclosed
    #[error(
        "these files were not closed, so their members were running or had been killed: {}. Copies of running members are from \
         different times, so an older write can later replace an acknowledged one. Use another backup, or pass \
         --accept-unclosed, which is safe if all members were down together while the files were copied",
        join(paths)
    )]
    #[non_exhaustive]
    Unclosed {
        /// The files' paths.
        paths: Vec<PathBuf>,
    },
    /// Some copies are outdated, and [`RestoreOptions::accept_outdated`] is not set.
    ///
    /// [`RestoreOptions::accept_outdated`]: crate::RestoreOptions::accept_outdated
    #[error(
        "the copies were made at different times: others have seen a later state of {}. Consensus can then commit conflicting \
         commands, and a register can lose even writes that follow the restore. Use another backup, or read \"Copies from \
         different times\" in docs/backup.md of gorums-rs and pass --accept-outdated",
        list(members)
    )]
    #[non_exhaustive]
    Outdated {
        /// The members with an outdated copy.
        members: Vec<u32>,
    },
    /// Another member rejects a file that has never met that member.
    ///
    /// If member 2 recorded a run that member 1's copy lacks, that copy is outdated. If member 1's
    /// copy also has no record of member 2, it may come from a rejected start in an empty
    /// directory. `restore` therefore refuses it even with `--accept-outdated`. Copies made while
    /// all members are stopped are not outdated.
    ///
    /// A file that [remembers such a rejection](crate#lost-state) is refused even if the witness's
    /// file is not among the copies.
    #[error(
        "{} is not a backup of member {member}: it has never met member {witness}, which has seen a later state; use \
         another copy, or leave this file out and pass --without {member}",
        path.display()
    )]
    #[non_exhaustive]
    NotABackup {
        /// The file's path.
        path: PathBuf,
        /// The member that the file belongs to.
        member: u32,
        /// The member that has seen a later state.
        witness: u32,
    },
}

impl RestoreError {
    pub(super) fn mismatch(first: &Path, second: &Path, reason: impl Into<String>) -> Self {
        Self::Mismatch {
            paths: [first.to_owned(), second.to_owned()],
            reason: reason.into(),
        }
    }
}

fn join(paths: &[PathBuf]) -> String {
    let paths: Vec<String> = paths
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    paths.join(", ")
}

impl From<ReadError> for RestoreError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Damaged { path, reason } => Self::Damaged { path, reason },
            ReadError::Other(error) => Self::Store(error),
        }
    }
}
