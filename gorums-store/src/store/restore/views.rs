//! The part of a restore that `gorums-members` decides.

use std::path::PathBuf;

use super::Backup;

/// A verified file of a backup. Only `gorums-members` may use this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupFile {
    /// The file's path.
    pub path: PathBuf,
    /// The member that the file belongs to.
    pub member: u32,
    /// The file's [disk id](crate::StoredViews::disk_id).
    pub disk_id: u64,
    /// The bytes of the file's [`ViewRecord`](crate::ViewRecord), or none.
    pub record: Vec<u8>,
}

/// The view record after a restore. Only `gorums-members` may use this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoredViews {
    /// The encoded record, whose view lists the `files`.
    pub record: Vec<u8>,
    /// The indexes of the [`BackupFile`]s that get the record.
    pub files: Vec<usize>,
}

/// Describes the copies that a view can list. A new file has drawn no disk id yet, and must not
/// pass for its member's file with the disk id 0.
pub(super) fn describe(copies: &[Backup]) -> Vec<BackupFile> {
    let listable = copies.iter().filter(|copy| !copy.label.is_new());
    let files = listable.map(|copy| BackupFile {
        path: copy.path.clone(),
        member: copy.label.member,
        disk_id: copy.label.disk_id,
        record: copy.label.view_record.clone(),
    });
    files.collect()
}

/// Gives the record to the chosen `copies`, whose descriptions are `files`. Writes no file.
pub(super) fn assign(views: &RestoredViews, files: &[BackupFile], copies: &mut [Backup]) {
    let members: Vec<u32> = views.files.iter().map(|&at| files[at].member).collect();
    for copy in copies {
        if members.contains(&copy.label.member) {
            copy.new_record = Some(views.record.clone());
        }
    }
}
