//! Makes the files of a backup accept each other.

use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::path::{Path, PathBuf};

use gorums_runtime::prost::Message;
use redb::StorageBackend;
use redb::backends::{FileBackend, InMemoryBackend};

use super::StoreError;
use super::file::{self, File};
use super::proto::Label;
use crate::BoxError;

const CHUNK_BYTES: u64 = 1 << 20;

/// Verifies that `paths` are a complete backup of `system`, and makes the files accept each other.
/// Blocks the thread.
///
/// Pass the files of all members at once. `system` is their
/// [`Owner::system`](super::Owner::system). Call this only on an operator's request, and on a copy
/// of the backup.
///
/// This only changes each file's records of the other given members. So a member that is not
/// restored still rejects an outdated file, and the restored members still reject an empty one.
/// Files that already accept each other stay unchanged, and so do files in format 1, which have no
/// records. After a crash or a failed write, repeat the call.
///
/// # Errors
///
/// See [`RestoreError`]. All files are verified before the first is changed.
pub fn restore(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
) -> Result<Restored, RestoreError> {
    let mut copies = Vec::new();
    let mut format_1_files = 0;
    let mut seen = HashSet::new();
    for path in paths {
        let path = path.as_ref();
        // A second lock would report the file as in use.
        if path.canonicalize().is_ok_and(|path| !seen.insert(path)) {
            return Err(RestoreError::mismatch(path, path, "they are one file"));
        }
        match Backup::read(path)? {
            Some(copy) => copies.push(copy),
            None => format_1_files += 1,
        }
    }
    validate(system, &copies)?;
    let members: BTreeSet<u32> = copies.iter().map(|copy| copy.label.member).collect();
    let without = &BTreeSet::from_iter(options.without.iter().copied()) - &members;
    require_all(&copies, &(&members | &without), format_1_files)?;

    let accepted = copies.iter().filter_map(|copy| copy.accepted(&copies));
    let accepted: Vec<Accepted> = accepted.collect();
    if !accepted.is_empty() && !options.accept_outdated {
        let members = accepted.iter().map(|copy| copy.member).collect();
        return Err(RestoreError::Outdated { members });
    }
    let labels: Vec<Label> = copies.iter().map(|copy| copy.label.clone()).collect();
    for copy in copies {
        copy.accept(&labels)?;
    }
    Ok(Restored {
        members: members.into_iter().collect(),
        format_1_files,
        without: without.into_iter().collect(),
        accepted,
    })
}

/// The risks that an operator accepts in a [`restore`]. Errors refer to the fields as `--without`
/// and `--accept-outdated`.
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// The removed or lost members, which need no file. They must never start again.
    pub without: Vec<u32>,
    /// Whether to accept copies that others would reject as [lost state](crate#lost-state).
    ///
    /// **An accepted member forgets what it did after its copy was made.** That is
    /// [unsafe](crate#backup-and-restore).
    pub accept_outdated: bool,
}

/// The outcome of a [`restore`]. Its text is meant for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restored {
    /// The members that the files name.
    pub members: Vec<u32>,
    /// The number of files in format 1, which do not name their member.
    pub format_1_files: usize,
    /// The members in [`RestoreOptions::without`] that have no file.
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
        if !self.without.is_empty()
            && self.without.len() >= self.members.len() + self.format_1_files
        {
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
fn list(members: &[u32]) -> String {
    let ids: Vec<String> = members.iter().map(u32::to_string).collect();
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("member{plural} {}", ids.join(", "))
}

/// A file that [`restore`] accepted although other members had seen a later state. Its text is
/// meant for the operator.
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

/// The error returned by [`restore`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// A file is missing, in use or too new, or an I/O error occurred.
    #[error(transparent)]
    Store(StoreError),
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
    /// Some copies are outdated, and [`RestoreOptions::accept_outdated`] is not set.
    #[error(
        "the copies were made at different times: others have seen a later state of {}. Consensus can then commit conflicting \
         commands, and a register can lose even writes that follow the restore. Use another backup, or read \"Copies from \
         different times\" in gorums-store's README and pass --accept-outdated",
        list(members)
    )]
    #[non_exhaustive]
    Outdated {
        /// The members with an outdated copy.
        members: Vec<u32>,
    },
    /// Another member rejects a file that has never met that member. A rejected start leaves such a
    /// file.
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
    fn mismatch(first: &Path, second: &Path, reason: impl Into<String>) -> Self {
        Self::Mismatch {
            paths: [first.to_owned(), second.to_owned()],
            reason: reason.into(),
        }
    }
}

impl From<StoreError> for RestoreError {
    fn from(error: StoreError) -> Self {
        match error {
            // The remedy for a member's own file does not apply to a backup.
            StoreError::Damaged { path, reason } => Self::Damaged { path, reason },
            error => Self::Store(error),
        }
    }
}

/// One member's verified and locked file.
struct Backup {
    path: PathBuf,
    storage: FileBackend,
    label: Label,
}

