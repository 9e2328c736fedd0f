//! Detects the deletion of an open file, and saves its content.
//!
//! On Unix, a deleted file stays usable until it is closed. Its member would keep acknowledging
//! writes that end with the process.

use std::fs::{self, DirBuilder};
use std::io::{self, Read, Seek};
use std::path::{self, Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use redb::StorageBackend;

use super::activity::DiskActivity;
use super::file::{create_temporary, rename_durably, with_suffix};
use crate::BoxError;

/// The time between two checks of an idle file, and between two attempts to save one.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const CHUNK_BYTES: usize = 1 << 20;

/// A second handle to a store's file, for its link count and its content.
#[derive(Clone, Debug)]
pub(super) struct Links {
    file: Arc<fs::File>,
    /// An absolute path, because the working directory may be deleted too.
    path: PathBuf,
}

impl Links {
    /// Opens the file at `current_path`, which belongs at `path`. Returns `None` if it has no link
    /// count, or one of zero, which some file systems report for every file.
    pub(super) fn open(current_path: &Path, path: &Path) -> Option<Self> {
        let file = fs::File::open(current_path).ok()?;
        let path = path::absolute(path).ok()?;
        (link_count(&file)? > 0).then(|| Self {
            file: Arc::new(file),
            path,
        })
    }

    /// Returns the check for the writer thread, which counts in `activity`.
    pub(super) fn check(&self, activity: &DiskActivity) -> LinkCheck {
        LinkCheck {
            links: self.clone(),
            activity: activity.clone(),
        }
    }
}

/// The check of the link count. It can block like any operation of the disk.
#[derive(Debug)]
pub(super) struct LinkCheck {
    links: Links,
    activity: DiskActivity,
}

impl LinkCheck {
    pub(super) fn path(&self) -> &Path {
        &self.links.path
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.activity.count(|| link_count(&self.links.file)) == Some(0)
    }

    /// Copies the deleted file back to its path, or beside the file that is there now. Returns the
    /// path of the copy. The file must not be written meanwhile.
    pub(super) fn save(&self) -> Result<PathBuf, BoxError> {
        let Links { file, path } = &self.links;
        create_parent_directory(path)?;
        let (temporary, storage) = create_temporary(path)?;
        copy(file, &storage)?;

        let destination = if exists(path)? {
            spare_path(path)
        } else {
            path.clone()
        };
        if exists(&destination)? {
            return Err(format!("{} exists", destination.display()).into());
        }

        rename_durably(&temporary, &destination)?;
        Ok(destination)
    }
}

#[cfg(unix)]
fn link_count(file: &fs::File) -> Option<u64> {
    use std::os::unix::fs::MetadataExt;

    Some(file.metadata().ok()?.nlink())
}

#[cfg(not(unix))]
fn link_count(_: &fs::File) -> Option<u64> {
    None
}

fn create_parent_directory(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);

    let parent = path.parent().ok_or(io::ErrorKind::NotFound)?;
    builder.recursive(true).create(parent)
}

fn copy(mut source: &fs::File, destination: &impl StorageBackend) -> io::Result<()> {
    source.rewind()?;

    let mut chunk = vec![0; CHUNK_BYTES];
    let mut offset = 0;
    while let len @ 1.. = source.read(&mut chunk)? {
        destination.write(offset, &chunk[..len])?;
        offset += len as u64;
    }
    Ok(destination.sync_data()?)
}

/// Like `Path::try_exists`, but counts a dangling link.
fn exists(path: &Path) -> io::Result<bool> {
    match path.symlink_metadata() {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns the path for the copy of a deleted file if another file has its `path`.
fn spare_path(path: &Path) -> PathBuf {
    with_suffix(path, ".deleted")
}

/// Fails if a deleted file has been saved beside `path`, because either file may be the right one.
pub(super) fn refuse_beside_copy(path: &Path) -> Result<(), BoxError> {
    let copy = spare_path(path);
    if exists(&copy)? {
        let remedy = remedy(path, &copy);
        return Err(format!("it was deleted while its member ran; {remedy}").into());
    }
    Ok(())
}

/// Tells the operator how to continue after the file at `path` has been saved as `copy`.
pub(super) fn remedy(path: &Path, copy: &Path) -> String {
    if path.file_name() == copy.file_name() {
        return "the member has copied it back with all acknowledged writes, so restart the member"
            .to_owned();
    }

    let path = path.display();
    let copy = copy.display();
    format!(
        "another file had taken its place, so the member has saved its state as {copy}. To continue with all acknowledged \
         writes, rename that to {path}. To discard them, move it away"
    )
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn file_is_deleted_only_with_its_last_link() {
        let dir = tempfile::tempdir().unwrap();
        let [first, moved, linked] = ["first", "moved", "linked"].map(|name| dir.path().join(name));
        fs::write(&first, "state").unwrap();
        let links = Links::open(&first, &first).unwrap();
        let check = links.check(&DiskActivity::default());
        assert!(!check.is_deleted());

        fs::rename(&first, &moved).unwrap();
        fs::hard_link(&moved, &linked).unwrap();
        fs::remove_file(&moved).unwrap();
        assert!(!check.is_deleted());

        fs::write(&first, "another state").unwrap();
        fs::rename(&first, &linked).unwrap();
        assert!(check.is_deleted());
    }
}
