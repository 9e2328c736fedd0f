//! `queue_limit` bounds the bytes of the requests that a client holds for a frozen node.

use futures::future::{join_all, try_join_all};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Transport};
use tests::golden::one_way::Entry;
use tests::golden::one_way::one_way_gorums::{OneWayConfiguration, OneWayReplicaServer};
use tests::register::State;
use tests::register::register_gorums::RegisterConfiguration;
use tests::replica::{Behaviour, Cluster, Event, Gate};
use tests::spec::Count;
use tests::{MS, SECOND, on_both, reported, transfer};
use tokio::time::{sleep, timeout};
use tonic::Code;

const MESSAGE_BYTES: usize = 100_000;

/// The messages that fill the queue.
const CAPACITY: usize = 10;

const THREE: NodeId = NodeId::new(3);

/// Pings make unary calls use tonic's channel instead of h2.
const CLIENTS: [fn(ManagerBuilder) -> ManagerBuilder; 2] = [
    |builder| builder,
    |builder| builder.keep_alive(600 * SECOND, SECOND),
];

fn state(bytes: usize) -> State {
    State {
        value: "x".repeat(bytes),
        timestamp: 1,
    }
}

async fn connect(builder: ManagerBuilder, transport: Transport) -> Manager {
    let builder = builder.queue_limit(usize::MAX, CAPACITY * MESSAGE_BYTES);
    builder.transport(transport).connect().await.unwrap()
}

fn register(manager: &Manager, quorum: usize) -> RegisterConfiguration<Count> {
    RegisterConfiguration::new(manager.configuration()).with_spec(Count(quorum))
}

/// Starts three replicas, and returns the link of the third, which has this `behaviour`.
fn start(behaviour: Behaviour) -> (Cluster, Servers, Link) {
    let cluster = Cluster::start(Transport::Grpc, []);
    let links = [(); 3].map(|()| Link::new().with_delay(5 * MS));
    let third = links[2].clone();

    let behaviours = [Behaviour::Answer, Behaviour::Answer, behaviour];
    let routers = (1..).zip(behaviours);
    let routers = routers.map(|(number, behaviour)| cluster.services(number, behaviour));
    let servers = Servers::start(routers.zip(links));
    (cluster, servers, third)
}

fn handled_by_third(cluster: &mut Cluster) -> usize {
    let events = cluster.past_events().into_iter();
    events
        .filter(|event| *event == Event::Handled { replica: 3 })
        .count()
}

