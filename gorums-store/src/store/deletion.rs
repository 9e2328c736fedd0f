//! Detects the deletion of an open file. On Unix, its reads and writes continue to succeed.

use std::convert::Infallible;
use std::fs;
use std::future::pending;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use gorums_runtime::System;
use tokio::sync::watch;
use tokio::time::sleep;

use super::File;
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

    /// Returns the check for the writer thread.
    pub(super) fn check(&self) -> LinkCheck {
        LinkCheck {
            links: self.clone(),
            due_at: Instant::now() + CHECK_INTERVAL,
        }
    }
}

/// The periodic check of the link count. It runs on the writer thread, because it can block.
#[derive(Debug)]
pub(super) struct LinkCheck {
    links: Links,
    due_at: Instant,
}

impl LinkCheck {
    /// Receives the next request from `queue`, and runs the checks that are due meanwhile. Returns
    /// `None` once the queue is closed.
    pub(super) fn recv<T>(&mut self, queue: &Receiver<T>) -> Option<T> {
        loop {
            // Check first, because a busy queue never times out.
            let now = Instant::now();
            if now >= self.due_at {
                self.due_at = now + CHECK_INTERVAL;
                if link_count(&self.links.file) == Some(0) {
                    self.links.is_deleted.send_replace(true);
                }
            }

            match queue.recv_timeout(self.due_at - now) {
                Ok(request) => return Some(request),
                Err(RecvTimeoutError::Disconnected) => return None,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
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
    use std::sync::mpsc;

    use super::*;

    /// Runs one check, although a request is queued.
    fn is_deleted(links: &Links) -> bool {
        let (sender, queue) = mpsc::channel();
        sender.send(()).unwrap();

        let mut check = links.check();
        check.due_at = Instant::now();
        assert_eq!(check.recv(&queue), Some(()));
        *links.is_deleted.borrow()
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
