//! The handlers and commits of a member that waits, serves and fails.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gorums_runtime::codegen::{Handlers, NodeCaller, Serve};
use gorums_runtime::errors::NodeError;
use gorums_runtime::server::{ReplicaServer, ServiceName};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Context, Manager, Method, MethodDescriptor, NodeCall, NodeId};
use tokio::time::{Instant, sleep};

use super::Log;
use super::cluster::{Cluster, SECOND, Setup};
use crate::{Batch, DiskFailed};

/// A service whose handler does not wait for the disk. It counts its calls.
#[derive(Default)]
pub(super) struct Reader(AtomicUsize);

struct Read;

impl Method for Read {
    type Request = ();
    type Reply = ();
    const PATH: &'static str = "/test.Reader/Read";
    const DESCRIPTOR: MethodDescriptor = MethodDescriptor::new(Self::PATH);
}

impl ServiceName for Reader {
    const NAME: &'static str = "test.Reader";
}

impl Serve<Self> for Reader {
    fn add_handlers(handlers: &mut Handlers<Self>) {
        handlers.unary(Read, Self::read);
    }
}

impl Reader {
    /// Returns a reader, and a setup in which all members serve it.
    pub(super) fn serve() -> (Arc<Self>, Setup) {
        let reader = Arc::new(Self::default());
        let service = ReplicaServer::<Self>::shared(Arc::clone(&reader));
        let setup =
            Setup::default().server(move |_, router| router.add_replica(service.clone()).into());
        (reader, setup)
    }

    async fn read(&self, _: &Context, (): ()) -> Result<(), Status> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    pub(super) fn calls(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

pub(super) async fn read(manager: &Manager, id: u32) -> Result<(), NodeError> {
    let node = manager.node(NodeId::new(id)).unwrap();
    NodeCall::<Read>::new(&NodeCaller::new(node), ()).await
}

#[test]
fn calls_at_a_waiting_member_wait_three_seconds_and_then_fail_at_once() {
    let (reader, setup) = Reader::serve();
    Cluster::new(3).run_with(setup, &[1, 2], async |members| {
        let started_at = Instant::now();
        let client = members.client().connect_lazy().await.unwrap();

        for _ in 0..3 {
            let error = read(&client, 1).await.unwrap_err();
            assert_eq!(error.code(), Code::Unavailable);
            assert_eq!(started_at.elapsed().as_secs(), 3);
        }
        assert_eq!(reader.calls(), 0);
    });
}

#[test]
fn held_call_of_a_member_does_not_delay_its_greetings() {
    let (reader, setup) = Reader::serve();
    let cluster = Cluster::new(2);
    cluster.run_with(setup, &[1, 2], async |members| {
        let started_at = Instant::now();
        let first = members.system(1);
        let second = members.system(2);

        tokio::try_join!(read(first.manager(), 2), read(second.manager(), 1)).unwrap();
        assert!(started_at.elapsed() < SECOND);
        assert_eq!(reader.calls(), 2);
    });
}

#[test]
fn member_serves_nothing_after_a_late_rejection() {
    let log = Log::of(&["member_failed"]);
    let cluster = Cluster::used();
    let outdated = cluster.label(1);
    cluster.serving(&[1, 2]);
    cluster.set_label(1, &outdated);

    let (reader, setup) = Reader::serve();
    cluster.run_with(setup, &[1, 3], async |members| {
        let client = members.client().connect_lazy().await.unwrap();
        read(&client, 1).await.unwrap();
        members.commit(1).await.unwrap();

        members.start(cluster.open(2)).await.unwrap();
        assert!(members.is_rejected(1).await);

        let error = read(&client, 1).await.unwrap_err();
        assert_eq!(error.code(), Code::Unavailable);
        assert_eq!(reader.calls(), 1);

        let disk = members.store(1).disk();
        let stored = disk.load().unwrap();
        let commit = disk.commit(Batch::new().put("late", "1"));
        assert_eq!(commit.await, Err(DiskFailed));
        assert_eq!(disk.ready().await, Err(DiskFailed));
        assert_eq!(disk.load().unwrap(), stored);

        let expected = "is not the latest state of member 1";
        let problems = members.problems(members.client()).await;
        assert!(problems.contains(expected), "{problems}");
        assert_eq!(log.count(expected), 1);
    });
}

#[test]
fn commit_from_before_a_rejection_fails() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    cluster.run(&[1], async |members| {
        let commit = members.store(1).disk().commit(Batch::new().put("a", "1"));
        sleep(SECOND).await;

        members.start(cluster.open(2)).await.unwrap();
        assert_eq!(commit.await, Err(DiskFailed));
    });
}
