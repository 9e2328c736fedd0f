//! Name resolution and Unix socket addresses.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_runtime::errors::ManagerError;
use gorums_runtime::server::Router;
use gorums_runtime::{Backoff, Manager, ManagerBuilder, NodeId, Server, System, Transport};
use tests::network::Network;
use tests::register::ReadRequest;
use tests::register::register_gorums::{
    RegisterConfiguration, RegisterNode, RegisterReplicaServer,
};
use tests::replica::Cluster;
use tests::spec::Count;
use tests::{on_both, settle, soon};
use tokio::time::Instant;
use tonic::Code;

use crate::warnings::Warnings;

/// A fake resolver that counts lookups.
#[derive(Clone, Default)]
struct Names(Arc<Mutex<HashMap<String, Name>>>);

#[derive(Default)]
struct Name {
    addresses: Vec<SocketAddr>,
    resolved: usize,
}

impl Names {
    /// Makes `name` resolve to the addresses of these replicas.
    fn set(&self, name: &str, replicas: &[u8]) {
        let address = |number: &u8| Network::address(*number).parse().expect("an address");
        let addresses = replicas.iter().map(address).collect();
        let mut names = self.0.lock().expect("not poisoned");
        names.entry(name.to_owned()).or_default().addresses = addresses;
    }

    fn resolved(&self, name: &str) -> usize {
        let names = self.0.lock().expect("not poisoned");
        names.get(name).map_or(0, |name| name.resolved)
    }

    fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        let mut names = self.0.lock().expect("not poisoned");
        let known = names.get_mut(name);
        let unknown = || io::Error::new(io::ErrorKind::NotFound, "there is no such name");
        let name = known.ok_or_else(unknown)?;
        name.resolved += 1;
        Ok(name.addresses.clone())
    }
}

/// Creates a manager for nodes with these ids and names.
async fn manager(
    cluster: &Cluster,
    names: &Names,
    nodes: &[(u32, &str)],
) -> Result<Manager, ManagerError> {
    builder(cluster, names, nodes).connect_lazy().await
}

fn builder(cluster: &Cluster, names: &Names, nodes: &[(u32, &str)]) -> ManagerBuilder {
    let names = names.clone();
    let builder = cluster
        .network
        .manager(0)
        .backoff(Backoff::new(
            Duration::from_millis(1),
            Duration::from_millis(1),
        ))
        .resolver(move |name| std::future::ready(names.resolve(&name)));
    nodes.iter().fold(builder, |builder, (id, address)| {
        builder.node(NodeId::new(*id), *address)
    })
}

fn node(manager: &Manager, id: u32) -> RegisterNode {
    RegisterNode::new(manager.node(NodeId::new(id)).expect("a node"))
}

