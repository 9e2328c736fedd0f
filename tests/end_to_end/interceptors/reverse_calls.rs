//! Guards on the calls to clients: which clients receive them, and with which metadata.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gorums_runtime::interceptors::AllowedPeers;
use gorums_runtime::server::{Clients, Router};
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::{Context, Manager, ManagerBuilder, NodeId, Server, SystemBuilder, Transport};
use tests::authority::Authority;
use tests::guard::{Admit, AdmitClient, Check, SECRET, SendToken, check_token, token, with_token};
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, request, wish};
use tests::waiting::Events;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::{Code, Status};

const SERVER: NodeId = NodeId::new(1);

/// A server that asks a function which clients may join.
struct Host {
    servers: Servers,
    link: Link,
    clients: Clients,
    cluster: Cluster,
}

impl Host {
    fn start(check: impl Check, configure: impl FnOnce(Server) -> Server) -> Self {
        let cluster = Cluster::start(0);
        let clients = Clients::new();
        let link = Link::new().with_delay(10 * MS);

        let server = Server::new(cluster.router(1))
            .clients(clients.clone())
            .intercept(AdmitClient(check));
        let servers = Servers::start([(configure(server), link.clone())]);
        Self {
            servers,
            link,
            clients,
            cluster,
        }
    }

    /// Connects a client that serves as replica `number`.
    async fn connect(
        &self,
        number: u8,
        configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
    ) -> Manager {
        let builder = self.servers.client().serve(self.cluster.router(number));
        let manager = configure(builder).connect_lazy().await.unwrap();
        sleep(SECOND).await;
        manager
    }

    /// Returns the number of clients that answer a call to all of them.
    async fn answering(&self) -> usize {
        let clients = NumberedConfiguration::new(self.clients.configuration());
        let replies = clients.aggregate(request(1)).with_timeout(SECOND).all();
        replies.await.map_or(0, |replies| replies.len())
    }
}

fn server(manager: &Manager) -> NumberedNode {
    NumberedNode::new(manager.node(SERVER).unwrap())
}

/// Returns a switch, and a check that refuses all callers while the switch is on.
fn revocable() -> (Arc<AtomicBool>, impl Check) {
    let is_revoked = Arc::new(AtomicBool::new(false));
    let switch = Arc::clone(&is_revoked);
    let check = move |_: &Context| {
        if is_revoked.load(Ordering::SeqCst) {
            return Err(Status::unauthenticated("revoked"));
        }
        Ok(())
    };
    (switch, check)
}

#[tokio::test(start_paused = true)]
async fn refused_client_learns_the_status_on_every_lane_and_gets_no_calls() {
    let mut host = Host::start(check_token, |server| server);
    let _admitted = host
        .connect(2, |builder| builder.metadata(with_token(SECRET)))
        .await;
    let refused = host.connect(3, |builder| builder).await;

    // A client that makes no calls finds the status here.
    let state = refused.connectivity().nodes().remove(0);
    assert!(!state.is_connected);
    assert_eq!(state.last_failure.unwrap().message(), "no valid token");

    let node = server(&refused);
    for lane in ["bulk", "default", "other"] {
        sleep(60 * SECOND).await;
        let error = node.call(request(2)).with_lane(lane).await.unwrap_err();
        assert_eq!(error.code(), Code::PermissionDenied, "{lane}");
        assert_eq!(error.status().message(), "no valid token", "{lane}");
        assert_eq!(host.answering().await, 1, "{lane}");
    }
    assert!(host.cluster.began_at(3).is_empty());
}

#[tokio::test(start_paused = true)]
async fn client_that_accepts_no_calls_is_not_asked_about() {
    let host = Host::start(check_token, |server| server);
    let manager = host.servers.client().connect().await.unwrap();
    server(&manager).call(request(1)).await.expect("a reply");
}

#[tokio::test(start_paused = true)]
async fn panicking_check_refuses_the_client() {
    let host = Host::start(|_: &Context| panic!("as planned"), |server| server);
    let manager = host.connect(2, |builder| builder).await;

    let error = server(&manager).call(request(1)).await.unwrap_err();
    let text = error.to_string();
    assert!(
        text.contains("panicked") && !text.contains("as planned"),
        "{text}"
    );
    assert!(host.clients.configuration().is_empty());
}

#[tokio::test(start_paused = true)]
async fn client_is_checked_again_after_a_reconnection() {
    let (is_revoked, check) = revocable();
    let host = Host::start(check, |server| server);
    let _manager = host.connect(2, |builder| builder).await;
    assert_eq!(host.answering().await, 1);

    is_revoked.store(true, Ordering::SeqCst);
    host.link.reset();
    sleep(10 * SECOND).await;
    assert!(host.clients.configuration().is_empty());

    is_revoked.store(false, Ordering::SeqCst);
    sleep(300 * SECOND).await;
    assert_eq!(host.answering().await, 1);
}

#[tokio::test(start_paused = true)]
async fn open_call_does_not_keep_a_refused_client_on_its_aged_connection() {
    let (is_revoked, check) = revocable();
    let host = Host::start(check, |server| server.max_connection_age(5 * SECOND));
    let manager = host.connect(2, |builder| builder).await;
    let open_call = server(&manager).call(wish(1, Wish::Release)).start();
    assert_eq!(host.answering().await, 1);
    let stored = NumberedConfiguration::new(host.clients.configuration());

    is_revoked.store(true, Ordering::SeqCst);
    sleep(6 * SECOND).await;
    assert!(!open_call.is_done());
    assert!(host.clients.configuration().is_empty());
    assert!(host.clients.connectivity().connected().is_empty());
    stored.multicast(request(2)).await.expect_err("refused");
}

