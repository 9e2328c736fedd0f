//! Gives the files of a backup a view of a new epoch.

use std::fmt;
use std::path::{Path, PathBuf};

use gorums_runtime::prost::Message;
use gorums_store::{BackupFile, Peer, RestoredViews};

use crate::View;
use crate::address::check_new_address;
use crate::error::list;
use crate::proto::{Entry, Record};
use crate::view::draw_epoch;

/// Verifies that `paths` are a backup of `system`, and prepares them for a start of the whole
/// cluster. Blocks the thread. Call it only on an operator's request, and on a copy of the backup.
///
/// The files get a view of a new [epoch](View::epoch), so they never mix with files or clients of
/// the time before. It keeps the members of the files' newest view, and needs the files of a
/// majority of them. A member without a file counts again after
/// [`replace`](crate::Operator::replace).
///
/// Files without a view are restored as by [`gorums_store::restore`]. After a crash or a failed
/// write, repeat the call.
///
/// # Errors
///
/// See [`RestoreError`]. All files are verified before the first is changed.
pub fn restore(
    system: &str,
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &RestoreOptions,
) -> Result<Restored, RestoreError> {
    let mut renewal = None;
    let files = gorums_store::restore_with_views(system, paths, &options.files, |files| {
        renewal = Renewal::plan(files, options)?;
        Ok::<_, RestoreError>(renewal.as_ref().map(Renewal::to_store))
    })?;
    Ok(Restored { files, renewal })
}

/// Makes all checks of [`restore`] with the default options, and changes no file. Only
/// `gorums-service` may use this.
///
/// # Errors
///
/// Fails if `restore` would.
pub fn check_backup(system: &str, paths: &[PathBuf]) -> Result<(), RestoreError> {
    let options = RestoreOptions::default();
    gorums_store::check_backup_with_views(system, paths, &options.files, |files| {
        let renewal = Renewal::plan(files, &options)?;
        Ok(renewal.as_ref().map(Renewal::to_store))
    })
}

/// The operator's choices in a [`restore`].
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// The address of each member after the restore. If it is empty, the members keep their
    /// addresses. Errors refer to it as `--peers`.
    pub peers: Vec<Peer>,
    /// Whether to make a view of the given files, if they are no majority. **That loses the writes
    /// that only the other members had.** Errors refer to it as `--accept-lost-writes`.
    pub accept_lost_writes: bool,
    /// The store's options. Files with a view do not need `without`.
    pub files: gorums_store::RestoreOptions,
}

/// The error returned by [`restore`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// The store refuses the files.
    #[error(transparent)]
    Files(#[from] gorums_store::RestoreError),
    /// A file's view is damaged, or from another epoch than that of the others.
    #[error("cannot restore {}: {reason}; leave that file out, or use another backup", path.display())]
    #[non_exhaustive]
    Unusable {
        /// The file's path.
        path: PathBuf,
        /// The reason against it.
        reason: String,
    },
    /// The files are no majority of their newest view.
    #[error(
        "the files are no majority of {view}, so they can lack acknowledged writes. Add files of \
         the members {}, or pass --accept-lost-writes to make a cluster of the given files",
        list(missing)
    )]
    #[non_exhaustive]
    NoMajority {
        /// The newest view.
        view: View,
        /// Its members without a file.
        missing: Vec<u32>,
    },
    /// [`RestoreOptions::peers`] lacks a member, or has an invalid address.
    #[error("cannot take the members' addresses from --peers: {0}")]
    Peers(String),
}

/// The outcome of a [`restore`]. Its text is meant for the operator.
#[derive(Clone, Debug)]
pub struct Restored {
    files: gorums_store::Restored,
    renewal: Option<Renewal>,
}

impl Restored {
    /// Returns the files' new view, or `None` if they had none.
    pub fn view(&self) -> Option<&View> {
        self.renewal.as_ref().map(|renewal| &renewal.view)
    }
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(renewal) = &self.renewal {
            writeln!(f, "the cluster starts in {}", renewal.view)?;
            if renewal.view.members().len() == 1 {
                writeln!(
                    f,
                    "start its member with --start-alone, until you add another"
                )?;
            }
            for id in &renewal.missing {
                writeln!(
                    f,
                    "member {id} has no file; start it empty, and run `replace`"
                )?;
            }
            for path in &renewal.unlisted {
                writeln!(
                    f,
                    "the view does not list {}; do not start it",
                    path.display()
                )?;
            }
        }
        self.files.fmt(f)
    }
}