impl Backup {
    /// Locks and verifies a file without changing it. Returns `None` for format 1.
    fn read(path: &Path) -> Result<Option<Self>, StoreError> {
        let failed = |error| StoreError::open(path, error);
        let storage = file::lock(path, false).map_err(failed)?;
        // redb writes to every file that it opens.
        let (_, label) = File::verify(path, in_memory(&storage).map_err(failed)?)?;
        let Some(label) = label else {
            return Ok(None);
        };
        Ok(Some(Self {
            path: path.to_owned(),
            storage,
            label: Label::parse(&label, path)?,
        }))
    }

    /// Lists the members that reject this file, if there are any.
    fn accepted(&self, copies: &[Self]) -> Option<Accepted> {
        let labels = copies.iter().map(|copy| &copy.label);
        let witnesses = labels.filter(|label| label.rejects(&self.label));
        let witnesses: Vec<u32> = witnesses.map(|label| label.member).collect();
        (!witnesses.is_empty()).then(|| Accepted {
            path: self.path.clone(),
            member: self.label.member,
            witnesses,
        })
    }

    /// Rewrites the records that reject any of `others`.
    fn accept(self, others: &[Label]) -> Result<(), StoreError> {
        let mut label = self.label.clone();
        for other in others.iter().filter(|other| self.label.rejects(other)) {
            label.rewind(other);
        }
        if label != self.label {
            let (file, _) = File::verify(&self.path, self.storage)?;
            file.write_label(&label.encode_to_vec())
                .map_err(|error| StoreError::open(&self.path, error))?;
        }
        Ok(())
    }
}

fn in_memory(storage: &FileBackend) -> Result<InMemoryBackend, BoxError> {
    let (copy, len) = (InMemoryBackend::new(), storage.len()?);
    copy.set_len(len)?;
    for offset in (0..len).step_by(CHUNK_BYTES as usize) {
        let chunk = storage.read(offset, CHUNK_BYTES.min(len - offset) as usize)?;
        copy.write(offset, &chunk)?;
    }
    Ok(copy)
}

fn validate(system: &str, copies: &[Backup]) -> Result<(), RestoreError> {
    if let Some(copy) = copies.iter().find(|copy| copy.label.system != system) {
        return Err(RestoreError::Foreign {
            path: copy.path.clone(),
            system: copy.label.system.clone(),
        });
    }
    for (at, first) in copies.iter().enumerate() {
        for second in &copies[at + 1..] {
            if let Some(reason) = conflict(&first.label, &second.label) {
                return Err(RestoreError::mismatch(&first.path, &second.path, reason));
            }
            require_history(first, second)?;
            require_history(second, first)?;
        }
    }
    Ok(())
}

/// Fails if the files record a member that is not in `covered`.
fn require_all(
    copies: &[Backup],
    covered: &BTreeSet<u32>,
    format_1_files: usize,
) -> Result<(), RestoreError> {
    let labels = || copies.iter().map(|copy| &copy.label);
    let met = labels().flat_map(|label| &label.met).map(|met| met.member);
    let mut missing = &met.collect::<BTreeSet<u32>>() - covered;
    let founders = labels()
        .flat_map(|label| &label.founders)
        .map(|founder| founder.id);
    let unmet = founders.filter(|id| !covered.contains(id) && !missing.contains(id));
    let unmet: BTreeSet<u32> = unmet.collect();
    // A format 1 file can only stand in for an unmet member: a meeting shows that the member had
    // left that format.
    if unmet.len() > format_1_files {
        missing.extend(unmet);
    }
    if missing.is_empty() {
        return Ok(());
    }
    let members = missing.into_iter().collect();
    Err(RestoreError::Incomplete { members })
}

/// Returns the reason why two files cannot be part of one backup, if there is one.
fn conflict(first: &Label, second: &Label) -> Option<String> {
    let (left, right) = (&first.cluster, &second.cluster);
    if first.member == second.member {
        Some(format!("both belong to member {}", first.member))
    } else if left != right && !left.is_empty() && !right.is_empty() {
        // A member that joined later has no cluster name.
        Some(format!("they belong to the clusters {left} and {right}"))
    } else if first.rejects(second) && second.rejects(first) {
        // Within one history, the earlier copy cannot have seen a run that the later copy lacks.
        Some("each has seen a state that the other lacks, so their histories differ".to_owned())
    } else {
        None
    }
}

/// Fails if `witness` rejects `copy`, and `copy` may stem from a start without the member's file.
///
/// Such a start can write data, and can meet members that do not know better. But it never records
/// a member that rejects it.
fn require_history(copy: &Backup, witness: &Backup) -> Result<(), RestoreError> {
    if witness.label.rejects(&copy.label) && !copy.label.has_met(&witness.label) {
        return Err(RestoreError::NotABackup {
            path: copy.path.clone(),
            member: copy.label.member,
            witness: witness.label.member,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
