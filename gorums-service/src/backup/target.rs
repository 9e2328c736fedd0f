//! The directory of a backup.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use gorums_runtime::NodeId;

use super::BackupError;
use crate::member::create_private_directory;

/// The file that a directory has until its backup is complete. It also keeps a second backup out.
const MARKER: &str = "incomplete";

/// The only entry of a new file system.
const LOST_AND_FOUND: &str = "lost+found";

/// A directory with an incomplete backup. Dropping it removes that backup.
pub(super) struct Target {
    dir: PathBuf,
    /// Whether the directory is removed together with its files.
    is_new: bool,
    /// The files so far, whose names end in `.partial` until the backup is complete.
    files: Vec<PathBuf>,
}

impl Target {
    /// Creates `dir`, or takes it if it is empty.
    pub(super) fn claim(dir: &Path) -> Result<Self, BackupError> {
        let unwritable = |error| BackupError::target(dir, error);
        let not_empty = || BackupError::NotEmpty(dir.to_owned());
        let is_new = !dir.try_exists().map_err(unwritable)?;
        create_private_directory(dir).map_err(unwritable)?;

        match create_private_file(&dir.join(MARKER)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Err(not_empty()),
            created => created.map_err(unwritable)?,
        };
        let target = Self {
            dir: dir.to_owned(),
            is_new,
            files: Vec::new(),
        };

        for entry in fs::read_dir(dir).map_err(unwritable)? {
            let name = entry.map_err(unwritable)?.file_name();
            if name != MARKER && name != LOST_AND_FOUND {
                return Err(not_empty());
            }
        }
        Ok(target)
    }

    /// Creates the empty file for the copy of `member`.
    pub(super) fn create_file(&mut self, member: NodeId) -> Result<(PathBuf, File), BackupError> {
        let path = self.dir.join(format!("{member}.redb.partial"));
        let file = create_private_file(&path).map_err(|error| BackupError::target(&path, error))?;
        self.files.push(path.clone());
        Ok((path, file))
    }

    pub(super) fn remove_files(&mut self) {
        for file in self.files.drain(..) {
            let _ = fs::remove_file(file);
        }
    }

    /// Gives the synced files their final names, durably, and returns those.
    pub(super) fn complete(mut self) -> Result<Vec<PathBuf>, BackupError> {
        self.rename_files()
            .map_err(|error| BackupError::target(&self.dir, error))?;

        self.is_new = false;
        Ok(std::mem::take(&mut self.files))
    }

    fn rename_files(&mut self) -> io::Result<()> {
        for file in &mut self.files {
            let complete = file.with_extension("");
            fs::rename(&*file, &complete)?;
            *file = complete;
        }
        sync_directory(&self.dir)?;

        fs::remove_file(self.dir.join(MARKER))?;
        sync_directory(&self.dir)?;

        // The directories above may be new. A process may lack the permission to open them.
        for ancestor in self.dir.canonicalize()?.ancestors().skip(1) {
            let _ = sync_directory(ancestor);
        }
        Ok(())
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        self.remove_files();
        let _ = fs::remove_file(self.dir.join(MARKER));
        if self.is_new {
            let _ = fs::remove_dir(&self.dir);
        }
    }
}

/// Creates a file that only this user can read. Fails if it exists.
fn create_private_file(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.write(true).create_new(true).open(path)
}

/// Makes the entries of a directory durable. Only Unix can open a directory for this.
fn sync_directory(dir: &Path) -> io::Result<()> {
    if cfg!(unix) {
        File::open(dir)?.sync_all()?;
    }
    Ok(())
}
