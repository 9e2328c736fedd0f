//! Settings that would leave a way into a server open, or have no effect, are errors at the start.

use gorums_runtime::interceptors::AllowedPeers;
use gorums_runtime::server::{Clients, Router};
use gorums_runtime::{Manager, Server, System, SystemBuilder};
use tests::authority::Authority;
use tests::courier::Courier;
use tests::generated::courier::courier_gorums::CourierReplicaServer;
use tonic::service::interceptor::InterceptedService;

fn builder() -> SystemBuilder {
    System::builder(1, [(1, "127.0.0.1:1")]).listen("127.0.0.1:0")
}

fn server() -> Server {
    Server::new(Courier::default().router())
}

fn mistyped_guard() -> Router {
    let guard = AllowedPeers::members()
        .of("courier.Courier")
        .of("/courier.Courier/Upload")
        .of("courier.Courier/Send");
    Courier::default().router().intercept(guard)
}

#[track_caller]
fn assert_fails<T>(result: Result<T, impl ToString>, expected: &str) {
    let error = result.map(drop).expect_err(expected).to_string();
    assert!(error.contains(expected), "{error}");
}

#[tokio::test]
async fn guard_that_names_no_method_fails_each_kind_of_start() {
    let expected = "\"courier.Courier/Send\") matches no method, so it would restrict nothing; name one of these \
                    methods, or its service: courier.Courier/Call, courier.Courier/Post, courier.Courier/Upload";

    assert_fails(
        Server::new(mistyped_guard()).bind("127.0.0.1:0").await,
        expected,
    );

    let incoming = futures::stream::empty::<std::io::Result<tokio::net::TcpStream>>();
    let serving = Server::new(mistyped_guard()).serve_connections(incoming, async {});
    assert_fails(serving.await, expected);

    assert_fails(
        Manager::builder()
            .serve(mistyped_guard())
            .connect_lazy()
            .await,
        expected,
    );

    let system = builder().bind().await.expect("a port");
    assert_fails(system.serve(mistyped_guard()), expected);
    let _running = system
        .serve(server())
        .expect("the failure has changed nothing");
}

#[test]
#[should_panic(expected = "matches no method")]
fn guard_that_names_no_method_panics_in_a_tonic_server() {
    let _ = mistyped_guard().into_routes();
}

#[tokio::test]
async fn guard_may_name_reflection_if_that_is_served() {
    let guard = || AllowedPeers::members().of("grpc.reflection.v1.ServerReflection");

    let without = server().intercept(guard());
    assert_fails(without.bind("127.0.0.1:0").await, "matches no method");

    let with = server().intercept(guard()).reflection([]);
    let running = with.bind("127.0.0.1:0").await.expect("it matches").start();
    running.shutdown().await.expect("it has served");
}

#[tokio::test]
async fn tls_that_proves_no_ids_is_refused() {
    let credentials = Authority::new().member(1);
    let with_tls = || server().tls(credentials.clone()).expect("a certificate");

    let system = builder().bind().await.expect("a port");
    assert_fails(
        system.serve(with_tls()),
        "pass the credentials to SystemBuilder::tls",
    );
    assert_fails(
        builder().identify_by(|_| None).bind().await,
        "identify_by without TLS",
    );

    let system = builder()
        .tls(credentials.clone())
        .bind()
        .await
        .expect("a port");
    assert_fails(system.serve(with_tls()), "Server::tls");
}

#[tokio::test]
async fn nodes_services_and_clients_that_a_system_would_ignore_are_refused() {
    let with_node = builder().manager(|manager| manager.node(2.into(), "127.0.0.1:2"));
    assert_fails(
        with_node.bind().await,
        "the nodes in SystemBuilder::manager",
    );

    let with_service = builder().manager(|manager| manager.serve(Courier::default().router()));
    assert_fails(
        with_service.bind().await,
        "the services in SystemBuilder::manager",
    );

    let system = builder().bind().await.expect("a port");
    assert_fails(
        system.serve(server().clients(Clients::new())),
        "System::clients",
    );
    let own = server().clients(system.clients().clone());
    let _running = system.serve(own).expect("they are the system's");
}

#[test]
#[should_panic(expected = "courier.Courier is a replica")]
fn replica_is_no_unguarded_service() {
    let _ = Router::new().add_unguarded_service(CourierReplicaServer::new(Courier::default()));
}

#[test]
#[should_panic(expected = "courier.Courier is a replica")]
fn replica_in_a_layer_is_no_unguarded_service() {
    let replica = CourierReplicaServer::new(Courier::default());
    let _ = Router::new().add_unguarded_service(InterceptedService::new(replica, Ok));
}
