//! The errors of a store.

use std::fmt;
use std::path::{Path, PathBuf};

use gorums_runtime::NodeId;
use gorums_runtime::errors::SystemError;

use super::label::MAX_FORMAT;
use super::{Owner, deletion};
use crate::{BoxError, DiskFailed};

/// An error that prevents a member from using its file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// The file cannot be opened, for example because of an I/O error or another cluster name. This
    /// does not indicate damage.
    #[error("cannot open {}: {source}", path.display())]
    Open {
        /// The file's path.
        path: PathBuf,
        /// The cause.
        source: BoxError,
    },
    /// The file's content is corrupt.
    ///
    /// This includes a file that is shorter than its header says.
    ///
    /// redb panics on some damage inside a file. `Store::open` then returns this error, but the
    /// panic's message is printed too.
    #[error(
        "{} is damaged: {reason}; its state is lost, so keep this member stopped. Then {remedy}",
        path.display()
    )]
    #[non_exhaustive]
    Damaged {
        /// The file's path.
        path: PathBuf,
        /// A description of the damage.
        reason: String,
        /// The instructions in [`Owner::replacement`].
        remedy: &'static str,
    },
    /// The file has a later format than this version supports.
    #[error(
        "{} has format {format}, but this program supports formats up to {MAX_FORMAT}; use a newer program",
        path.display()
    )]
    Newer {
        /// The file's path.
        path: PathBuf,
        /// The file's format.
        format: u32,
    },
    /// The file belongs to another member or kind of system.
    #[error(
        "{} belongs to member {member} of {system}, not to member {} of {}; give each member its own file",
        path.display(), owner.member, owner.system
    )]
    Foreign {
        /// The file's path.
        path: PathBuf,
        /// The kind of system that the file belongs to.
        system: String,
        /// The member that the file belongs to.
        member: u32,
        /// The expected owner.
        owner: Box<Owner>,
    },
    /// The file is empty or outdated: another member has recorded a later state. Without views, the
    /// witness reports the same if its own file is from an earlier cluster with the same name.
    #[error(
        "{} is not the latest state of member {}: {witness}.\n{}",
        path.display(), owner.member, witness.remedies(owner)
    )]
    Lost {
        /// The file's path.
        path: PathBuf,
        /// The member that recorded the run.
        witness: Witness,
        /// The member whose state is lost.
        owner: Box<Owner>,
    },
    /// A write to the file failed. [`Store::write_failure`](super::Store::write_failure) returns the
    /// I/O error.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file's path.
        path: PathBuf,
        /// The cause.
        source: DiskFailed,
    },
    /// The file was deleted or replaced while the member ran, and the store has
    /// [saved a copy](crate#a-deleted-file).
    #[error("{} was deleted while the member ran; {}", path.display(), deletion::remedy(path, copy))]
    #[non_exhaustive]
    Deleted {
        /// The file's path.
        path: PathBuf,
        /// The path of the copy: `path` itself, or `PATH.deleted` if another file is there.
        copy: PathBuf,
    },
    /// The system already serves, or its server has failed.
    #[error(transparent)]
    System(#[from] SystemError),
}

impl StoreError {
    pub(super) fn open(path: &Path, source: impl Into<BoxError>) -> Self {
        Self::Open {
            path: path.to_owned(),
            source: source.into(),
        }
    }

    pub(super) fn write(path: &Path) -> Self {
        Self::Write {
            path: path.to_owned(),
            source: DiskFailed,
        }
    }
}

/// The error of reading a file. The remedy for damage depends on whether the file is a member's own
/// or a backup, so the caller adds it.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error("{} is damaged: {reason}", path.display())]
    Damaged { path: PathBuf, reason: String },
    #[error(transparent)]
    Other(#[from] StoreError),
}

impl ReadError {
    pub(super) fn damaged(path: &Path, reason: String) -> Self {
        Self::Damaged {
            path: path.to_owned(),
            reason,
        }
    }

    /// Converts an error in the file of `owner`.
    pub(super) fn with_remedy(self, owner: &Owner) -> StoreError {
        match self {
            Self::Damaged { path, reason } => StoreError::Damaged {
                path,
                reason,
                remedy: owner.replacement,
            },
            Self::Other(error) => error,
        }
    }
}

/// The member that reported another member's lost state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Witness {
    pub(super) member: NodeId,
    /// Whether the verdict cannot stem from a wrong directory at the witness.
    pub(super) is_final: bool,
}

impl Witness {
    pub(super) fn new(member: NodeId) -> Self {
        Self {
            member,
            is_final: false,
        }
    }

    fn remedies(self, owner: &Owner) -> String {
        let witness = self.member;
        let replacement = owner.replacement;
        if self.is_final {
            return format!(
                "The file remembers this, so a restart does not help.\n\
                 Put this member's latest file back if you have it. Otherwise {replacement}\n\
                 If most members have only such copies, use `restore`."
            );
        }

        format!(
            "First check that member {witness} uses the right directory, because a file from an earlier cluster with the same name causes this error too.\n\
             If that directory is right, restore this member's latest file if you have it. Otherwise {replacement}\n\
             If you have just restored all members from a backup, instead check that both this member and member {witness} use their restored files."
        )
    }
}

impl fmt::Display for Witness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let member = self.member;
        write!(
            f,
            "member {member} has seen a later state, which may contain acknowledged writes"
        )
    }
}
