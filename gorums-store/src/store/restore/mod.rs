//! Makes the files of a backup accept each other.

mod error;
mod outcome;
mod overlay;
mod views;

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use gorums_runtime::prost::Message;

use super::StoreError;
use super::file::File;
use super::header::Header;
use super::label::{NO_BACKUP, NO_DISK_ID};
use super::locked_file::{IfMissing, LockedFile};
use super::proto::Label;
use super::shared::SharedStorage;
use crate::ViewRecord;
pub use error::RestoreError;
pub use outcome::{Accepted, Restored};
use overlay::Overlay;
pub use views::{BackupFile, RestoredViews};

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
/// Format 1 files do not name their member, so this function only counts them. For example, if no
/// format 2 file has met founders 2 and 3, it takes any two format 1 files as theirs, even two
/// copies of one file. So take a new backup after all members are upgraded.
///
/// This function notices a missing file only if another file has met that member, or lists it in
/// [`Owner::founders`](super::Owner::founders). Check the members in the result.
///
/// This function refuses files that store a view of `gorums-members`. Use that crate's restore.
///
/// # Errors
///
/// See [`RestoreError`]. All files are verified before the first is changed. Some outdated copies
/// are refused even with [`RestoreOptions::accept_outdated`]; see [`RestoreError::NotABackup`].
pub fn restore(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
) -> Result<Restored, RestoreError> {
    restore_with_views(system, paths, options, refuse_views)
}

/// Makes all checks of [`restore`], and changes no file. Only `gorums-service` may use this.
///
/// # Errors
///
/// Fails if `restore` would.
pub fn check_backup(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
) -> Result<(), RestoreError> {
    check_backup_with_views(system, paths, options, refuse_views)
}

fn refuse_views(files: &[BackupFile]) -> Result<Option<RestoredViews>, RestoreError> {
    match files.iter().find(|file| !file.record.is_empty()) {
        Some(file) => Err(RestoreError::HasViews {
            path: file.path.clone(),
        }),
        None => Ok(None),
    }
}

/// Like [`restore`], for files that may have views. Only `gorums-members` may use this.
///
/// `plan` gets the verified files, which have different members. It does not get files in format 1,
/// or new files without a disk id. If it returns `None`, the restore goes on as without views.
/// Otherwise `plan` has decided that the files are complete, and the chosen ones get its record.
/// The checks for unclosed and outdated files follow in both cases.
///
/// # Errors
///
/// Fails as [`restore`] does, or with the error of `plan`.
///
/// # Panics
///
/// If an index in [`RestoredViews::files`] is out of range. No file has changed then.
pub fn restore_with_views<E: From<RestoreError>>(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
    plan: impl FnOnce(&[BackupFile]) -> Result<Option<RestoredViews>, E>,
) -> Result<Restored, E> {
    let (copies, restored) = check(system, paths, options, plan)?;

    let labels: Vec<Label> = copies.iter().map(|copy| copy.label.clone()).collect();
    for copy in copies {
        copy.accept(&labels)?;
    }
    Ok(restored)
}

/// Makes all checks of [`restore_with_views`], and changes no file. Only `gorums-members` may use
/// this.
///
/// # Errors
///
/// Fails if `restore_with_views` would.
pub fn check_backup_with_views<E: From<RestoreError>>(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
    plan: impl FnOnce(&[BackupFile]) -> Result<Option<RestoredViews>, E>,
) -> Result<(), E> {
    check(system, paths, options, plan).map(drop)
}

/// Verifies a backup. Returns its locked files, and the outcome of their restore.
fn check<E: From<RestoreError>>(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
    plan: impl FnOnce(&[BackupFile]) -> Result<Option<RestoredViews>, E>,
) -> Result<(Vec<Backup>, Restored), E> {
    let Verified {
        mut copies,
        format_1_files,
        unclosed,
    } = verify_all(paths)?;
    validate(system, &copies)?;

    let members: BTreeSet<u32> = copies.iter().map(|copy| copy.label.member).collect();
    let without: BTreeSet<u32> = options
        .without
        .iter()
        .copied()
        .filter(|member| !members.contains(member))
        .collect();
    let covered = members.union(&without).copied().collect();

    let files = views::describe(&copies);
    match plan(&files)? {
        Some(views) => views::assign(&views, &files, &mut copies),
        None => require_all(&copies, &covered, format_1_files)?,
    }

    if !unclosed.is_empty() && !options.accept_unclosed {
        return Err(RestoreError::Unclosed { paths: unclosed }.into());
    }

    let accepted: Vec<Accepted> = copies
        .iter()
        .filter_map(|copy| copy.accepted(&copies))
        .collect();
    if !accepted.is_empty() && !options.accept_outdated {
        let members = accepted.iter().map(|copy| copy.member).collect();
        return Err(RestoreError::Outdated { members }.into());
    }

    let restored = Restored {
        members: members.into_iter().collect(),
        format_1_files,
        without: without.into_iter().collect(),
        accepted,
    };
    Ok((copies, restored))
}

/// The locked files of a backup.
struct Verified {
    copies: Vec<Backup>,
    format_1_files: usize,
    unclosed: Vec<PathBuf>,
}

