//! The errors of a backup.

use std::io;
use std::path::{Path, PathBuf};

use gorums_runtime::NodeId;

use crate::{BoxError, Error};

/// The reason why there is no backup. Its text names a setting by its flag.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The operator's settings cannot be used.
    #[error(transparent)]
    Settings(#[from] Error),
    /// The directory has other files, such as those of another backup.
    #[error("{} is not empty; give each backup a new directory", .0.display())]
    NotEmpty(PathBuf),
    /// The directory or one of its files cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    #[non_exhaustive]
    Target {
        /// The directory or the file.
        path: PathBuf,
        /// The cause, such as a full disk.
        source: io::Error,
    },
    /// Too few members answer, or admit the operator.
    #[error("cannot start the backup: {0}")]
    Unavailable(#[source] BoxError),
    /// In each attempt, a pause failed or ended too early, or the members changed.
    #[error("got no consistent copy in {attempts} attempts: {last}")]
    #[non_exhaustive]
    NoConsistentCopy {
        /// The number of attempts.
        attempts: u32,
        /// The failure of the last one.
        #[source]
        last: BoxError,
    },
    /// A member has failed or dropped its snapshot during the download.
    #[error("cannot copy a snapshot: {0}")]
    Download(#[source] BoxError),
    /// A copy does not match the checksums in its member's file.
    #[error(
        "the copy of member {member} is damaged: {reason}. Repeat the backup on another disk; if it fails \
         again, that member's file is damaged, so replace the member"
    )]
    #[non_exhaustive]
    Damaged {
        /// The member.
        member: NodeId,
        /// A description of the damage.
        reason: String,
    },
    /// The files of a service without views have met other members.
    #[error(
        "the backup would lack the members {members:?}; list each current member in --peers, and pass \
         --without ID for each one that was removed or lost"
    )]
    #[non_exhaustive]
    Incomplete {
        /// The members without a file.
        members: Vec<u32>,
    },
    /// A restore would refuse the files for another reason.
    #[error("a restore would refuse the backup: {0}")]
    Refused(#[source] BoxError),
}

impl BackupError {
    pub(super) fn target(path: &Path, source: io::Error) -> Self {
        Self::Target {
            path: path.to_owned(),
            source,
        }
    }

    /// Classifies an error from the verification of `member`'s copy at `path`.
    pub(super) fn of_copy(member: NodeId, path: &Path, error: io::Error) -> Self {
        if error.kind() != io::ErrorKind::InvalidData {
            return Self::target(path, error);
        }

        let reason = error.to_string();
        Self::Damaged { member, reason }
    }
}
