//! The ways into a durable member, before and after its check.

use futures::stream;
use gorums_runtime::codegen::NodeCaller;
use gorums_runtime::errors::NodeError;
use gorums_runtime::server::Health;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::{Manager, Method, NodeCall, NodeId, Server, Transport};
use gorums_store::{Owner, RunningMember, Store};
use tempfile::TempDir;
use tests::courier::Courier;
use tests::faulty::{FaultyNetwork, list};
use tests::generated::courier::Parcel;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::recorder::Recorder;
use tests::{SECOND, on_both};
use tokio::time::{Instant, sleep};
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

const FIRST: NodeId = NodeId::new(1);

/// A method of the recorder, which is a tonic service.
struct Write;

impl Method for Write {
    type Request = ();
    type Reply = ();
    const PATH: &'static str = "/register.Register/Write";
}

/// Two members with new files, which therefore wait for each other.
struct Site {
    network: FaultyNetwork,
    dir: TempDir,
    courier: Courier,
    recorder: Recorder,
}

impl Site {
    fn new() -> Self {
        let courier = Courier::default();
        courier.gate.open();
        Self {
            network: FaultyNetwork::default(),
            dir: tempfile::tempdir().expect("a directory"),
            courier,
            recorder: Recorder::default(),
        }
    }

    async fn start(&self, member: u32) -> RunningMember {
        let owner = Owner {
            system: "test",
            member,
            founders: Vec::new(),
            replacement: "",
        };
        let store = Store::open(self.dir.path().join(member.to_string()), owner).expect("a file");

        let builder = self.network.member(member, list(2)).cluster("test");
        let system = self.network.bind_at(member, builder).await;
        let router = self.courier.router().add_replica(system.status_service());
        let server =
            Server::new(router.add_unguarded_service(self.recorder.clone())).health(&Health::new());
        store.serve(&system, server).expect("a named system")
    }

    async fn client(&self, transport: Transport) -> Manager {
        let builder = Manager::builder().nodes(list(1)).cluster("test");
        self.network.client_with(builder.transport(transport)).await
    }

    /// Makes a call, an upload and a call of a tonic service at the first member, all at once.
    async fn call_all(&self, transport: Transport) -> [Result<(), NodeError>; 3] {
        let courier = CourierNode::new(self.client(transport).await.node(FIRST).expect("a node"));
        let plain = NodeCaller::new(
            self.client(Transport::Grpc)
                .await
                .node(FIRST)
                .expect("a node"),
        );

        let (call, upload, write) = tokio::join!(
            courier.call(Parcel::default()),
            courier.upload(stream::iter([Parcel::default()])),
            NodeCall::<Write>::new(&plain, ()),
        );
        [call.map(drop), upload.map(drop), write]
    }
}

#[tokio::test(start_paused = true)]
async fn no_handler_starts_before_the_check_has_passed() {
    on_both(async |transport| {
        let site = Site::new();
        let first = site.start(1).await;
        let started_at = Instant::now();

        for _ in 0..2 {
            for result in site.call_all(transport).await {
                assert_eq!(result.expect_err("it waits").code(), Code::Unavailable);
            }
            assert_eq!(started_at.elapsed().as_secs(), 3);
        }

        let client = site.client(transport).await;
        let node = client.node(FIRST).expect("a node");
        let _ = CourierNode::new(node.clone()).post(Parcel::default()).await;
        sleep(SECOND).await;
        assert_eq!(node.lost_messages(), 1);
        assert_eq!(
            (site.courier.started(), site.recorder.recorded().len()),
            (0, 0)
        );

        let _second = site.start(2).await;
        first.ready().await.expect("it has a witness");
        for result in site.call_all(transport).await {
            result.expect("it serves");
        }
        assert_eq!(
            (site.courier.started(), site.recorder.recorded().len()),
            (1, 1)
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn status_and_health_checks_answer_at_once_while_the_member_waits() {
    on_both(async |transport| {
        let site = Site::new();
        let _first = site.start(1).await;
        let started_at = Instant::now();
        let client = site.client(transport).await;

        let status = ClusterStatus::query(&client.configuration(), SECOND).await;
        assert!(status.to_string().contains("its file is new"), "{status}");

        let mut health = HealthClient::new(client.node(FIRST).expect("a node").channel());
        health
            .check(HealthCheckRequest::default())
            .await
            .expect("an answer");
        assert!(started_at.elapsed() < SECOND);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stop_of_a_waiting_member_fails_its_held_calls_at_once() {
    on_both(async |transport| {
        let site = Site::new();
        let first = site.start(1).await;
        let started_at = Instant::now();

        let stop = async {
            sleep(SECOND).await;
            drop(first);
        };
        let (results, ()) = tokio::join!(site.call_all(transport), stop);
        assert!(results.iter().all(Result::is_err), "{results:?}");
        assert_eq!(started_at.elapsed().as_secs(), 1);
        assert_eq!(site.courier.started(), 0);
    })
    .await;
}
