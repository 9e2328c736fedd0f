//! Programs that use the features added since ab29a1e.

mod extensions;
mod ledger;
mod names;
mod public_items;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::testing::{self, Link};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Backoff, CallOptions, Context, Manager, ManagerBuilder, NodeId, Retry, Server};
use gorums_store::{Batch, Owner, Store};
use ledger::Entry;
use ledger::ledger_gorums::{LedgerConfiguration, LedgerReplica, LedgerReplicaServer};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

fn entry(value: u64) -> Entry {
    Entry { value }
}

#[derive(Clone, Default)]
struct Replica {
    /// How long a read takes.
    delay: Duration,
    calls: Arc<AtomicU64>,
    sum: Arc<AtomicU64>,
}

impl LedgerReplica for Replica {
    async fn read(&self, ctx: &Context, request: Entry) -> Result<Entry, Status> {
        sleep(self.delay).await;
        self.get(ctx, request).await
    }

    /// Fails the replica's first `request.value` calls.
    async fn get(&self, _: &Context, request: Entry) -> Result<Entry, Status> {
        if self.calls.fetch_add(1, Ordering::SeqCst) < request.value {
            return Err(Status::aborted("try again"));
        }
        Ok(entry(self.sum.load(Ordering::SeqCst)))
    }

    /// Blocks its lane for `request.value` seconds.
    async fn load(&self, _: &Context, request: Entry) -> Result<Entry, Status> {
        sleep(SECOND * u32::try_from(request.value).unwrap()).await;
        Ok(request)
    }

    async fn append(&self, _: &Context, request: Entry) {
        self.sum.fetch_add(request.value, Ordering::SeqCst);
    }
}

