//! `use_stale_addresses`, while DNS fails, is silent or is slow.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::{Cluster, request};
use tests::{MS, SECOND, on_both, sample, settle};
use tokio::time::{Instant, sleep};

const NAME: &str = "replica:4000";

const ONE: NodeId = NodeId::new(1);

const AGE: Duration = Duration::from_secs(10);

/// Longer than any back-off.
const PAUSE: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug)]
enum Answer {
    /// The address of this host, after a delay.
    Host(u8, Duration),
    Empty,
    Failure,
    Panic,
    Silence,
}

const OUTAGES: [Answer; 3] = [Answer::Failure, Answer::Panic, Answer::Silence];

const FIRST_HOST: Answer = Answer::Host(1, Duration::ZERO);

/// Two servers whose connections age, and a resolver that gives all names the same answer.
struct Site {
    servers: Servers,
    link: Link,
    answer: Arc<Mutex<Answer>>,
    /// Each running lookup holds a clone.
    lookups: Arc<()>,
    transport: Transport,
}

impl Site {
    fn new(transport: Transport) -> Self {
        let cluster = Cluster::start(0);
        let link = Link::new().with_delay(5 * MS);
        let server = |number| Server::new(cluster.router(number)).max_connection_age(AGE);
        Self {
            servers: Servers::start([(server(1), link.clone()), (server(2), Link::new())]),
            link,
            answer: Arc::new(Mutex::new(FIRST_HOST)),
            lookups: Arc::default(),
            transport,
        }
    }

    fn answer(&self) -> MutexGuard<'_, Answer> {
        self.answer.lock().expect("not poisoned")
    }

    fn running_lookups(&self) -> usize {
        Arc::strong_count(&self.lookups) - 1
    }

    /// Connects `builder` to the servers and the resolver.
    fn attach(&self, builder: ManagerBuilder) -> ManagerBuilder {
        let answer = Arc::clone(&self.answer);
        let lookups = Arc::downgrade(&self.lookups);
        let resolve = move |_| {
            let answer = *answer.lock().expect("not poisoned");
            let running = lookups.upgrade();
            async move {
                let _running = running;
                look_up(answer).await
            }
        };

        let servers = self.servers.clone();
        let link = self.link.clone();
        let connect = move |address: SocketAddr| {
            let id = if address == host(1) { 1 } else { 2 };
            std::future::ready(servers.connect(NodeId::new(id), &link))
        };

        let builder = builder.transport(self.transport);
        builder.resolver(resolve).connector(connect)
    }

    /// Returns a manager with the option, whose node has answered a call.
    async fn manager(&self) -> Manager {
        let builder = self.attach(Manager::builder()).use_stale_addresses();
        called(builder).await
    }

    /// Breaks the connections, and calls the node once it may reconnect.
    async fn call_after_reset(&self, manager: &Manager) -> Result<(), String> {
        self.link.reset();
        sleep(PAUSE).await;
        call(manager).await
    }
}

fn host(number: u8) -> SocketAddr {
    ([10, 0, 0, number], 4000).into()
}

async fn look_up(answer: Answer) -> io::Result<Vec<SocketAddr>> {
    match answer {
        Answer::Host(number, delay) => {
            sleep(delay).await;
            Ok(vec![host(number)])
        }
        Answer::Empty => Ok(Vec::new()),
        Answer::Failure => Err(io::Error::other("DNS is down")),
        Answer::Panic => panic!("as wished"),
        Answer::Silence => pending().await,
    }
}

async fn called(builder: ManagerBuilder) -> Manager {
    let manager = builder.node(ONE, NAME).connect_lazy().await;
    let manager = manager.expect("a manager");
    call(&manager).await.expect("DNS is up");
    manager
}

fn node(manager: &Manager) -> NumberedNode {
    NumberedNode::new(manager.nodes().next().expect("a node"))
}

async fn call(manager: &Manager) -> Result<(), String> {
    let reply = node(manager).call(request(1)).await;
    reply.map(drop).map_err(|error| error.to_string())
}