#[tokio::test(start_paused = true)]
async fn check_sees_the_clients_certificate() {
    let authority = Authority::new();
    let credentials = authority.credentials(&["240.0.0.1"]);
    let check = |context: &Context| match context.peer_certificates().unwrap()[0].common_name() {
        Some("subscriber") => Ok(()),
        _ => Err(Status::permission_denied("for subscribers only")),
    };
    let cluster = Cluster::start(0);
    let router = cluster.router(1).intercept(AdmitClient(check));
    let configure = move |_, builder: SystemBuilder| builder.tls(credentials.clone());
    let systems = testing::systems_with(1, configure, move |_| router.clone());
    let systems = systems.await.unwrap();

    for (name, expected) in [("stranger", 0), ("subscriber", 1)] {
        let builder = systems.client(NodeId::new(100)).serve(cluster.router(2));
        let builder = builder.tls(authority.credentials(&[name]));
        let _manager = builder.connect_lazy().await.unwrap();
        sleep(SECOND).await;

        let clients = systems.system(SERVER).clients().configuration();
        assert_eq!(clients.size(), expected, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn members_token_reaches_members_but_not_clients() {
    let (report, mut tokens) = Events::channel();
    let report_token = move |context: &Context| {
        report.send(token(context).map(str::to_owned)).unwrap();
        Ok(())
    };
    let router: Router = Cluster::start(0).router(1).intercept(Admit(report_token));

    let ways_to_send: [fn(ManagerBuilder) -> ManagerBuilder; 2] = [
        |builder| builder.intercept(SendToken(|| SECRET.to_owned())),
        |builder| builder.metadata(with_token(SECRET)),
    ];
    for send_token in ways_to_send {
        let served = router.clone();
        let configure = move |_, builder: SystemBuilder| builder.manager(send_token);
        let systems = testing::systems_with(1, configure, move |_| served.clone());
        let systems = systems.await.unwrap();
        let builder = systems.client(NodeId::new(100)).serve(router.clone());
        let _client = builder.connect().await.unwrap();
        sleep(SECOND).await;

        let system = systems.system(SERVER);
        for (nodes, expected) in [
            (system.configuration(), Some(SECRET)),
            (system.clients().configuration(), None),
        ] {
            let nodes = NumberedConfiguration::new(nodes);
            let node = nodes.nodes().next().unwrap();
            nodes.aggregate(request(1)).all().await.unwrap();
            nodes.multicast(request(2)).await.unwrap();
            node.call(request(3)).await.unwrap();
            node.unicast(request(4)).await.unwrap();

            for _ in 1..=4 {
                assert_eq!(tokens.next().await.as_deref(), expected);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn union_of_members_and_clients_sends_the_clients_nothing() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let cluster = Cluster::start(0);
        let router = cluster.router(1);
        let configure = move |_, builder: SystemBuilder| {
            let token = SendToken(|| SECRET.to_owned());
            builder.manager(|manager| manager.transport(transport).intercept(token))
        };
        let systems = testing::systems_with(1, configure, move |_| router.clone());
        let systems = systems.await.unwrap();
        let builder = systems.client(NodeId::new(100)).serve(cluster.router(2));
        let _client = builder.connect().await.unwrap();
        sleep(SECOND).await;

        let system = systems.system(SERVER);
        let clients = system.clients().configuration();
        let nodes = NumberedConfiguration::new(system.configuration().union(&clients));
        let one_way = nodes.multicast(request(1)).await.unwrap_err();
        let two_way = nodes.aggregate(request(2)).all().await.unwrap_err();

        for errors in [one_way.errors(), two_way.errors()] {
            assert_eq!(errors.len(), 1);
            assert!(clients.contains(errors[0].node_id()));
            assert_eq!(errors[0].code(), Code::FailedPrecondition);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn calls_to_clients_have_their_own_interceptors() {
    let (report, mut tokens) = Events::channel();
    let report_token = move |context: &Context| {
        report.send(token(context).map(str::to_owned)).unwrap();
        Ok(())
    };
    let cluster = Cluster::start(0);
    let router = cluster.router(1);

    let configure = |_, builder: SystemBuilder| {
        let builder = builder.manager(|manager| manager.intercept(SendToken(|| SECRET.to_owned())));
        builder.intercept_calls_to_clients(SendToken(|| "public".to_owned()))
    };
    let systems = testing::systems_with(1, configure, move |_| router.clone());
    let systems = systems.await.unwrap();
    let served = cluster.router(2).intercept(Admit(report_token));
    let _client = systems
        .client(NodeId::new(100))
        .serve(served)
        .connect()
        .await
        .unwrap();
    sleep(SECOND).await;

    let clients = systems.system(SERVER).clients().configuration();
    let clients = NumberedConfiguration::new(clients);
    clients.aggregate(request(1)).all().await.unwrap();
    assert_eq!(tokens.next().await.as_deref(), Some("public"));
}

#[tokio::test(start_paused = true)]
async fn allowed_peers_admit_clients_only_if_they_restrict_some_methods() {
    for (guard, expected) in [
        (AllowedPeers::members(), 0),
        (AllowedPeers::members().of("numbered.Numbered/Call"), 1),
    ] {
        let host = Host::start(|_: &Context| Ok(()), |server| server.intercept(guard));
        let _manager = host.connect(2, |builder| builder).await;
        assert_eq!(host.answering().await, expected);
    }
}