/// The new view, and its relation to the files.
#[derive(Clone, Debug)]
struct Renewal {
    view: View,
    restored_epoch: u64,
    /// The indexes of the files that the view lists.
    listed: Vec<usize>,
    unlisted: Vec<PathBuf>,
    /// The members of the view that have no file.
    missing: Vec<u32>,
}

/// The view of one file.
struct Stored<'a> {
    path: &'a Path,
    view: View,
    restored_epoch: u64,
}

impl Renewal {
    /// Returns `None` if no file has a view.
    fn plan(files: &[BackupFile], options: &RestoreOptions) -> Result<Option<Self>, RestoreError> {
        let stored = Stored::read_all(files)?;
        let (Some(oldest), Some(newest)) = (stored.first(), stored.last()) else {
            return Ok(None);
        };

        let (listed, unlisted): (Vec<usize>, Vec<usize>) = (0..files.len())
            .partition(|&at| newest.view.lists(files[at].member, files[at].disk_id));
        let has_file = |id: u32| listed.iter().any(|&at| files[at].member == id);
        let mut missing: Vec<u32> = newest.view.ids().filter(|id| !has_file(*id)).collect();

        let mut members = newest.view.entries().to_vec();
        if listed.len() < newest.view.majority() {
            if !options.accept_lost_writes || listed.is_empty() {
                let view = newest.view.clone();
                return Err(RestoreError::NoMajority { view, missing });
            }
            members.retain(|entry| has_file(entry.id));
            missing.clear();
        }

        for entry in &mut members {
            if !options.peers.is_empty() {
                entry.address = address_of(entry, &options.peers)?;
                check_new_address(entry.id, &entry.address, Some(&newest.view))
                    .map_err(RestoreError::Peers)?;
            }
            // The member's own file has gone on since the backup, and may never have stored a view.
            if !has_file(entry.id) {
                entry.disk_id = fastrand::u64(1..);
            }
        }

        // The number rises, so that a repeat after a crash starts from the renewed files.
        let view = View::new(draw_epoch(&members), newest.view.number() + 1, members);
        Ok(Some(Self {
            view: view.map_err(RestoreError::Peers)?,
            restored_epoch: oldest.view.epoch(),
            listed,
            unlisted: unlisted.iter().map(|&at| files[at].path.clone()).collect(),
            missing,
        }))
    }

    fn to_store(&self) -> RestoredViews {
        let record = Record {
            view: Some(self.view.to_proto()),
            ballots: None,
            restored_epoch: self.restored_epoch,
        };
        RestoredViews {
            record: record.encode_to_vec(),
            files: self.listed.clone(),
        }
    }
}

impl<'a> Stored<'a> {
    /// Returns the views of `files`, the oldest first. Fails unless they have one history.
    fn read_all(files: &'a [BackupFile]) -> Result<Vec<Self>, RestoreError> {
        let mut all = Vec::new();
        for file in files {
            let unusable = |reason| RestoreError::Unusable {
                path: file.path.clone(),
                reason: format!("its view is damaged: {reason}"),
            };
            let record = Record::decode(file.record.as_slice());
            let record = record.map_err(|error| unusable(error.to_string()))?;

            if let Some(view) = record.view {
                all.push(Self {
                    path: &file.path,
                    view: View::try_from(view).map_err(unusable)?,
                    restored_epoch: record.restored_epoch,
                });
            }
        }
        all.sort_by_key(|stored| stored.view.number());

        if let Some(oldest) = all.first()
            && let Some(other) = all.iter().find(|other| !other.continues(oldest))
        {
            return Err(RestoreError::Unusable {
                path: oldest.path.to_owned(),
                reason: format!(
                    "{} is from another `init` or `restore`",
                    other.path.display()
                ),
            });
        }
        Ok(all)
    }

    /// Returns whether this file has the epoch of `oldest`, or had it before an interrupted
    /// restore.
    fn continues(&self, oldest: &Self) -> bool {
        let epoch = oldest.view.epoch();
        let are_renewed_alike =
            self.restored_epoch != 0 && self.restored_epoch == oldest.restored_epoch;
        self.view.epoch() == epoch || self.restored_epoch == epoch || are_renewed_alike
    }
}

fn address_of(entry: &Entry, peers: &[Peer]) -> Result<String, RestoreError> {
    let id = entry.id;
    match peers.iter().find(|peer| peer.id == id) {
        Some(peer) => Ok(peer.address.clone()),
        None => Err(RestoreError::Peers(format!(
            "it lacks member {id}, which the files' view has at {:?}",
            entry.address
        ))),
    }
}