#[tokio::test(start_paused = true)]
async fn quorum_calls_fail_at_a_frozen_node_which_later_gets_the_held_requests() {
    on_both(async |transport| {
        for configure in CLIENTS {
            let (mut cluster, servers, link) = start(Behaviour::Answer);
            let manager = connect(configure(servers.client()), transport).await;
            register(&manager, 3).write(state(1)).await.unwrap();
            cluster.past_events();
            let mut errors = manager.node_errors();

            link.set_paused(true);
            for _ in 0..60 {
                let write = register(&manager, 2).write(state(MESSAGE_BYTES));
                write.await.unwrap();
            }
            let errors = reported(&mut errors);
            let held = 60 - errors.len();
            // A node stream's connection and socket take a few more.
            assert!((CAPACITY - 1..=CAPACITY + 4).contains(&held), "{held}");
            for error in errors {
                assert_eq!(error.node_id(), THREE);
                assert_eq!(error.code(), Code::ResourceExhausted, "{error}");
                assert!(error.to_string().contains("queue_limit"), "{error}");
                assert!(!error.may_be_handled(), "{error}");
            }

            link.set_paused(false);
            sleep(SECOND).await;
            assert_eq!(handled_by_third(&mut cluster), held);
            let write = register(&manager, 3).write(state(MESSAGE_BYTES));
            write.await.unwrap();
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn copies_of_sent_requests_count_until_the_node_responds() {
    for configure in CLIENTS {
        let gate = Gate::closed();
        let (mut cluster, servers, _) = start(Behaviour::AnswerAfter(gate.clone()));
        let manager = connect(configure(servers.client()), Transport::Grpc).await;

        for _ in 0..3 * CAPACITY {
            let write = register(&manager, 2).write(state(MESSAGE_BYTES));
            write.await.unwrap();
        }
        gate.open();
        sleep(SECOND).await;
        assert_eq!(handled_by_third(&mut cluster), CAPACITY);
    }
}

#[tokio::test(start_paused = true)]
async fn cancelled_and_failed_requests_free_their_bytes() {
    for configure in CLIENTS {
        let (_cluster, servers, link) = start(Behaviour::AnswerAfter(Gate::closed()));
        let manager = connect(configure(servers.client()), Transport::Grpc).await;
        let write = || register(&manager, 3).write(state(MESSAGE_BYTES));

        for is_reset in [false, true, false] {
            let writes = (0..CAPACITY).map(async |_| write().with_timeout(SECOND).await);
            let fault = async {
                sleep(500 * MS).await;
                if is_reset {
                    link.reset();
                }
            };
            let (outcomes, ()) = tokio::join!(join_all(writes), fault);

            for outcome in outcomes {
                let error = outcome.unwrap_err();
                assert_ne!(error.errors()[0].code(), Code::ResourceExhausted, "{error}");
            }
            sleep(SECOND).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn healthy_nodes_take_bursts_up_to_the_limit_and_any_single_message() {
    on_both(async |transport| {
        for configure in CLIENTS {
            let (_cluster, servers, _) = start(Behaviour::Answer);
            let manager = connect(configure(servers.client()), transport).await;
            let write = async |bytes| register(&manager, 3).write(state(bytes)).await;

            for _ in 0..5 {
                let burst = (1..CAPACITY).map(|_| write(MESSAGE_BYTES));
                try_join_all(burst).await.unwrap();
                write(2 * CAPACITY * MESSAGE_BYTES).await.unwrap();
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn single_node_calls_beyond_the_limit_succeed() {
    on_both(async |transport| {
        let (_cluster, servers, _) = start(Behaviour::Answer);
        let manager = connect(servers.client(), transport).await;
        let node = register(&manager, 1).node(THREE).unwrap();

        let burst = (0..5 * CAPACITY).map(async |_| node.write_no_qc(state(MESSAGE_BYTES)).await);
        try_join_all(burst).await.unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn callers_on_several_threads_stay_within_the_limit() {
    let cluster = Cluster::answering(Transport::Grpc, 3);
    let manager = connect(cluster.network.manager(3), Transport::Grpc).await;

    let callers = (0..CAPACITY / 2).map(|_| {
        let register = register(&manager, 3);
        tokio::spawn(async move {
            for _ in 0..20 {
                register.write(state(MESSAGE_BYTES)).await.unwrap();
            }
        })
    });
    try_join_all(callers).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn steps_of_each_fail_at_a_frozen_node() {
    on_both(async |transport| {
        let (mut cluster, servers, link) = start(Behaviour::Answer);
        let manager = connect(servers.client(), transport).await;
        let nodes = register(&manager, 2);

        link.set_paused(true);
        for _ in 0..60 {
            let writes = nodes.each(async |node| node.write_no_qc(state(MESSAGE_BYTES)).await);
            writes.majority().await.unwrap();
        }
        link.set_paused(false);
        sleep(SECOND).await;

        let held = handled_by_third(&mut cluster);
        assert!((CAPACITY - 1..=CAPACITY + 4).contains(&held), "{held}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn one_way_calls_wait_for_a_frozen_node_or_are_dropped_if_detached() {
    on_both(async |transport| {
        for is_streamed in [false, true] {
            let (replica, mut events) = transfer::Replica::new();
            let link = Link::new().with_delay(MS);
            let servers = Servers::start([(OneWayReplicaServer::new(replica), link.clone())]);
            let manager = connect(servers.client(), transport).await;
            let nodes = OneWayConfiguration::new(manager.configuration());
            let send = async |is_detached| {
                let entry = Entry {
                    text: "x".repeat(MESSAGE_BYTES),
                };
                match (is_streamed, is_detached) {
                    (false, false) => nodes.append(entry).await.unwrap(),
                    (false, true) => nodes.append(entry).detach(),
                    (true, false) => nodes.append_in_order(entry).await.unwrap(),
                    (true, true) => nodes.append_in_order(entry).detach(),
                }
            };
            send(false).await;
            sleep(SECOND).await;

            link.set_paused(true);
            for _ in 0..60 {
                send(true).await;
            }
            let lost = manager.nodes().next().unwrap().lost_messages() as usize;
            assert!((CAPACITY - 1..=CAPACITY).contains(&(60 - lost)), "{lost}");

            let mut waiting = Box::pin(join_all((0..30).map(|_| send(false))));
            assert!(timeout(2 * SECOND, &mut waiting).await.is_err());
            link.set_paused(false);
            waiting.await;

            let error = manager.shutdown(10 * SECOND).await.unwrap_err();
            assert_eq!(error.one_way(), lost);
            sleep(SECOND).await;
            assert_eq!(events.past().len(), 1 + 60 - lost + 30);
        }
    })
    .await;
}
