//! The deletion of a running member's file. The store checks an idle file in real time, once a
//! second.

#![cfg(unix)]

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use futures::FutureExt;
use gorums_runtime::System;
use gorums_runtime::status::ClusterStatus;
use gorums_store::{Batch, DiskFailed, Owner, RunningMember, Store, StoreError};
use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{pause, resume, timeout};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A log that a test can wait for.
#[derive(Default)]
struct Log(watch::Sender<String>);

impl io::Write for &Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        self.0.send_modify(|log| log.push_str(&text));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn owner() -> Owner {
    Owner {
        system: "map",
        member: 1,
        founders: Vec::new(),
        replacement: "replace this member",
    }
}

/// A lone member that has acknowledged one write.
struct Member {
    store: Store,
    system: System,
    running: RunningMember,
    dir: PathBuf,
    path: PathBuf,
    _root: TempDir,
}

impl Member {
    async fn start() -> Self {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("state");
        fs::create_dir(&dir).unwrap();
        let path = dir.join("1.redb");
        let store = Store::open(&path, owner()).unwrap();

        let system = System::builder(1, [(1, "127.0.0.1:1")]).listen("127.0.0.1:0");
        let system = system.cluster("test").bind().await.unwrap();
        let running = store.serve(&system, system.status_service()).unwrap();

        // The value spans several chunks of the copy.
        let batch = Batch::new().put("key", vec![7; 3 << 20]);
        store.disk().commit(batch).await.unwrap();
        Self {
            store,
            system,
            running,
            dir,
            path,
            _root: root,
        }
    }

    async fn failed(&self) -> StoreError {
        timeout(TIMEOUT, self.running.failed()).await.unwrap()
    }

    /// Waits until the status has problems. A task reports them, after the writer's thread has
    /// found and logged them.
    async fn problems(&self) -> String {
        loop {
            let status = ClusterStatus::query(&self.system.configuration(), TIMEOUT).await;
            let problems = status.problems().concat();
            if !problems.is_empty() {
                return problems;
            }
            yield_now().await;
        }
    }
}

#[track_caller]
fn assert_has_the_write(path: &Path) {
    let pairs = Store::open(path, owner()).unwrap().disk().load().unwrap();
    assert!(pairs.contains(&(b"key".to_vec(), vec![7; 3 << 20])));
}

#[tokio::test]
async fn idle_member_copies_its_file_back_and_fails() {
    let member = Member::start().await;
    fs::remove_file(&member.path).unwrap();

    let error = member.failed().await;
    assert!(
        matches!(&error, StoreError::Deleted { copy, .. } if *copy == member.path),
        "{error}"
    );
    assert!(error.to_string().contains("restart the member"), "{error}");
    assert_has_the_write(&member.path);
}

#[tokio::test]
async fn no_commit_completes_after_the_deletion() {
    let member = Member::start().await;
    fs::remove_dir_all(&member.dir).unwrap();

    let commit = member.store.disk().commit(Batch::new().put("late", "1"));
    assert_eq!(commit.await, Err(DiskFailed));
    member.failed().await;
    assert_has_the_write(&member.path);
}

#[tokio::test]
async fn stop_saves_a_file_that_has_just_been_deleted() {
    let member = Member::start().await;
    fs::remove_file(&member.path).unwrap();

    let error = member.running.stop().await.unwrap_err();
    assert!(matches!(error, StoreError::Deleted { .. }), "{error}");
    assert_has_the_write(&member.path);
}

#[test]
fn drop_saves_a_file_that_has_just_been_deleted() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let member = runtime.block_on(Member::start());
    fs::remove_file(&member.path).unwrap();

    drop((member.running, member.system, member.store, runtime));
    assert_has_the_write(&member.path);
}

#[tokio::test]
async fn replaced_file_is_saved_beside_the_other_and_blocks_starts() {
    let member = Member::start().await;
    let other = member.dir.join("other");
    drop(Store::open(&other, owner()).unwrap());
    fs::rename(&other, &member.path).unwrap();

    let copy = member.dir.join("1.redb.deleted");
    let error = member.failed().await;
    assert!(
        matches!(&error, StoreError::Deleted { copy: saved, .. } if *saved == copy),
        "{error}"
    );

    for is_other_removed in [false, true] {
        if is_other_removed {
            fs::remove_file(&member.path).unwrap();
        }
        let error = Store::open(&member.path, owner()).unwrap_err().to_string();
        assert!(error.contains("1.redb.deleted. To continue"), "{error}");
    }

    fs::rename(copy, &member.path).unwrap();
    assert_has_the_write(&member.path);
}

#[tokio::test]
async fn member_stays_up_until_its_copy_succeeds() {
    let log = Arc::new(Log::default());
    let subscriber = tracing_subscriber::fmt().with_writer(Arc::clone(&log));
    // Log queries rely on this name.
    let name = filter_fn(|event| event.name() == "file_deleted");
    tracing::subscriber::set_global_default(subscriber.finish().with(name)).unwrap();

    // A directory at the copy's temporary name stops even root.
    let member = Member::start().await;
    let obstacle = member.dir.join("1.redb.gorums-tmp");
    fs::create_dir(&obstacle).unwrap();
    fs::remove_file(&member.path).unwrap();

    let mut log = log.0.subscribe();
    let logged = timeout(TIMEOUT, log.wait_for(|log| !log.is_empty())).await;
    let warning = logged.unwrap().unwrap().clone();
    let problems = timeout(TIMEOUT, member.problems()).await.unwrap();
    for text in [warning, problems] {
        assert!(text.contains("cannot be copied back"), "{text}");
        assert!(text.contains("do not stop it"), "{text}");
    }
    assert!(member.running.failed().now_or_never().is_none());
    assert_eq!(member.store.disk().ready().await, Err(DiskFailed));

    let mut stop = pin!(member.running.stop());
    pause();
    timeout(TIMEOUT, &mut stop)
        .await
        .expect_err("it waits for the copy");
    resume();

    fs::remove_dir(obstacle).unwrap();
    assert!(matches!(stop.await, Err(StoreError::Deleted { .. })));
    assert_has_the_write(&member.path);
}