/// Returns a manager whose `nodes` all lead to `server`, over a link with a delay of 10 ms.
async fn connect(server: Server, nodes: u32, options: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Manager {
    let link = Link::new().with_delay(Duration::from_millis(10)).with_rate(1_000_000_000);
    let (accept, mut accepted) = tokio::sync::mpsc::unbounded_channel();
    let incoming = futures::stream::poll_fn(move |cx| accepted.poll_recv(cx)).map(Ok::<_, std::io::Error>);
    tokio::spawn(server.serve_connections(incoming, std::future::pending()));
    let builder = Manager::builder().nodes((1..=nodes).map(|id| (id, format!("10.0.0.{id}:4000")))).connector(move |_| {
        let (near, far) = link.connect();
        accept.send(far).unwrap();
        std::future::ready(Ok(near))
    });
    options(builder).connect().await.unwrap()
}

/// Starts three replicas, and returns a client of them. A read takes the third one 10 s.
async fn one_slow(options: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> (testing::Systems, Manager, LedgerConfiguration) {
    let systems = testing::systems(3, |system| {
        let delay = if system.id().get() == 3 { 10 * SECOND } else { Duration::ZERO };
        LedgerReplicaServer::new(Replica { delay, ..Replica::default() })
    });
    let systems = systems.await.unwrap();
    let manager = options(systems.client(NodeId::new(100))).connect().await.unwrap();
    let ledger = LedgerConfiguration::new(manager.configuration());
    (systems, manager, ledger)
}

#[tokio::test(start_paused = true)]
async fn a_busy_lane_does_not_delay_the_others() {
    let server = Server::new(LedgerReplicaServer::new(Replica::default())).window_size(1 << 20);
    let manager = connect(server, 1, |builder| builder.window_size(1 << 20)).await;
    let node = LedgerConfiguration::new(manager.configuration()).nodes().next().unwrap();
    let start = Instant::now();
    let bulk = node.with_options(CallOptions::inherit().with_lane("bulk"));
    let (loaded, default, behind) = tokio::join!(
        async { node.load(entry(5)).await },
        async { sleep(SECOND).await; node.get(entry(0)).await.map(|_| start.elapsed()) },
        async { sleep(SECOND).await; bulk.get(entry(0)).await.map(|_| start.elapsed()) },
    );
    assert_eq!(loaded.unwrap(), entry(5));
    assert!(default.unwrap() < 2 * SECOND);
    assert!(behind.unwrap() >= 5 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn failed_requests_are_retried() {
    let retry = Retry::attempts(3).on([Code::Aborted]).with_backoff(Backoff::new(SECOND / 10, SECOND));
    let (_systems, _manager, ledger) = one_slow(|builder| builder).await;
    ledger.read(entry(2)).with_retry(retry).majority().await.unwrap();

    let (_systems, _manager, ledger) = one_slow(|builder| builder).await;
    let node = ledger.with_options(CallOptions::new().with_retry(retry)).nodes().next().unwrap();
    assert_eq!(node.get(entry(5)).await.unwrap_err().code(), Code::Aborted);
    node.get(entry(5)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_rest_yields_the_stragglers() {
    let (_systems, _manager, ledger) = one_slow(|builder| builder).await;
    let (replies, rest) = ledger.read(entry(0)).majority().with_rest().await.unwrap();
    assert_eq!(replies.len(), 2);
    let rest: Vec<_> = rest.map(|(node, reply)| (node.get(), reply.unwrap())).collect().await;
    assert_eq!(rest, [(3, entry(0))]);
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_one_way_messages_and_reports_stragglers() {
    let replica = Replica::default();
    let manager = connect(Server::new(LedgerReplicaServer::new(replica.clone())), 1, |builder| builder).await;
    LedgerConfiguration::new(manager.configuration()).append(entry(7)).detach();
    manager.shutdown(SECOND).await.unwrap();
    assert_eq!(replica.sum.load(Ordering::SeqCst), 7);

    let (_systems, manager, ledger) = one_slow(|builder| builder).await;
    ledger.read(entry(0)).majority().await.unwrap();
    let error = manager.shutdown(SECOND).await.unwrap_err();
    assert_eq!((error.calls(), error.one_way()), (1, 0));
    assert!(error.node_ids().eq([NodeId::new(3)]));
}

#[tokio::test(start_paused = true)]
async fn max_lag_cancels_a_straggler() {
    let (_systems, manager, ledger) = one_slow(|builder| builder.max_lag(SECOND)).await;
    let (mut errors, start) = (manager.node_errors(), Instant::now());
    ledger.read(entry(0)).majority().await.unwrap();
    let error = errors.next().await.unwrap();
    assert_eq!((error.node_id().get(), error.code()), (3, Code::DeadlineExceeded));
    assert!((SECOND..2 * SECOND).contains(&start.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn the_default_timeout_applies_unless_a_call_has_its_own() {
    let (_systems, _manager, ledger) = one_slow(|builder| builder.default_timeout(SECOND).admission_control()).await;
    let error = ledger.read(entry(0)).all().await.unwrap_err();
    assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
    let patient = ledger.with_options(CallOptions::new().with_timeout(60 * SECOND));
    patient.with_options(CallOptions::inherit().never_shed()).read(entry(0)).all().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_legacy_client_can_share_a_server_between_nodes() {
    let server = Server::new(LedgerReplicaServer::new(Replica::default()));
    let manager = connect(server, 2, |builder| builder.legacy_protocol().allow_shared_servers()).await;
    let replies = LedgerConfiguration::new(manager.configuration()).read(entry(0)).all().await.unwrap();
    assert_eq!(replies.len(), 2);
}

#[test]
fn a_store_keeps_its_commits() {
    let directory = tempfile::tempdir().unwrap();
    let open = || {
        let owner = Owner { system: "ledger", member: 1, founders: Vec::new(), replacement: "replace it" };
        Store::open(directory.path().join("1.redb"), owner).unwrap()
    };
    let store = open();
    store.declare_new().unwrap();
    store.start().unwrap();
    // Closing the file waits for the commit.
    drop(store.disk().commit(Batch::new().put("key", "value")));
    drop(store);
    assert_eq!(open().disk().load().unwrap(), [(b"key".to_vec(), b"value".to_vec())]);
}
