//! Backups whose members or operators fail at a chosen step.

use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_members::RestoreOptions;
use gorums_runtime::Context;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use gorums_service::{Backup, BackupError, BoxError};
use tokio::sync::{Notify, SetOnce};
use tokio::task::JoinHandle;
use tokio::time::{self, sleep};

use crate::Outcome;
use crate::site::{Site, raise, raise_with, service};

/// Holds up the calls of one method, at all members, until it is opened.
#[derive(Default)]
struct Barrier {
    method: Mutex<&'static str>,
    reached: Notify,
    is_open: SetOnce<()>,
}

impl Barrier {
    fn open(&self) {
        let _ = self.is_open.set(());
    }
}

struct Hold(Arc<Barrier>);

impl ServerInterceptor for Hold {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let is_held =
            call.name().strip_prefix("service.Backups/") == Some(*self.0.method.lock().unwrap());
        if is_held {
            self.0.reached.notify_one();
            tokio::select! {
                _ = self.0.is_open.wait() => {}
                () = call.context().cancelled() => return Err(Status::cancelled("held")),
            }
        }
        next.run(call).await
    }
}

/// A cluster with the count 1, whose backup has reached `barrier`. Member 3 is down, so that the
/// backup needs the others.
struct Held {
    site: Site,
    barrier: Arc<Barrier>,
    backup: JoinHandle<Result<Backup, BackupError>>,
}

async fn hold_backup_at(method: &'static str, step_timeout: Duration) -> Result<Held, BoxError> {
    let barrier = Arc::new(Barrier::default());
    *barrier.method.lock().unwrap() = method;
    let shared = Arc::clone(&barrier);

    let mut site =
        Site::found(service().server(move |server| server.intercept(Hold(Arc::clone(&shared)))))
            .await?;
    site.stop(3).await?;
    raise(&site.client().await?, 1).await?;

    let service = site.service.clone();
    let mut settings = site.settings.clone();
    settings.timeout = Some(step_timeout);
    let dir = site.path("backup");
    let backup = tokio::spawn(async move { service.backup(&settings, dir).await });

    barrier.reached.notified().await;
    Ok(Held {
        site,
        barrier,
        backup,
    })
}

const PATIENT: Duration = Duration::from_secs(600);

/// Restores `backup` in its directory, and returns its count.
async fn restored_count(site: &mut Site, backup: &Backup) -> Result<u64, BoxError> {
    site.stop_all().await?;
    gorums_members::restore("counter", &backup.files, &RestoreOptions::default())?;

    let has_file = |id: &u32| {
        backup
            .files
            .contains(&site.path(&format!("backup/{id}.redb")))
    };
    let ids = Vec::from_iter((1..=4).filter(has_file));
    site.start(&ids, "backup").await?;
    Ok(raise(&site.client().await?, 0).await?)
}