#[tokio::test(start_paused = true)]
async fn calls_survive_ageing_and_resets_during_an_outage() {
    on_both(async |transport| {
        for outage in sample(OUTAGES, 2) {
            let site = Site::new(transport);
            let option_first = site.attach(Manager::builder().use_stale_addresses());
            let managers = [called(option_first).await, site.manager().await];

            *site.answer() = outage;
            for manager in &managers {
                let end = Instant::now() + 4 * AGE;
                while Instant::now() < end {
                    let start = Instant::now();
                    assert_eq!(call(manager).await, Ok(()), "{outage:?}");
                    assert!(start.elapsed() < 350 * MS, "{outage:?}");
                    sleep(200 * MS).await;
                }
                assert_eq!(site.call_after_reset(manager).await, Ok(()), "{outage:?}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn outage_fails_calls_without_the_option_or_an_earlier_answer() {
    let texts = [
        "cannot resolve replica:4000: DNS is down",
        "the resolver panicked",
        "not connected within 5s: no answer from DNS",
    ];
    on_both(async |transport| {
        for (outage, text) in OUTAGES.into_iter().zip(texts) {
            let site = Site::new(transport);
            let without_option = called(site.attach(Manager::builder())).await;

            // The managers of one builder share no answers.
            let builder = site.attach(Manager::builder()).use_stale_addresses();
            let _sibling = called(builder.clone()).await;
            let without_answer = builder.node(ONE, NAME).connect_lazy().await;

            *site.answer() = outage;
            for manager in [without_option, without_answer.expect("a manager")] {
                let error = site.call_after_reset(&manager).await.expect_err("no DNS");
                assert!(error.contains(text), "{error}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn silent_lookup_for_an_id_is_named_in_the_error() {
    let site = Site::new(Transport::NodeStream);
    *site.answer() = Answer::Silence;

    let builder = site.attach(Manager::builder()).address(NAME);
    let error = builder.connect().await.expect_err("no DNS").to_string();
    assert!(error.contains("no answer from DNS within 5s"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn lookup_for_an_id_counts_as_an_answer() {
    let site = Site::new(Transport::NodeStream);
    let builder = site.attach(Manager::builder()).use_stale_addresses();
    let manager = builder.address(NAME).connect_lazy().await;

    *site.answer() = Answer::Failure;
    assert_eq!(call(&manager.expect("a manager")).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn short_connect_timeout_leaves_time_for_the_last_answer() {
    let site = Site::new(Transport::NodeStream);
    let builder = site.attach(Manager::builder()).use_stale_addresses();
    let manager = called(builder.connect_timeout(200 * MS)).await;

    *site.answer() = Answer::Silence;
    assert_eq!(site.call_after_reset(&manager).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn move_is_followed_within_two_ageings() {
    on_both(async |transport| {
        for (delay, ageings) in [(200 * MS, 1), (2 * SECOND, 2)] {
            let site = Site::new(transport);
            let manager = site.manager().await;

            *site.answer() = Answer::Host(2, delay);
            let end = Instant::now() + ageings * AGE + SECOND;
            while Instant::now() < end {
                call(&manager).await.expect("both hosts serve");
                sleep(100 * MS).await;
            }

            let address = node(&manager).as_node().socket_address();
            assert_eq!(address, Some(host(2)), "{delay:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn move_is_followed_after_a_lookup_that_never_ends() {
    let site = Site::new(Transport::NodeStream);
    let manager = site.manager().await;
    *site.answer() = Answer::Silence;
    assert_eq!(site.call_after_reset(&manager).await, Ok(()));

    *site.answer() = Answer::Host(2, Duration::ZERO);
    sleep(ManagerBuilder::DEFAULT_CONNECT_TIMEOUT).await;
    assert_eq!(site.call_after_reset(&manager).await, Ok(()));
    assert_eq!(node(&manager).as_node().socket_address(), Some(host(2)));
}

#[tokio::test(start_paused = true)]
async fn empty_answer_replaces_the_last_one() {
    let site = Site::new(Transport::NodeStream);
    let manager = site.manager().await;

    for (answer, text) in [
        (Answer::Empty, "has no IP address"),
        (Answer::Failure, "DNS is down"),
    ] {
        *site.answer() = answer;
        let error = site.call_after_reset(&manager).await;
        let error = error.expect_err("no address");
        assert!(error.contains(text), "{error}");
    }

    *site.answer() = Answer::Host(2, 2 * SECOND);
    assert_eq!(site.call_after_reset(&manager).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn lanes_share_one_lookup_that_ends_with_its_manager_or_node() {
    for end in ["close", "remove", "drop"] {
        let site = Site::new(Transport::NodeStream);
        let builder = site.attach(Manager::builder()).use_stale_addresses();
        let manager = called(builder.connect_timeout(100 * SECOND)).await;

        *site.answer() = Answer::Silence;
        let calls = ["a", "b", "c"].map(|lane| {
            let node = node(&manager).with_options(CallOptions::replace().with_lane(lane));
            node.call(request(1)).into_future()
        });
        for reply in join_all(calls).await {
            reply.expect("the last answer is right");
        }
        assert_eq!(site.running_lookups(), 1, "{end}");

        match end {
            "close" => manager.close(),
            "remove" => manager.remove_node(ONE).expect("a node"),
            _ => {
                drop(manager);
                sleep(PAUSE).await;
            }
        }
        settle().await;
        assert_eq!(site.running_lookups(), 0, "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn name_is_forgotten_exactly_if_no_node_has_it() {
    const OTHER: &str = "other:4000";
    const TWO: NodeId = NodeId::new(2);
    type Change = fn(&Manager) -> Result<(), gorums_runtime::errors::ManagerError>;

    let changes: [(Change, bool); 7] = [
        (|manager| manager.remove_node(ONE), false),
        (|manager| manager.set_address(ONE, OTHER), false),
        (|manager| manager.ensure_node(ONE, OTHER).map(drop), false),
        (|manager| manager.set_nodes([(TWO, OTHER)]), false),
        (|manager| manager.set_address(ONE, NAME), true),
        (|manager| manager.add_node(TWO, OTHER).map(drop), true),
        (|manager| manager.set_nodes([(TWO, NAME)]), true),
    ];
    for (index, (change, is_kept)) in changes.into_iter().enumerate() {
        let site = Site::new(Transport::NodeStream);
        let manager = site.manager().await;
        // A handle of a removed node must not keep the name.
        let _handle = node(&manager);

        *site.answer() = Answer::Failure;
        change(&manager).expect("a valid change");
        manager.set_nodes([(ONE, NAME)]).expect("a valid list");

        let reply = site.call_after_reset(&manager).await;
        assert_eq!(reply.is_ok(), is_kept, "change {index}: {reply:?}");
    }
}
