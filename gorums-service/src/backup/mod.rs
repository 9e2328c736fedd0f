//! The backup of a cluster that serves.
//!
//! The operator pauses the members so that their pauses overlap. Their snapshots then equal their
//! files after a power cut, from which every durable protocol recovers.

mod cut;
mod download;
mod error;
mod target;

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gorums_members::Views;
use gorums_runtime::{Configuration, NodeId};
use gorums_store::{RestoreOptions, snapshot};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::{BoxError, Service, Settings, WithViews, WithoutViews};
pub use error::BackupError;
use target::Target;

/// The bytes of a snapshot that one call returns.
pub(crate) const BLOCK_BYTES: usize = 1 << 20;

const MAX_ATTEMPTS: u32 = 5;

/// The longest pause between two attempts. It lets the members catch up, and separates two operators.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Takes the bytes that have been copied, and those of all snapshots.
pub(crate) type Report<'a> = &'a (dyn Fn(u64, u64) + Sync);

/// A complete and verified backup. Its text is meant for the operator.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Backup {
    /// The files, one for each member that has taken part.
    pub files: Vec<PathBuf>,
}

impl fmt::Display for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for file in &self.files {
            writeln!(f, "saved {}", file.display())?;
        }
        f.write_str("the backup is complete")
    }
}

impl Service<WithViews> {
    /// Copies the files of a majority of the members to `dir`, while they serve. The backup has every
    /// write that was acknowledged before this call. [`gorums_members::restore`] prepares a copy of it
    /// for a start.
    ///
    /// `dir` must be new or empty. The members must take the caller for an
    /// [operator](Self::operators). Each holds its commits until all have paused, and for at most a
    /// second.
    ///
    /// # Errors
    ///
    /// See [`BackupError`]. A failed backup removes its files.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future resumes the members, and removes the files.
    pub async fn backup(
        &self,
        settings: &Settings,
        dir: impl AsRef<Path>,
    ) -> Result<Backup, BackupError> {
        let source = Source::with_views(settings).await?;
        source
            .back_up(self.parts.name, settings, dir.as_ref(), &|_, _| {})
            .await
    }
}

impl Service<WithoutViews> {
    /// Copies the files of all [peers](Settings::peers) to `dir`, as
    /// [a service with views](Service::backup) copies those of a majority.
    /// [`gorums_store::restore`] prepares a copy of the backup for a start.
    ///
    /// `without` has the members that were removed or lost. A restore needs the same list; see
    /// [`RestoreOptions::without`].
    ///
    /// # Errors
    ///
    /// See [`BackupError`]. The backup also fails if the members have met one that is in neither list.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future resumes the members, and removes the files.
    pub async fn backup(
        &self,
        settings: &Settings,
        dir: impl AsRef<Path>,
        without: &[u32],
    ) -> Result<Backup, BackupError> {
        let source = Source::without_views(settings, without).await?;
        source
            .back_up(self.parts.name, settings, dir.as_ref(), &|_, _| {})
            .await
    }
}

/// The members that a backup can copy.
pub(crate) enum Source {
    WithViews(Views<()>),
    WithoutViews {
        members: Configuration,
        without: Vec<u32>,
    },
}

/// The failure of one attempt.
enum Failure {
    /// Another attempt may succeed.
    Transient(BoxError),
    Final(BackupError),
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Self {
        Self::Final(error)
    }
}

impl Source {
    pub(crate) async fn with_views(settings: &Settings) -> Result<Self, BackupError> {
        let signers = settings
            .signers(None)
            .await
            .map_err(BackupError::Unavailable)?;
        Ok(Self::WithViews(settings.operator_views(&signers).await?))
    }

    pub(crate) async fn without_views(
        settings: &Settings,
        without: &[u32],
    ) -> Result<Self, BackupError> {
        let mut signers = settings.ids();
        signers.retain(|id| !without.contains(id));
        let peers = settings.operator_manager(&signers).await?.configuration();

        let members = peers.without(without.iter().copied().map(NodeId::new));
        Ok(Self::WithoutViews {
            members: members.map_err(|error| BackupError::Unavailable(error.into()))?,
            without: without.to_vec(),
        })
    }