/// Locks and verifies each file on its own.
fn verify_all(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<Verified, RestoreError> {
    let mut copies = Vec::new();
    let mut format_1_files = 0;
    let mut unclosed = Vec::new();
    let mut seen = HashSet::new();
    let mut first_stamp: Option<(PathBuf, u64)> = None;
    for path in paths {
        let path = path.as_ref();
        if let Ok(canonical) = path.canonicalize() {
            // A second lock would report the file as in use.
            let is_first = seen.insert(canonical);
            if !is_first {
                return Err(RestoreError::mismatch(path, path, "they are one file"));
            }
        }

        let storage = LockedFile::open(path, IfMissing::Fail)
            .map_err(|error| StoreError::open(path, error))?;
        let storage = SharedStorage::new(storage);
        let label = read_label(path, &storage)?;

        let stamp = label.as_ref().map_or(NO_BACKUP, |label| label.backup);
        let (first_path, expected) = first_stamp.get_or_insert_with(|| (path.to_owned(), stamp));
        if stamp != *expected {
            let reason = "they are not from the same `backup` command";
            return Err(RestoreError::mismatch(first_path, path, reason));
        }

        let header = Header::read(&storage).map_err(|error| StoreError::open(path, error))?;
        if !header.was_closed() {
            unclosed.push(path.to_owned());
        }

        match label {
            Some(label) => copies.push(Backup {
                path: path.to_owned(),
                storage,
                label,
                new_record: None,
            }),
            None => format_1_files += 1,
        }
    }

    Ok(Verified {
        copies,
        format_1_files,
        unclosed,
    })
}

/// The risks that an operator accepts in a [`restore`]. Errors refer to the fields as `--without`,
/// `--accept-outdated` and `--accept-unclosed`.
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// The removed or lost members, which need no file. They must never start again.
    pub without: Vec<u32>,
    /// Whether to accept copies that others would reject as [lost state](crate#lost-state).
    ///
    /// **An accepted member forgets what it did after its copy was made.** That is
    /// unsafe; see "Copies from different times" in the repository's `docs/backup.md`.
    pub accept_outdated: bool,
    /// Whether to accept files that their members had not closed, because those were running or
    /// had been killed.
    ///
    /// This is safe if all members were down together while the files were copied. Otherwise it has
    /// the risks of `accept_outdated`.
    pub accept_unclosed: bool,
}

/// One member's verified and locked file.
struct Backup {
    path: PathBuf,
    storage: SharedStorage,
    label: Label,
    /// The view record that the file is to get.
    new_record: Option<Vec<u8>>,
}

impl Backup {
    /// Lists the members that reject this file or have done so, if there are any.
    fn accepted(&self, copies: &[Self]) -> Option<Accepted> {
        let earlier = self
            .label
            .final_witness()
            .map(|witness| witness.member.get());
        let witnesses: BTreeSet<u32> = copies
            .iter()
            .filter(|copy| copy.label.rejects(&self.label))
            .map(|copy| copy.label.member)
            .chain(earlier)
            .collect();
        if witnesses.is_empty() {
            return None;
        }

        Some(Accepted {
            path: self.path.clone(),
            member: self.label.member,
            witnesses: witnesses.into_iter().collect(),
        })
    }

    fn not_a_backup(&self, witness: u32) -> RestoreError {
        RestoreError::NotABackup {
            path: self.path.clone(),
            member: self.label.member,
            witness,
        }
    }

    /// Rewrites the records that reject any of `others`, together with the view record.
    fn accept(self, others: &[Label]) -> Result<(), RestoreError> {
        let mut label = self.label.clone();
        for other in others.iter().filter(|other| self.label.rejects(other)) {
            label.rewind(other);
        }

        if let Some(bytes) = self.new_record {
            label.note_restore();
            label.set_view_record(ViewRecord {
                bytes,
                has_been_listed: true,
            });
        }

        if label != self.label {
            let (file, _) = File::verify(&self.path, self.storage)?;
            file.write_label(&label.encode_to_vec())
                .map_err(|error| StoreError::open(&self.path, error))?;
        }
        Ok(())
    }
}

/// Verifies a file without changing it, and returns its label. Returns `None` for format 1.
fn read_label(path: &Path, storage: &SharedStorage) -> Result<Option<Label>, RestoreError> {
    // redb writes to every file that it opens, so keep its writes in memory.
    let overlay = Overlay::new(storage.clone()).map_err(|error| StoreError::open(path, error))?;
    let (_, encoded) = File::verify(path, overlay)?;

    let label = encoded.map(|encoded| Label::parse(&encoded, path));
    Ok(label.transpose()?)
}

fn validate(system: &str, copies: &[Backup]) -> Result<(), RestoreError> {
    if let Some(copy) = copies.iter().find(|copy| copy.label.system != system) {
        return Err(RestoreError::Foreign {
            path: copy.path.clone(),
            system: copy.label.system.clone(),
        });
    }

    for copy in copies {
        if let Some(witness) = copy.label.mark() {
            return Err(copy.not_a_backup(witness.member.get()));
        }
    }

    for (index, first) in copies.iter().enumerate() {
        for second in &copies[index + 1..] {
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
    let mut missing: BTreeSet<u32> = copies
        .iter()
        .flat_map(|copy| copy.label.records())
        .map(|met| met.member)
        .filter(|id| !covered.contains(id))
        .collect();
    let unmet: BTreeSet<u32> = copies
        .iter()
        .flat_map(|copy| &copy.label.founders)
        .map(|founder| founder.id)
        .filter(|id| !covered.contains(id) && !missing.contains(id))
        .collect();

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
    let left = &first.cluster;
    let right = &second.cluster;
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
/// a member that rejects it. With views, it draws another disk id, so its witness has no record of
/// it.
fn require_history(copy: &Backup, witness: &Backup) -> Result<(), RestoreError> {
    if copy.label.disk_id == NO_DISK_ID
        && witness.label.rejects(&copy.label)
        && !copy.label.has_met(&witness.label)
    {
        return Err(copy.not_a_backup(witness.label.member));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
