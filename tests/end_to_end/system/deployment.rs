//! Members behind DNS names, whose hosts change or fill up with clients.

use futures::future::join_all;
use gorums_runtime::errors::NodeError;
use gorums_runtime::server::{Health, Router, StreamLimits};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{
    CallOptions, Manager, ManagerBuilder, NodeId, RunningSystem, Server, System, SystemBuilder,
    Transport,
};
use tests::courier::{Courier, parcel};
use tests::faulty::{Fault, FaultyNetwork, list, names};
use tests::generated::courier::Task;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::{MS, SECOND, on_both, sample, soon};
use tokio::io::AsyncReadExt;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

/// Runs `test` on both transports, with and without TLS.
async fn in_each_setup(test: impl AsyncFn(FaultyNetwork, Transport)) {
    for uses_tls in [false, true] {
        println!("TLS: {uses_tls}");
        on_both(async |transport| test(FaultyNetwork::new(uses_tls), transport).await).await;
    }
}

fn server(system: &System, router: Router) -> Server {
    Server::new(router.add_replica(system.status_service())).health(&Health::new())
}

/// Starts member `id` on `host`, as one of two that know each other by name.
async fn start_named(
    network: &FaultyNetwork,
    transport: Transport,
    id: u32,
    host: u32,
) -> (System, RunningSystem) {
    let member = network.member(id, names(2));
    let member = member.manager(|manager| manager.transport(transport));
    network.start_at(host, member, server).await
}

fn courier(manager: &Manager, id: u32) -> CourierNode {
    CourierNode::new(manager.node(NodeId::new(id)).expect("a node"))
}

async fn call(node: &CourierNode) -> Result<(), NodeError> {
    let call = node.call(parcel(Task::default(), 10));
    call.with_timeout(100 * MS).await.map(drop)
}

/// Calls a tonic service of `node`.
async fn check_health(node: &CourierNode) -> Result<(), tonic::Status> {
    let mut client = HealthClient::new(node.as_node().channel());
    let reply = timeout(100 * MS, client.check(HealthCheckRequest::default())).await;
    reply.expect("a response").map(drop)
}

/// Checks the default lane, a named lane and the channel of member `id`.
async fn assert_reaches(system: &System, id: u32) {
    let node = courier(system.manager(), id);
    call(&node).await.expect("the default lane works");
    check_health(&node).await.expect("the channel works");
    let lane = node.with_options(CallOptions::replace().with_lane("bulk"));
    call(&lane).await.expect("the named lane works");
}