    /// Makes a backup of the service `name` in `dir`.
    pub(crate) async fn back_up(
        &self,
        name: &'static str,
        settings: &Settings,
        dir: &Path,
        report: Report<'_>,
    ) -> Result<Backup, BackupError> {
        let mut target = Target::claim(dir)?;

        let mut attempts = 1;
        loop {
            match self.attempt(name, settings, &mut target, report).await {
                Ok(()) => break,
                Err(Failure::Final(error)) => return Err(error),
                Err(Failure::Transient(last)) if attempts == MAX_ATTEMPTS => {
                    return Err(BackupError::NoConsistentCopy { attempts, last });
                }
                Err(Failure::Transient(reason)) => {
                    tracing::info!("trying the backup again: {reason}");
                }
            }

            target.remove_files();
            attempts += 1;
            sleep(MAX_RETRY_PAUSE.mul_f64(fastrand::f64().midpoint(1.0))).await;
        }

        let files = blocking(move || target.complete()).await?;
        Ok(Backup { files })
    }

    async fn attempt(
        &self,
        name: &'static str,
        settings: &Settings,
        target: &mut Target,
        report: Report<'_>,
    ) -> Result<(), Failure> {
        let (members, needed) = self.members().await.map_err(BackupError::Unavailable)?;
        let answering = cut::probe(&members, needed).await?;
        let snapshots = cut::take(answering).await.map_err(Failure::Transient)?;

        let copies = download::all(snapshots, target, settings.step_timeout(), report).await?;
        let without = match self {
            Self::WithViews(_) => None,
            Self::WithoutViews { without, .. } => Some(without.clone()),
        };

        // One thread verifies all files, so that it reuses the memory of each for the next.
        blocking(move || {
            stamp(&copies)?;
            let paths: Vec<PathBuf> = copies.into_iter().map(|(_, path)| path).collect();
            match without {
                None => check_with_views(name, &paths),
                Some(without) => Ok(check_without_views(name, &paths, without)?),
            }
        })
        .await
    }

    /// Returns the current members, and the number of them that a backup needs.
    async fn members(&self) -> Result<(Configuration, usize), BoxError> {
        match self {
            Self::WithViews(views) => {
                let members = views.nodes_of(&views.view().await?)?;
                let majority = members.size() / 2 + 1;
                Ok((members, majority))
            }
            Self::WithoutViews { members, .. } => Ok((members.clone(), members.size())),
        }
    }
}

/// Verifies the `copies` of one attempt, and gives them one stamp, so that a restore refuses them
/// beside any other file.
fn stamp(copies: &[(NodeId, PathBuf)]) -> Result<(), BackupError> {
    let drawn =
        getrandom::u64().map_err(|error| BackupError::Unavailable(error.to_string().into()))?;
    // A file without a stamp has 0.
    let backup = drawn.max(1);

    for (member, path) in copies {
        snapshot::stamp(path, backup)
            .map_err(|error| BackupError::of_copy(*member, path, error))?;
    }
    Ok(())
}

fn check_with_views(name: &str, paths: &[PathBuf]) -> Result<(), Failure> {
    gorums_members::check_backup(name, paths).map_err(|error| match error {
        gorums_members::RestoreError::NoMajority { view, .. } => {
            Failure::Transient(format!("the members have changed to {view}").into())
        }
        error => BackupError::Refused(error.into()).into(),
    })
}

fn check_without_views(
    name: &str,
    paths: &[PathBuf],
    without: Vec<u32>,
) -> Result<(), BackupError> {
    let options = RestoreOptions {
        without,
        ..RestoreOptions::default()
    };

    gorums_store::check_backup(name, paths, &options).map_err(|error| match error {
        gorums_store::RestoreError::Incomplete { members, .. } => {
            BackupError::Incomplete { members }
        }
        error => BackupError::Refused(error.into()),
    })
}

/// Runs `operation` on a thread that may block.
async fn blocking<T: Send + 'static>(operation: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(operation)
        .await
        .map_err(|error| error.try_into_panic())
    {
        Ok(value) => value,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is shutting down, and will drop this task.
        Err(Err(_)) => std::future::pending().await,
    }
}
