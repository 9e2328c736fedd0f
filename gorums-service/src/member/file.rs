//! A member's directory and file.

use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

use gorums_store::{Owner, Store};

use crate::service::Parts;
use crate::{Error, MemberOptions, Settings};

/// A handle to each file that has been opened. Closing a file waits for its disk, so a process keeps
/// these until it has reported its outcome.
#[derive(Default)]
pub(crate) struct OpenFiles(Mutex<Vec<Store>>);

impl OpenFiles {
    /// Opens or creates a member's file, and applies the operator's overrides.
    pub(super) fn open(
        &self,
        service: &Parts,
        settings: &Settings,
        options: &MemberOptions,
    ) -> Result<Store, Error> {
        create_private_directory(&options.dir).map_err(|source| Error::Directory {
            path: options.dir.clone(),
            source,
        })?;

        let founders = service.has_founders.then(|| settings.peers.clone());
        let owner = Owner {
            system: service.name,
            member: options.id,
            founders: founders.unwrap_or_default(),
            replacement: service.replacement,
        };
        let store = Store::open(options.file(), owner)?;

        let mut stores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        stores.push(store.clone());

        if options.new {
            store.declare_new()?;
        }
        if options.found_alone {
            store.found_alone()?;
        }
        if options.start_alone {
            store.start_alone();
        }
        if options.rename_cluster {
            store.forget_cluster();
        }
        Ok(store)
    }
}

/// Creates `dir` and its parents, if they are missing, so that only this user can enter them.
pub(crate) fn create_private_directory(dir: &Path) -> io::Result<()> {
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(dir)
}
