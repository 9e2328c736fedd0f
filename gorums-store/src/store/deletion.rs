//! Detects the deletion of an open file. On Unix, its reads and writes continue to succeed.

use std::convert::Infallible;
use std::fs;
use std::future::pending;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gorums_runtime::System;
use tokio::sync::watch;
use tokio::time::sleep;

use super::File;
use super::activity::DiskActivity;
use super::event::emit;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// A second handle to a store's file, for its link count.
#[derive(Clone, Debug)]
pub(super) struct Links {
    file: Arc<fs::File>,
    is_deleted: watch::Sender<bool>,
}

impl Links {
    /// Opens the file at `path`. Returns `None` if it has no link count, or one of zero, which some
    /// file systems report for every file.
    pub(super) fn open(path: &Path) -> Option<Self> {
        let file = fs::File::open(path).ok()?;
        (link_count(&file)? > 0).then(|| Self {
            file: Arc::new(file),
            is_deleted: watch::Sender::new(false),
        })
    }

    /// Returns the check for the writer thread, which counts in `activity`.
    pub(super) fn check(&self, activity: &DiskActivity) -> LinkCheck {
        LinkCheck {
            links: self.clone(),
            activity: activity.clone(),
            due_at: Instant::now() + CHECK_INTERVAL,
        }
    }
}

/// The periodic check of the link count. It can block like any operation of the disk.
#[derive(Debug)]
pub(super) struct LinkCheck {
    links: Links,
    activity: DiskActivity,
    due_at: Instant,
}

impl LinkCheck {
    pub(super) fn time_until_due(&self) -> Duration {
        self.due_at.saturating_duration_since(Instant::now())
    }

    pub(super) fn run_if_due(&mut self) {
        if Instant::now() < self.due_at {
            return;
        }

        self.activity.count(|| {
            if link_count(&self.links.file) == Some(0) {
                self.links.is_deleted.send_replace(true);
            }
        });
        self.due_at = Instant::now() + CHECK_INTERVAL;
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

/// Logs the deletion of `file`, and reports it as a problem of `system`.
pub(super) async fn report_deletion(file: &File, path: &Path, system: &System) -> Infallible {
    let Some(links) = file.links() else {
        return pending().await;
    };

    // The channel cannot close, because `links` has a sender.
    let mut is_deleted = links.is_deleted.subscribe();
    let _ = is_deleted.wait_for(|is_deleted| *is_deleted).await;

    let path = path.display();
    let text = format!(
        "{path} has been deleted. This member still answers, but its data ends with this process, so replace it. \
         If a majority is affected, export the data through a client before any member stops"
    );
    let _problem = system.report_problem(&text);
    loop {
        // The message has the event's name too, because most subscribers do not print that.
        emit!(warn, name: "file_deleted", "file_deleted: {text}");
        sleep(WARNING_INTERVAL).await;
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::thread;

    use super::*;

    fn is_deleted(links: &Links) -> bool {
        let mut check = links.check(&DiskActivity::default());
        check.due_at = Instant::now();
        check.run_if_due();
        *links.is_deleted.borrow()
    }

    /// Commits wait behind the check, so the report of stalls must see it.
    #[test]
    fn blocked_check_counts_as_a_write_on_a_busy_disk() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("1.redb");
        let file = File::create(&path, b"label").unwrap();
        file.start(b"label").unwrap();

        // The check blocks when it publishes the deletion.
        let _blocking = file.links().unwrap().is_deleted.borrow();
        fs::remove_file(&path).unwrap();

        let deadline = Instant::now() + 30 * CHECK_INTERVAL;
        while file.writer().current_write().is_none() || !file.is_disk_busy() {
            assert!(Instant::now() < deadline, "the check is not visible");
            thread::yield_now();
        }
    }

    #[test]
    fn file_is_deleted_only_with_its_last_link() {
        let dir = tempfile::tempdir().unwrap();
        let [first, moved, linked] = ["first", "moved", "linked"].map(|name| dir.path().join(name));
        fs::write(&first, "state").unwrap();
        let links = Links::open(&first).unwrap();
        assert!(!is_deleted(&links));

        fs::rename(&first, &moved).unwrap();
        fs::hard_link(&moved, &linked).unwrap();
        fs::remove_file(&moved).unwrap();
        assert!(!is_deleted(&links));

        fs::write(&first, "another state").unwrap();
        fs::rename(&first, &linked).unwrap();
        assert!(is_deleted(&links));
    }
}