#[tokio::test(start_paused = true)]
async fn unresolved_name_fails_only_its_node() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 3);
        let names = Names::default();
        for number in [1, 2] {
            names.set(&format!("replica-{number}:4000"), &[number]);
        }
        let nodes = [
            (1, "replica-1:4000"),
            (2, "REPLICA-2:4000"),
            (3, "replica-3:4000"),
        ];
        let manager = manager(&cluster, &names, &nodes).await.expect("a manager");
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(2));
        register.read(ReadRequest {}).await.expect("two are enough");

        let error = node(&manager, 3).read_no_qc(ReadRequest {}).await;
        let error = error.expect_err("its name is not known");
        assert_eq!(error.code(), Code::Unavailable);
        let text = error.to_string();
        assert!(
            text.contains("cannot resolve replica-3:4000: there is no such name"),
            "{text}"
        );

        names.set("replica-3:4000", &[3]);
        tokio::time::sleep(Duration::from_millis(10)).await;
        let read = node(&manager, 3).read_no_qc(ReadRequest {}).await;
        read.expect("its name is known by now");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn resolved_addresses_are_tried_in_order() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 2);
        let names = Names::default();
        names.set("replica:4000", &[9, 2, 1]);
        names.set("nobody:4000", &[8, 9]);
        let nodes = [(1, "replica:4000"), (2, "nobody:4000")];
        let manager = manager(&cluster, &names, &nodes).await.expect("a manager");
        let replica = node(&manager, 1);
        assert_eq!(replica.as_node().socket_address(), None);
        replica
            .read_no_qc(ReadRequest {})
            .await
            .expect("one of them is up");
        let reached = replica.as_node().socket_address().expect("it is connected");
        assert_eq!(reached.to_string(), Network::address(2));

        let error = node(&manager, 2).read_no_qc(ReadRequest {}).await;
        let text = error.expect_err("none is up").to_string();
        assert!(text.contains(&Network::address(9)), "{text}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unresponsive_address_only_briefly_delays_the_first_connection() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        // One drops all packets; the other accepts connections but never responds.
        cluster.network.silence(8);
        cluster.network.stick(9);
        let names = Names::default();
        names.set("replica:4000", &[8, 9, 1]);
        let manager = manager(&cluster, &names, &[(1, "replica:4000")]).await;
        let manager = manager.expect("a manager");
        let replica = node(&manager, 1);
        let start = Instant::now();
        let read = replica.read_no_qc(ReadRequest {}).await;
        read.expect("the third address answers");
        assert!(start.elapsed() < Duration::from_secs(1));

        cluster.network.cut(1);
        settle().await;
        let start = Instant::now();
        let read = replica.read_no_qc(ReadRequest {}).await;
        read.expect("the third address answers");
        assert!(start.elapsed() < Duration::from_millis(100));
        assert_eq!(cluster.network.connections(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_name_is_resolved_again_when_its_node_has_moved() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 2);
        let names = Names::default();
        names.set("replica:4000", &[1]);
        let manager = manager(&cluster, &names, &[(7, "replica:4000")]).await;
        let manager = manager.expect("a manager");
        let replica = node(&manager, 7);
        replica.read_no_qc(ReadRequest {}).await.expect("it is up");
        names.set("replica:4000", &[2]);
        cluster.network.kill(1);
        let moved = async {
            while replica.read_no_qc(ReadRequest {}).await.is_err() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        soon("the node at its new address", moved).await;
        let reached = replica.as_node().socket_address().expect("it is connected");
        assert_eq!(reached.to_string(), Network::address(2));
        assert!(names.resolved("replica:4000") >= 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn resolver_timeout_or_panic_fails_the_attempt() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        let with = async |id: u32, builder: ManagerBuilder| {
            let manager = builder.node(NodeId::new(id), "replica:4000").connect_lazy();
            let manager = manager.await.expect("a manager");
            let error = node(&manager, id).read_no_qc(ReadRequest {}).await;
            error.expect_err("it is not resolved").to_string()
        };
        let options = || {
            cluster
                .network
                .manager(0)
                .connect_timeout(Duration::from_secs(1))
        };
        let text = with(1, options().resolver(|_| std::future::pending())).await;
        assert!(text.contains("not connected within 1s"), "{text}");
        let text = with(2, options().resolver(|_| async { panic!("as wished") })).await;
        assert!(
            text.contains("the resolver panicked for replica:4000") && !text.contains("as wished"),
            "{text}"
        );
        let text = with(3, options().resolver(|_| async { Ok(Vec::new()) })).await;
        assert!(text.contains("replica:4000 has no IP address"), "{text}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn deriving_an_id_requires_a_resolvable_name() {
    let cluster = Cluster::answering(Transport::NodeStream, 1);
    let names = Names::default();
    let connect = async || {
        let builder = builder(&cluster, &names, &[]);
        builder.address("replica:4000").connect().await
    };
    let error = connect().await.expect_err("it is not known");
    assert!(
        matches!(error, ManagerError::InvalidAddress { .. }),
        "{error}"
    );
    names.set("replica:4000", &[1]);
    let manager = connect().await.expect("it is known");
    let node = manager.nodes().next().expect("a node");
    let address = Network::address(1).parse().expect("an address");
    assert_eq!(node.id(), NodeId::from_address(address));
    assert_eq!(node.address(), "replica:4000");
}

#[tokio::test]
async fn system_starts_before_member_names_resolve() {
    let names = Names::default();
    let members = [(1, "member-1:4000"), (2, "member-2:4000")];
    let known = names.clone();
    let system = System::builder(1, members)
        .listen("127.0.0.1:0")
        .manager(|manager| manager.resolver(move |name| std::future::ready(known.resolve(&name))))
        .bind()
        .await;
    let system = system.expect("a free port");
    let server = tests::member::Member::server(&system);
    let server: RegisterReplicaServer = server;
    let _running = system.serve(server).expect("it serves");
    let connectivity = system.connectivity();
    let itself = soon("itself", connectivity.wait_for(1)).await;
    itself.expect("it serves");
    assert_eq!(names.resolved("member-1:4000"), 0);
}

#[cfg(unix)]
#[tokio::test]
async fn nodes_are_reachable_over_unix_sockets() {
    use tests::replica::{Behaviour, Cluster};
    on_both(async |transport| {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("replica.sock");
        let cluster = Cluster::start(transport, []);
        let address = format!("unix:{}", path.display());
        let server = Server::new(cluster.services(1, Behaviour::Answer));
        let server = server.bind(&address).await.expect("a free path").start();
        assert_eq!(server.listen_address(), address);
        let builder = Manager::builder().transport(transport).address(&address);
        let manager = builder.connect().await.expect("it listens");
        let node = manager.nodes().next().expect("a node");
        assert_eq!(node.address(), address);
        assert_eq!(node.socket_address(), None);
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(1));
        register.read(ReadRequest {}).await.expect("a reply");
        let absent = format!("{address}.absent");
        let manager = Manager::builder().transport(transport).address(&absent);
        let error = manager
            .connect()
            .await
            .expect_err("nobody listens")
            .to_string();
        assert!(error.contains(&absent), "{error}");
    })
    .await;
}

#[cfg(unix)]
#[tokio::test]
async fn members_replace_stale_unix_sockets() {
    use tests::member::{Member, register};
    on_both(async |transport| {
        let directory = tempfile::tempdir().expect("a directory");
        let address = |id| {
            format!(
                "unix:{}",
                directory.path().join(format!("{id}.sock")).display()
            )
        };
        let members = [1, 2].map(|id| (id, address(id)));
        let start = async |id: u32| {
            let builder = System::builder(id, members.clone());
            let builder = builder.manager(|manager| manager.transport(transport));
            let system = builder.bind().await.expect("a free path");
            let running = system.serve(Member::server(&system)).expect("it serves");
            (system, running)
        };
        let (one, _first) = start(1).await;
        let (two, second) = start(2).await;
        soon("the connection", one.connectivity().wait_for(2))
            .await
            .expect("open");
        let taken = System::builder(2, members.clone()).bind().await;
        let error = taken.expect_err("member 2 listens there").to_string();
        assert!(error.contains("Address already in use"), "{error}");
        second.stop().await.expect("it stops");
        drop(two);
        // The stale socket file still exists.
        let (_two, _second) = start(2).await;
        let back = one.connectivity();
        soon("the connection", back.wait_for(2))
            .await
            .expect("open");
        for node in register(&one).nodes() {
            node.read_no_qc(ReadRequest {}).await.expect("a reply");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn connect_lazy_tolerates_an_unresolved_name() {
    on_both(async |transport| {
        let warnings = Warnings::record();
        let cluster = Cluster::answering(transport, 2);
        let names = Names::default();
        names.set("replica-1:4000", &[1]);
        let builder = || {
            let names = names.clone();
            let resolve = move |name: String| std::future::ready(names.resolve(&name));
            let manager = cluster.network.manager(0).resolver(resolve);
            manager.address("replica-1:4000").address("replica-2:4000")
        };
        let manager = builder().connect_lazy().await.expect("one is known");
        assert_eq!(warnings.count("node_name_unresolved"), 1);
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(1));
        register.read(ReadRequest {}).await.expect("one is enough");
        names.set("replica-2:4000", &[2]);
        tokio::time::sleep(Duration::from_secs(60)).await;
        let both = register.with_spec(Count(2));
        both.read(ReadRequest {}).await.expect("both are known");

        names.set("replica-2:4000", &[]);
        let error = builder().connect().await.expect_err("one is unknown");
        let text = error.to_string();
        assert!(text.contains("give the node an id"), "{text}");
    })
    .await;
}

#[cfg(unix)]
#[tokio::test]
async fn listening_replaces_only_stale_sockets() -> io::Result<()> {
    use std::os::unix::{fs::symlink, net::UnixListener};

    let directory = tempfile::tempdir()?;
    let path = |name| directory.path().join(name);
    let address = |name| format!("unix:{}", path(name).display());
    std::fs::write(path("file"), "data")?;
    drop(UnixListener::bind(path("stale"))?);
    symlink(path("stale"), path("link"))?;
    let _live = UnixListener::bind(path("live"))?;
    for (name, why) in [
        ("file", "not a socket"),
        ("link", "not a socket"),
        ("live", "already in use"),
    ] {
        let server = Server::new(Router::new()).bind(address(name)).await;
        let system = System::builder(1, [(1, address(name))]).bind().await;
        assert!(server.expect_err(name).to_string().contains(why), "{name}");
        assert!(system.expect_err(name).to_string().contains(why), "{name}");
    }
    assert_eq!(std::fs::read_to_string(path("file"))?, "data");
    Ok(())
}

#[tokio::test]
async fn spaces_and_byte_order_marks_around_addresses_are_ignored() {
    for (before, after) in [(" ", " "), ("\u{feff}", "\r\n"), ("\t", "\u{a0}")] {
        let server = Server::new(Router::new()).bind(format!("{before}127.0.0.1:0{after}"));
        let server = server.await.expect("a free port").start();
        let manager = Manager::connect([format!("{before}{}{after}", server.address())]).await;
        let node = manager.expect("it listens").nodes().next().expect("a node");
        assert_eq!(node.address(), server.listen_address());
        assert_eq!(node.id(), NodeId::from_address(server.address()));
    }
}

#[tokio::test]
async fn mistyped_addresses_are_refused_with_the_mistake() {
    for (address, why) in [
        ("localhost:1,localhost:2", "a list"),
        ("localhost:1 localhost:2", "a list"),
        ("[::1]:1;[::1]:2", "a list"),
        ("1=localhost:1\n2=localhost:2", "a list"),
        ("1=localhost:1", "a node id"),
        ("1 = [::1]:1", "a node id"),
        ("localhost:1,", "separator"),
        ("localhost :1", "space"),
        ("[::1]", "no port"),
    ] {
        let manager = Manager::builder()
            .nodes([(1, address)])
            .connect_lazy()
            .await;
        let server = Server::new(Router::new()).bind(address).await;
        assert!(
            manager.expect_err(why).to_string().contains(why),
            "{address}"
        );
        assert!(
            server.expect_err(why).to_string().contains(why),
            "{address}"
        );
    }
}