#[tokio::test(start_paused = true)]
async fn member_with_a_new_ip_address_is_reached_within_three_seconds() {
    for seed in sample(0..12, 11) {
        let mut rng = fastrand::Rng::with_seed(seed);
        let absence = rng.u32(..40_000) * MS;
        let dns_delay = rng.u32(..2) * rng.u32(..20_000) * MS;
        let is_refused = rng.u8(..4) == 0;
        println!("away for {absence:?}, DNS {dns_delay:?} later, refused: {is_refused}");
        in_each_setup(async |network, transport| {
            let start = |id, host| start_named(&network, transport, id, host);
            (1..=2).for_each(|id| network.publish(id, id));
            let ((peer, _running), _vanished) = (start(1, 1).await, start(2, 2).await);
            sleep(60 * SECOND).await;
            assert_reaches(&peer, 2).await;
            network.unplug(2);
            if is_refused {
                network.set(2, Some(Fault::Refused));
            }
            sleep(absence).await;
            let (returned, _running) = start(2, 12).await;
            sleep(dns_delay).await;
            network.publish(2, 12);
            sleep(3 * SECOND).await;
            assert_reaches(&peer, 2).await;
            sleep(SECOND).await;
            assert_reaches(&returned, 1).await;
            // Another DNS cache still has the old record.
            network.publish(2, 2);
            sleep(3 * SECOND).await;
            assert_reaches(&peer, 2).await;
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn member_that_moves_during_the_first_dial_is_reached_within_three_seconds() {
    in_each_setup(async |network, transport| {
        let start = |id, host| start_named(&network, transport, id, host);
        (1..=2).for_each(|id| network.publish(id, id));
        network.unplug(2);
        let _vanished = start(2, 2).await;
        let (peer, _running) = start(1, 1).await;

        let _returned = start(2, 12).await;
        sleep(500 * MS).await;
        network.publish(2, 12);

        sleep(3 * SECOND).await;
        assert_reaches(&peer, 2).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn process_that_moves_during_a_long_outage_is_reached_within_three_seconds() {
    in_each_setup(async |network, transport| {
        (1..=2).for_each(|id| network.publish(id, id));
        let (peer, _running) = start_named(&network, transport, 1, 1).await;
        let _moving = start_named(&network, transport, 2, 2).await;
        sleep(60 * SECOND).await;
        assert_reaches(&peer, 2).await;

        network.unplug(2);
        sleep(20 * SECOND).await;
        network.set_between(2, 1, None);
        network.set(12, Some(Fault::Swapped(2)));
        network.publish(2, 12);

        sleep(3 * SECOND).await;
        assert_reaches(&peer, 2).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn names_that_resolve_to_valid_addresses_in_turn_break_no_connection() {
    in_each_setup(async |network, transport| {
        for id in [1, 2] {
            network.publish_in_turn(id, [id, id + 10, id + 20]);
            network.set(id + 10, Some(Fault::Swapped(id)));
            network.set(id + 20, Some(Fault::Swapped(id)));
        }
        let start = async |id, replica: &Courier| {
            let member = network.member(id, names(2));
            let member = member.manager(|manager| manager.transport(transport));
            network
                .start_at(id, member, |_, _| Server::new(replica.router()))
                .await
        };
        let (first, _running) = start(1, &Courier::default()).await;

        // With a delay, the first member reaches the new process before it hears from that.
        for delay in [MS, MS, 800 * MS] {
            for host in [1, 11, 21] {
                network.delay(2, host, delay);
            }
            let replica = Courier::default();
            let (_second, running) = start(2, &replica).await;
            sleep(500 * MS).await;

            let node = courier(first.manager(), 2);
            let lane = node.with_options(CallOptions::replace().with_lane("bulk"));
            let polls = [node, lane].map(|node| {
                let poll = node.call(parcel(Task::Release, 10));
                poll.with_timeout(60 * SECOND).into_future()
            });
            for result in join_all(polls).await {
                let error = result.expect_err("it is never answered");
                assert_eq!(error.code(), Code::DeadlineExceeded, "{delay:?}: {error}");
            }

            replica.gate.open();
            running.stop().await.expect("it stops");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn members_get_past_the_connection_limit_and_clients_do_not() {
    in_each_setup(async |network, transport| {
        let limited = |system: &_, router| server(system, router).max_connections(4);
        let (full, _running) = network.start(1, list(2), limited).await;
        let builder = Manager::builder().nodes(list(1)).transport(transport);
        let mut clients = join_all((0..40).map(|_| network.client_with(builder.clone()))).await;
        let mut served = 0;
        for client in &clients {
            served += usize::from(call(&courier(client, 1)).await.is_ok());
        }
        assert_eq!(served, 4);

        sleep(SECOND).await;
        let connect = |_| network.connect(0, ([10, 0, 0, 1], 4000).into());
        let silent = Vec::from_iter((0..100).map(connect).map(Result::unwrap));
        full.set_members(list(3)).expect("a valid list");
        for id in [2, 2, 3] {
            let member = network.member(id, list(3));
            let member = member.manager(|it| it.transport(transport));
            let (member, running) = network.start_at(id, member, server).await;
            // The silent connections keep their places for a second, and the member backs off.
            sleep(3 * SECOND).await;
            assert_reaches(&member, 1).await;
            running.stop().await.expect("it stops");
        }
        let closed = silent.into_iter().map(async |mut socket| {
            timeout(MS, socket.read_to_end(&mut Vec::new()))
                .await
                .is_ok()
        });
        let open = join_all(closed).await.into_iter().filter(|it| !it).count();
        assert!(open <= 16, "{open} silent connections");

        let late = courier(&network.client_with(builder).await, 1);
        let error = call(&late).await.expect_err("the server is full");
        assert_eq!(error.code(), Code::Unavailable);
        assert!(error.to_string().contains("max_connections"), "{error}");
        clients.remove(0).close();
        sleep(SECOND).await;
        call(&late).await.expect("a client has left");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn busy_crowd_beyond_the_limit_backs_off_and_lets_a_distant_member_in() {
    on_both(async |transport| {
        fastrand::seed(1);
        let (network, mut crowd) = (FaultyNetwork::default(), JoinSet::new());
        network.delay(0, 1, 10 * MS);
        network.delay(2, 1, 200 * MS);
        let limited = |system: &_, router| server(system, router).max_connections(1);
        let _full = network.start(1, list(2), limited).await;
        for _ in 0..60 {
            let builder = Manager::builder().nodes(list(1)).transport(transport);
            let node = courier(&network.client_with(builder).await, 1);
            crowd.spawn(async move {
                loop {
                    let _ = tokio::join!(call(&node), sleep(40 * MS));
                }
            });
            sleep(MS).await;
        }
        sleep(2 * SECOND).await;
        assert!(network.dials() < 1000, "{} dials", network.dials());
        let (member, _running) = network.start(2, list(2), server).await;
        let node = courier(member.manager(), 1);
        let entry = async {
            while node.call(parcel(Task::default(), 10)).await.is_err() {
                sleep(100 * MS).await;
            }
        };
        timeout(10 * SECOND, entry).await.expect("it gets in");
    })
    .await;
}

#[tokio::test]
async fn clients_at_a_members_address_do_not_lock_it_out() {
    let bind = async |id, first: &str| {
        let builder = System::builder(id, [(1, first), (2, "127.0.0.1:2")]);
        builder.listen("127.0.0.1:0").bind().await.expect("a port")
    };
    let full = bind(1, "127.0.0.1:1").await;
    let limits = StreamLimits::new().streams_per_address(1);
    let _running = full.serve(Courier::default().router().stream_limits(limits));
    let address = full.address().expect("it listens").to_string();
    let is_served = async |manager: &Manager| {
        let node = courier(manager, 1);
        soon("a reply", async {
            node.call(parcel(Task::default(), 10)).await
        })
        .await
        .is_ok()
    };
    let mut clients = Vec::new();
    for expected in [true, false] {
        let client = Manager::builder().nodes([(1, &address)]).connect().await;
        assert_eq!(
            is_served(client.as_ref().expect("it is up")).await,
            expected
        );
        clients.push(client);
    }
    assert!(is_served(bind(2, &address).await.manager()).await);
}

#[tokio::test(start_paused = true)]
async fn paused_member_is_not_blamed_on_tls() {
    let network = FaultyNetwork::new(true);
    let _members = join_all([1, 2, 3].map(|id| network.start(id, list(3), server))).await;
    network.unplug(3);
    sleep(60 * SECOND).await;
    let members = network.client(3).await.configuration();
    let report = ClusterStatus::query(&members, SECOND).await.to_string();
    assert!(report.contains("did not respond"), "{report}");
    assert!(!report.contains("TLS"), "{report}");
}

#[tokio::test(start_paused = true)]
async fn client_avoids_another_cluster_and_recovers_with_dns() {
    in_each_setup(async |network, transport| {
        let start =
            |host, name| network.start_at(host, network.member(1, names(1)).cluster(name), server);
        let _members = [start(1, "prod").await, start(2, "test").await];
        let _unnamed = network
            .start_at(3, network.member(1, names(1)), server)
            .await;

        for (own, right_host, wrong_host, names_in_error) in [
            (Some("prod"), 1, 2, [r#""prod""#, r#""test""#]),
            (Some("prod"), 1, 3, [r#""prod""#, "without a name"]),
            (None, 3, 1, [r#""prod""#, "without a name"]),
        ] {
            network.publish(1, wrong_host);
            let builder = Manager::builder().nodes(names(1)).transport(transport);
            let builder = own.into_iter().fold(builder, ManagerBuilder::cluster);
            let node = courier(&network.client_with(builder).await, 1);

            // Only a health check without a name is open to all.
            let checked = check_health(&node).await;
            assert_eq!(checked.is_ok(), own.is_none(), "{checked:?}");
            sleep(SECOND).await;

            let error = call(&node).await.expect_err("another cluster");
            for status in checked.err().iter().chain([error.status()]) {
                assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
                for part in names_in_error.into_iter().chain(["gorums-cluster"]) {
                    assert!(status.message().contains(part), "{status}");
                }
            }

            network.publish(1, right_host);
            sleep(SECOND).await;
            call(&node).await.expect("DNS is correct");
            check_health(&node).await.expect("DNS is correct");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn member_runs_no_handler_for_a_caller_without_its_name() {
    on_both(async |transport| {
        for (members, clients) in [(Some("prod"), None), (None, Some("prod"))] {
            let network = FaultyNetwork::default();
            let replica = Courier::default();
            let member = members
                .into_iter()
                .fold(network.member(1, list(1)), SystemBuilder::cluster);
            let _running = network
                .start_at(1, member, |_, _| replica.router().into())
                .await;

            let builder = Manager::builder().nodes(list(1)).transport(transport);
            let builder = clients.into_iter().fold(builder, ManagerBuilder::cluster);
            let node = courier(&network.client_with(builder).await, 1);
            call(&node).await.expect_err("another cluster");
            let _ = node.post(parcel(Task::default(), 10)).await;

            sleep(SECOND).await;
            assert_eq!(replica.started(), 0, "{members:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn named_client_calls_a_server_that_is_no_member() {
    on_both(async |transport| {
        let servers = Servers::start([(Courier::default().router(), Link::new())]);
        let builder = servers.client().transport(transport).cluster("prod");
        let client = builder.connect().await.expect("it is up");
        call(&courier(&client, 1))
            .await
            .expect("it has no name to compare");
    })
    .await;
}

#[tokio::test]
async fn invalid_cluster_name_of_a_client_is_an_error() {
    let connected = Manager::builder().cluster("two words").connect_lazy().await;
    let error = connected.expect_err("it has a space").to_string();
    assert!(error.contains("\"two words\" is not valid"), "{error}");
}
