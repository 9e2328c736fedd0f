//! A panic's message reaches no caller, and a handler's error reaches no other user.

use gorums_runtime::interceptors::{
    AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor,
};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::testing::Link;
use gorums_runtime::testing::Servers;
use gorums_runtime::{Context, NodeId, Server, System};
use tests::closure_replica::{first_node, service};
use tests::faulty::{FaultyNetwork, list};
use tests::numbered::Request;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::{SECOND, on_both};
use tokio::time::sleep;
use tonic::{Code, Status};

const SECRET: &str = "password=hunter2";

/// A text that resembles the runtime's error for a large message.
const REFUSAL: &str = "password=hunter2 has 5000 bytes, more than the limit";

fn panic_with_secret() -> ! {
    std::panic::resume_unwind(Box::new(SECRET))
}

/// Fails with the code that is the request's number.
async fn refuse(_: Context, request: Request) -> Result<(), Status> {
    Err(Status::new(Code::from_i32(request.number as i32), REFUSAL))
}

fn request_for(code: Code) -> Request {
    Request {
        number: code as _,
        ..Request::default()
    }
}

#[tokio::test(start_paused = true)]
async fn status_has_only_the_code_of_a_handlers_error() {
    let network = FaultyNetwork::default();
    let serve = |system: &System, _| Server::new(system.status_service());
    let (system, _running) = network.start(1, list(2), serve).await;
    let _other = network
        .start(2, list(2), |_, _| Server::new(service(refuse)))
        .await;
    sleep(SECOND).await;

    let node = system.manager().node(NodeId::new(2)).expect("a member");
    let operator = network.client(1).await.configuration();

    // The last two also count as delivery failures.
    for code in [
        Code::NotFound,
        Code::Unknown,
        Code::OutOfRange,
        Code::Unauthenticated,
        Code::Unimplemented,
    ] {
        let stub = NumberedNode::new(node.clone());
        let error = stub.call(request_for(code)).await.expect_err("a refusal");
        assert_eq!(error.status().message(), REFUSAL);

        let last_error = node.last_error().expect("a failure");
        assert_eq!(last_error.status.message(), REFUSAL);

        let local = system.manager().status();
        let remote = ClusterStatus::query(&operator, SECOND).await;
        for text in [
            format!("{local} {local:?}"),
            format!("{remote:#} {remote:?}"),
        ] {
            assert!(text.contains(&format!("s ago: {code:?}")), "{text}");
            assert!(!text.contains(SECRET), "{text}");
        }
    }
}

/// An interceptor that refuses every call, at a server or a client.
struct Refuse;

impl ServerInterceptor for Refuse {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, _: ServerCall, _: Next<'_>) -> Result<AnyMessage, Status> {
        Err(Status::permission_denied(SECRET))
    }
}

#[tokio::test(start_paused = true)]
async fn status_has_only_the_code_of_a_refused_one_way_message() {
    on_both(async |transport| {
        for is_streamed in [false, true] {
            let server = Server::new(service(async |_, _| Ok(()))).intercept(Refuse);
            let servers = Servers::start([(server, Link::new())]);
            let client = servers.client().transport(transport);
            let manager = client.connect().await.expect("the server is up");

            let nodes = NumberedConfiguration::new(manager.configuration());
            if is_streamed {
                nodes.multicast_stream(Request::default()).detach();
            } else {
                nodes.multicast(Request::default()).detach();
            }
            sleep(SECOND).await;

            let status = manager.status();
            let text = format!("{status} {status:?}");
            assert!(text.contains("s ago: PermissionDenied"), "{text}");
            assert!(!text.contains(SECRET), "{text}");
        }
    })
    .await;
}

impl ClientInterceptor for Refuse {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Err(Status::permission_denied(SECRET))
    }
}

#[tokio::test(start_paused = true)]
async fn status_has_only_the_code_of_a_rejection_at_the_client() {
    let servers = Servers::start([(Server::new(service(async |_, _| Ok(()))), Link::new())]);

    let refusing = servers.client().intercept(Refuse);
    let refusing = refusing.connect().await.expect("the server is up");
    let nodes = NumberedConfiguration::new(refusing.configuration());
    nodes.multicast(Request::default()).detach();

    let verifying = servers.client().connect().await.expect("the server is up");
    let call = NumberedConfiguration::new(verifying.configuration()).aggregate(Request::default());
    let call = call.verify(async |_, _| Err(Status::from_error(SECRET.into())));
    call.all().await.expect_err("a rejection");

    for (manager, code) in [
        (refusing, Code::PermissionDenied),
        (verifying, Code::Unknown),
    ] {
        let status = manager.status();
        let text = format!("{status} {status:?}");
        assert!(text.contains(&format!("s ago: {code:?}")), "{text}");
        assert!(!text.contains(SECRET), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn caller_learns_only_that_a_handler_panicked() {
    on_both(async |transport| {
        let replica = service(async |_, _| panic_with_secret());
        let servers = Servers::start([(Server::new(replica), Link::new())]);
        let client = servers.client().transport(transport);
        let manager = client.connect().await.expect("the server is up");

        let node = first_node(&manager.configuration());
        let error = node.call(Request::default()).await.expect_err("a panic");
        assert_eq!(error.code(), Code::Internal);
        assert_eq!(
            error.status().message(),
            "the handler of numbered.Numbered/Call panicked"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn handler_that_passes_on_a_nested_calls_error_reveals_no_panic() {
    let servers = Servers::start([(Server::new(service(async |_, _| Ok(()))), Link::new())]);
    let manager = servers.client().connect().await.expect("the server is up");
    let nodes = NumberedConfiguration::new(manager.configuration());

    let call = nodes.aggregate(Request::default());
    let decided = call.quorum(|_| -> Option<()> { panic_with_secret() }).await;
    let error = decided.expect_err("a panic");
    assert_eq!(error.panic_message(), Some(SECRET));

    let status = Status::from(error);
    assert!(status.message().contains("panicked"), "{status}");
    assert!(!status.message().contains(SECRET), "{status}");
}
