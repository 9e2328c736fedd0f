//! The deletion of a running member's file. The store checks for it in real time, once a second.

#![cfg(unix)]

use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use gorums_runtime::status::ClusterStatus;
use gorums_runtime::testing::systems;
use gorums_runtime::{NodeId, System};
use gorums_store::{Batch, Owner, Store};
use tokio::sync::watch;
use tokio::time::timeout;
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

/// Deletes the directory of a member whose file is new and idle, or else old and busy.
async fn deletion_is_reported(is_new: bool) {
    let log = Arc::new(Log::default());
    let subscriber = tracing_subscriber::fmt().with_writer(Arc::clone(&log));
    // Log queries rely on this name.
    let name = filter_fn(|event| event.name() == "file_deleted");
    let _logging = tracing::subscriber::set_default(subscriber.finish().with(name));

    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("1.redb");
    if !is_new {
        Store::open(&path, owner()).unwrap().start().unwrap();
    }
    let store = Store::open(&path, owner()).unwrap();
    store.start().unwrap();

    let systems = systems(1, System::status_service).await.unwrap();
    let system = systems.system(NodeId::new(1));
    store.meet(&system).await.unwrap();

    let commit = || store.disk().commit(Batch::new().put("key", "value"));
    let load = async {
        loop {
            commit().await.unwrap();
        }
    };
    let test = async {
        fs::remove_dir_all(&dir).unwrap();
        let mut log = log.0.subscribe();
        let warning = log.wait_for(|log| !log.is_empty()).await.unwrap().clone();
        for part in ["WARN", "1.redb", "ends with this process", "replace"] {
            assert!(warning.contains(part), "{warning}");
        }

        let status = ClusterStatus::query(&system.configuration(), TIMEOUT).await;
        let problems = status.problems().concat();
        for part in ["1.redb has been deleted", "before any member stops"] {
            assert!(problems.contains(part), "{status}");
        }
        commit().await.unwrap();
    };
    tokio::select! {
        result = timeout(TIMEOUT, test) => result.unwrap(),
        error = store.watch(&system) => panic!("{error}"),
        never = load, if !is_new => never,
    }
}

#[tokio::test]
async fn idle_member_reports_the_deletion_and_keeps_serving() {
    deletion_is_reported(true).await;
}

#[tokio::test]
async fn busy_member_reports_the_deletion_and_keeps_serving() {
    deletion_is_reported(false).await;
}
