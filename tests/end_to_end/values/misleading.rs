//! Values that could pass for something else, such as a success or another server's response.

use std::future::ready;

use futures::{StreamExt, stream};
use gorums_runtime::codegen::{Caller, ProstCodec};
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::{AggregateCall, Context, Method, NodeId, Server, SystemBuilder, Transport};
use tests::closure_replica::{first_node, service};
use tests::guard::{Admit, Intercept};
use tests::numbered::Reply;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::{SECOND, on_both, reported};
use tokio::time::sleep;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, Request, Status};

#[tokio::test(start_paused = true)]
async fn error_with_the_code_ok_is_no_vote() {
    on_both(async |transport| {
        let failing = service(|_, _| ready(Err(Status::ok("not stored"))));
        let servers = Servers::start([(failing, Link::new())]);
        let manager = servers.client().transport(transport).connect().await;
        let nodes = NumberedConfiguration::new(manager.expect("a manager").configuration());

        let outcome = nodes.aggregate(request(1)).majority().await;
        let error = outcome.expect_err("the handler has failed");
        assert_eq!(error.errors()[0].code(), Code::Internal);
        assert!(error.to_string().contains("not stored"), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn refusal_with_the_code_ok_is_no_receipt() {
    on_both(async |transport| {
        let refuse = Admit(|_: &Context| Err(Status::ok("1")));
        let server = Server::new(Cluster::start(0).service(1)).intercept(refuse);
        let servers = Servers::start([(server, Link::new())]);
        let manager = servers.client().transport(transport).connect().await;
        let manager = manager.expect("a manager");
        let mut errors = manager.node_errors();

        let nodes = NumberedConfiguration::new(manager.configuration());
        nodes.multicast(request(1)).await.expect("accepted");
        nodes.multicast_stream(request(2)).await.expect("accepted");
        sleep(SECOND).await;

        assert_eq!(reported(&mut errors).len(), 2);
        let error = manager.shutdown(SECOND).await.expect_err("two losses");
        assert_eq!(error.one_way(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn error_of_a_member_does_not_carry_its_identity() {
    let configure =
        |_, builder: SystemBuilder| builder.manager(|manager| manager.transport(Transport::Grpc));
    let failing = service(|_, _| ready(Err(Status::not_found("no such key"))));
    let systems = testing::systems_with(1, configure, move |_| failing.clone()).await;
    let systems = systems.expect("a member");
    let node = first_node(&systems.system(NodeId::new(1)).configuration());

    let own = node.call(request(1)).await.expect_err("no key");
    let by_tonic = node.client().call(request(1)).await.expect_err("no key");
    for status in [own.into_status(), by_tonic] {
        assert_eq!(status.code(), Code::NotFound);
        assert_eq!(status.metadata().get("gorums-node-id"), None);
    }
}

#[tokio::test(start_paused = true)]
async fn server_that_passes_on_an_error_is_not_taken_for_its_source() {
    // A member's error has this metadata at a plain tonic client.
    let mut error = Status::not_found("no such key");
    error.metadata_mut().insert("gorums-node-id", 7.into());
    error.metadata_mut().insert("gorums-cluster", 8.into());

    let gateway = service(move |_, _| ready(Err(error.clone())));
    let servers = Servers::start([(gateway, Link::new())]);
    let builder = servers.client().transport(Transport::Grpc);
    let manager = builder.cluster("gateways").connect().await;
    let node = first_node(&manager.expect("a manager").configuration());

    let error = node.call(request(1)).await.expect_err("no key");
    assert_eq!(error.code(), Code::NotFound, "{error}");
}

#[tokio::test(start_paused = true)]
async fn method_with_one_request_refuses_several() {
    let mut cluster = Cluster::start(0);
    let servers = Servers::start([(cluster.service(1), Link::new())]);
    let manager = servers.client().connect().await.expect("a manager");
    let mut client = Grpc::new(first_node(&manager.configuration()).as_node().channel());

    for path in ["/numbered.Numbered/Call", "/numbered.Numbered/Watch"] {
        // Small requests share a frame, unless they are apart in time.
        for (count, pause) in [(10, None), (10_000, None), (2, Some(SECOND))] {
            let requests = stream::iter(0..count).then(move |number| async move {
                if let Some(pause) = pause {
                    sleep(pause).await;
                }
                request(number)
            });
            let path = PathAndQuery::from_static(path);
            let codec = ProstCodec::<_, Reply>::default();

            client.ready().await.expect("a channel");
            let call = client.client_streaming(Request::new(requests), path, codec);
            let status = call.await.expect_err("several requests");
            assert_eq!(status.code(), Code::Internal, "{status}");
            assert_eq!(cluster.past_events(), []);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn refusal_of_an_unknown_method_keeps_its_details() {
    const DETAILS: &str = r#"{"leader": 3}"#;

    on_both(async |transport| {
        let redirect =
            Intercept(|_: &Context| Err(Status::with_details(Code::Aborted, "", DETAILS.into())));
        let server = Server::new(Cluster::start(0).service(1)).intercept(redirect);
        let servers = Servers::start([(server, Link::new())]);
        let manager = servers.client().transport(transport).connect().await;
        let caller = Caller::new(manager.expect("a manager").configuration(), ());

        let outcome = AggregateCall::<Unknown>::new(&caller, ()).majority().await;
        let error = outcome.expect_err("a refusal");
        assert_eq!(error.errors()[0].status().details(), DETAILS.as_bytes());
    })
    .await;
}

struct Unknown;

impl Method for Unknown {
    type Request = ();
    type Reply = ();
    const PATH: &str = "/numbered.Numbered/Unknown";
}