#[track_caller]
fn assert_failed(site: &Site, backup: Result<Backup, BackupError>, reason: &str) {
    let error = backup.unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
    assert!(!site.path("backup").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_has_private_files_and_overwrites_nothing() -> Outcome {
    let mut site = Site::found(service()).await?;
    raise(&site.client().await?, 1).await?;
    let backup = site
        .service
        .backup(&site.settings, site.path("backup"))
        .await?;

    for (path, expected) in [(&site.path("backup"), 0o700), (&backup.files[0], 0o600)] {
        assert_eq!(fs::metadata(path)?.permissions().mode() & 0o777, expected);
    }

    raise(&site.client().await?, 2).await?;
    for (dir, files) in [("backup", 2), ("state", 3)] {
        let refused = site.service.backup(&site.settings, site.path(dir)).await;
        assert!(matches!(refused, Err(BackupError::NotEmpty(_))));
        assert_eq!(fs::read_dir(site.path(dir))?.count(), files);
    }
    assert_eq!(restored_count(&mut site, &backup).await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_needs_a_majority() -> Outcome {
    let mut site = Site::found(service()).await?;
    site.stop(2).await?;
    site.stop(3).await?;

    let backup = site
        .service
        .backup(&site.settings, site.path("backup"))
        .await;
    assert_failed(&site, backup, "majority");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_of_an_expired_pause_are_discarded() -> Outcome {
    let Held {
        mut site,
        barrier,
        backup,
    } = hold_backup_at("Resume", PATIENT).await?;

    // This completes only once both pauses have ended by themselves.
    raise(&site.client().await?, 2).await?;
    barrier.open();

    let backup = backup.await??;
    assert_eq!(restored_count(&mut site, &backup).await?, 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_that_never_pauses_fails_the_backup() -> Outcome {
    let Held { site, backup, .. } = hold_backup_at("Pause", PATIENT).await?;
    assert_failed(&site, backup.await?, "has not paused within 500ms");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_is_a_majority_of_a_view_that_has_grown_meanwhile() -> Outcome {
    let Held {
        mut site,
        barrier,
        backup,
    } = hold_backup_at("Probe", PATIENT).await?;

    site.list(4);
    site.start(&[3, 4], "state").await?;
    site.settings.operator().await?.add(4, None).await?;
    barrier.open();

    let backup = backup.await??;
    assert_eq!(backup.files.len(), 3);
    assert_eq!(restored_count(&mut site, &backup).await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn download_outlasts_writes_and_a_removal_and_keeps_a_second_backup_out() -> Outcome {
    let Held {
        mut site,
        barrier,
        backup,
    } = hold_backup_at("Read", PATIENT).await?;
    raise(&site.client().await?, 2).await?;

    let second = site
        .service
        .backup(&site.settings, site.path("second"))
        .await;
    let error = second.unwrap_err().to_string();
    assert!(error.contains("another backup"), "{error}");

    site.start(&[3], "state").await?;
    site.settings.operator().await?.remove(1).await?;
    barrier.open();

    let backup = backup.await??;
    assert_eq!(restored_count(&mut site, &backup).await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_that_stops_drops_its_snapshot() -> Outcome {
    let Held {
        mut site, backup, ..
    } = hold_backup_at("Read", PATIENT).await?;

    // The failure of the backup cancels the held calls, so the stop need not wait for them.
    site.stop(2).await?;
    assert_failed(&site, backup.await?, "shutting down");
    site.start(&[2], "state").await
}

/// Reports the end of each call of `Pause`.
struct ReportEnd(Arc<Notify>);

impl ServerInterceptor for ReportEnd {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let is_pause = call.name() == "service.Backups/Pause";
        let outcome = next.run(call).await;
        if is_pause {
            self.0.notify_one();
        }
        outcome
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn member_is_free_once_its_own_download_is_complete() -> Outcome {
    let mut site = Site::found(service()).await?;
    site.stop_all().await?;

    let ended = Arc::new(Notify::new());
    let reported = Arc::clone(&ended);
    site.service =
        service().server(move |server| server.intercept(ReportEnd(Arc::clone(&reported))));
    site.start(&[1], "state").await?;

    let barrier = Arc::new(Barrier::default());
    *barrier.method.lock().unwrap() = "Read";
    let shared = Arc::clone(&barrier);
    site.service = service().server(move |server| server.intercept(Hold(Arc::clone(&shared))));
    site.start(&[2], "state").await?;
    raise(&site.client().await?, 1).await?;

    let service = service();
    let backup = service.backup(&site.settings, site.path("backup"));
    let release = async {
        ended.notified().await;
        barrier.open();
    };
    let (backup, ()) = tokio::join!(backup, release);
    assert_eq!(backup?.files.len(), 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn frozen_member_fails_the_download() -> Outcome {
    let Held { site, backup, .. } = hold_backup_at("Read", Duration::from_secs(3)).await?;
    assert_failed(&site, backup.await?, "DeadlineExceeded");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelled_backup_frees_the_members_and_its_directory() -> Outcome {
    for step in ["Resume", "Read"] {
        let Held {
            site,
            barrier,
            backup,
        } = hold_backup_at(step, PATIENT).await?;
        backup.abort();
        assert!(backup.await.is_err());
        barrier.open();

        site.service
            .backup(&site.settings, site.path("backup"))
            .await?;
    }
    Ok(())
}

#[tokio::test]
async fn snapshot_that_is_not_read_is_dropped() -> Outcome {
    let Held {
        site,
        barrier,
        backup,
    } = hold_backup_at("Read", PATIENT).await?;

    time::pause();
    sleep(Duration::from_secs(31)).await;
    time::resume();
    barrier.open();

    assert_failed(&site, backup.await?, "was not read for 30s");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_that_makes_the_file_grow_is_dropped() -> Outcome {
    let Held { site, backup, .. } = hold_backup_at("Read", PATIENT).await?;

    let client = site.client().await?;
    let padding = vec![1; 3 << 20];
    for value in 2..200 {
        if backup.is_finished() {
            break;
        }
        raise_with(&client, value, &padding).await?;
    }

    assert_failed(&site, backup.await?, "file grow beyond");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_in_the_file_of_a_member_fails_the_backup() -> Outcome {
    const PADDING: &[u8; 18] = b"a text on the disk";
    let mut site = Site::found(service()).await?;
    site.stop(3).await?;
    raise_with(&site.client().await?, 1, PADDING).await?;

    let path = site.path("state/2.redb");
    let position = fs::read(&path)?
        .array_windows()
        .position(|text| text == PADDING);
    let file = fs::OpenOptions::new().write(true).open(&path)?;
    file.write_all_at(b"A", position.ok_or("the text is missing")? as u64)?;

    let backup = site
        .service
        .backup(&site.settings, site.path("backup"))
        .await;
    assert_failed(&site, backup, "the copy of member 2 is damaged");
    Ok(())
}
