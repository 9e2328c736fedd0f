//! A name that vanishes and returns with a new address, mostly with `use_stale_addresses`.

use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::testing::{Link, Servers, Socket};
use gorums_runtime::{Backoff, CallOptions, Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, request};
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep};

const SERVERS: u8 = 3;

/// The last byte of an IP address at which no server ever listens.
const UNUSED: u8 = 200;

/// The records of DNS, and the hosts. An address is given by its last byte.
#[derive(Debug, Default)]
struct State {
    /// The addresses of each server's name. The lookup of a missing name fails.
    records: BTreeMap<u8, Vec<u8>>,
    /// The server at each address. All other addresses are silent, or refuse connections.
    hosts: BTreeMap<u8, u8>,
    refuses: bool,
    lookup_time: Duration,
    /// The start of each lookup.
    lookups: Vec<Instant>,
    dialled: Vec<u8>,
}

#[derive(Clone)]
struct Site {
    state: Arc<Mutex<State>>,
    servers: Servers,
    links: Vec<Link>,
}

impl Site {
    /// Starts each server at the address of its number. Returns a manager that has called them all.
    async fn start(transport: Transport) -> (Self, Manager) {
        Self::start_with(
            Manager::builder()
                .transport(transport)
                .use_stale_addresses(),
        )
        .await
    }

    async fn start_with(mut builder: ManagerBuilder) -> (Self, Manager) {
        let cluster = Cluster::start(0);
        let server = |number| (Server::new(cluster.router(number)), Link::new());
        let link = |_| Link::new().with_delay(5 * MS);
        let site = Self {
            state: Arc::default(),
            servers: Servers::start((1..=SERVERS).map(server)),
            links: (1..=SERVERS).map(link).collect(),
        };

        for server in 1..=SERVERS {
            site.start_at(server, server);
            builder = builder.node(NodeId::new(server.into()), format!("replica:{server}"));
        }

        let dns = site.clone();
        let network = site.clone();
        let builder = builder
            .resolver(move |name| dns.clone().look_up(name))
            .connector(move |address| network.clone().connect(address));
        let manager = builder.connect_lazy().await.expect("a manager");

        let replicas = NumberedConfiguration::new(manager.configuration());
        let replies = replicas.aggregate(request(1)).all().await;
        replies.expect("all are up");
        (site, manager)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("not poisoned")
    }

    async fn look_up(self, name: String) -> io::Result<Vec<SocketAddr>> {
        let server = name.trim_start_matches("replica:").parse();
        let server: u8 = server.expect("a port");

        self.state().lookups.push(Instant::now());
        let lookup_time = self.state().lookup_time;
        sleep(lookup_time).await;

        let record = self.state().records.get(&server).cloned();
        let record = record.ok_or(io::ErrorKind::NotFound)?;
        let address = |last| SocketAddr::from(([10, 0, 0, last], 4000));
        Ok(record.into_iter().map(address).collect())
    }

    async fn connect(self, address: SocketAddr) -> io::Result<Socket> {
        let SocketAddr::V4(address) = address else {
            unreachable!("DNS has only IPv4 addresses");
        };
        let [.., last] = address.ip().octets();
        self.state().dialled.push(last);

        let Some(server) = self.state().hosts.get(&last).copied() else {
            if self.state().refuses {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            return pending().await;
        };
        let id = NodeId::new(server.into());
        self.servers.connect(id, self.link(server))
    }

    fn link(&self, server: u8) -> &Link {
        &self.links[usize::from(server) - 1]
    }

    /// Removes a server's name and host, and breaks its connections.
    fn stop(&self, server: u8) {
        let mut state = self.state();
        state.records.remove(&server);
        state.hosts.retain(|_, host| *host != server);
        self.link(server).reset();
    }

    fn start_at(&self, server: u8, address: u8) {
        let mut state = self.state();
        state.records.insert(server, vec![address]);
        state.hosts.insert(address, server);
    }

    /// Stops server 1, waits until its node may reconnect, and forgets the lookups and dials.
    async fn stop_first(&self) {
        self.stop(1);
        sleep(3 * SECOND).await;

        let mut state = self.state();
        state.lookups.clear();
        state.dialled.clear();
    }
}

fn first_node(manager: &Manager) -> NumberedNode {
    NumberedNode::new(manager.node(NodeId::new(1)).expect("a node"))
}

/// Calls server 1, and applies `change` after `delay`. Returns whether the call succeeded.
async fn call_across(manager: &Manager, delay: Duration, change: impl FnOnce()) -> bool {
    let call = first_node(manager).call(request(1)).into_future();
    let change = async {
        sleep(delay).await;
        change();
    };
    let (reply, ()) = tokio::join!(call, change);
    reply.is_ok()
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_fails_no_majority_call() {
    on_both(async |transport| {
        for seed in 0..4 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let (site, manager) = Site::start(transport).await;
            site.state().lookup_time = rng.u32(..100) * MS;

            let restart_all = async {
                for server in 1..=SERVERS {
                    site.stop(server);
                    sleep(rng.u32(500..7000) * MS).await;
                    site.start_at(server, 10 + server);
                    sleep(SECOND).await;
                }
            };

            let options = CallOptions::replace().with_timeout(SECOND);
            let replicas = NumberedConfiguration::new(manager.configuration());
            let replicas = replicas.with_options(options);
            let call = async {
                loop {
                    if let Err(error) = replicas.aggregate(request(1)).majority().await {
                        return error;
                    }
                    sleep(200 * MS).await;
                }
            };

            tokio::select! {
                () = restart_all => {}
                error = call => panic!("seed {seed}: {error}"),
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn attempt_switches_to_the_answer_of_a_fast_or_slow_lookup() {
    on_both(async |transport| {
        for lookup_time in [Duration::ZERO, 400 * MS, 3 * SECOND] {
            let (site, manager) = Site::start(transport).await;
            site.stop_first().await;
            site.state().lookup_time = lookup_time;

            let start = Instant::now();
            let is_answered = call_across(&manager, SECOND, || site.start_at(1, 11)).await;
            assert!(is_answered, "{lookup_time:?}");
            assert!(start.elapsed() < SECOND + lookup_time + 300 * MS);
            assert_eq!(site.state().dialled, [1, 11], "{lookup_time:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn attempt_switches_if_only_one_of_its_addresses_has_changed() {
    let (site, manager) = Site::start(Transport::NodeStream).await;
    site.stop_first().await;

    let add_address = || {
        site.start_at(1, 11);
        site.state().records.insert(1, vec![1, 11]);
    };
    assert!(call_across(&manager, SECOND, add_address).await);
}

#[tokio::test(start_paused = true)]
async fn attempt_goes_on_looking_after_an_empty_answer() {
    let (site, manager) = Site::start(Transport::NodeStream).await;
    site.stop_first().await;

    let empty_record = async {
        sleep(SECOND).await;
        site.state().records.insert(1, Vec::new());
    };
    let call = call_across(&manager, 2 * SECOND, || site.start_at(1, 11));
    let (is_answered, ()) = tokio::join!(call, empty_record);
    assert!(is_answered);
}

#[tokio::test(start_paused = true)]
async fn attempt_makes_no_lookup_after_a_fresh_answer() {
    // The answer's delay, its address, and the attempt's lookups and dials.
    let cases: [(Duration, u8, usize, &[u8]); 3] = [
        (Duration::ZERO, UNUSED, 1, &[UNUSED]),
        (900 * MS, UNUSED, 5, &[1, UNUSED]),
        (900 * MS, 1, 5, &[1]),
    ];
    for (delay, address, lookups, dialled) in cases {
        let (site, manager) = Site::start(Transport::Grpc).await;
        site.stop_first().await;

        let publish = async {
            sleep(delay).await;
            site.state().records.insert(1, vec![address]);
        };
        let call = async {
            sleep(MS).await;
            call_across(&manager, 2 * SECOND, || site.start_at(1, 11)).await
        };
        let (is_answered, ()) = tokio::join!(call, publish);

        assert!(!is_answered, "{delay:?}");
        assert_eq!(site.state().lookups.len(), lookups, "{delay:?}");
        assert_eq!(site.state().dialled, dialled, "{delay:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn attempts_of_several_lanes_make_one_lookup_at_a_time_and_all_switch() {
    const LOOKUP_TIME: Duration = Duration::from_millis(600);

    let (site, manager) = Site::start(Transport::NodeStream).await;
    site.stop_first().await;
    site.state().lookup_time = LOOKUP_TIME;

    let calls = [(0, "a"), (70, "b"), (140, "c")].map(async |(millis, lane)| {
        sleep(millis * MS).await;
        let node = first_node(&manager).with_options(CallOptions::replace().with_lane(lane));
        node.call(request(1)).await.expect("the new address");
    });
    let restart = async {
        sleep(3 * SECOND).await;
        site.start_at(1, 11);
    };
    tokio::join!(join_all(calls), restart);

    let lookups = site.state().lookups.clone();
    assert!(lookups.len() > 3, "{lookups:?}");
    for pair in lookups.windows(2) {
        assert!(pair[1] - pair[0] >= LOOKUP_TIME, "{lookups:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn lookups_end_with_their_attempt() {
    let (site, manager) = Site::start(Transport::Grpc).await;
    site.stop_first().await;

    let reply = first_node(&manager).call(request(1)).await;
    let error = reply.expect_err("a silent address").to_string();
    assert!(error.contains("not connected within 5s"), "{error}");

    let lookups = site.state().lookups.len();
    sleep(60 * SECOND).await;
    assert_eq!(site.state().lookups.len(), lookups);
}

/// Makes majority calls in two lanes for `time`, as a member does.
async fn call_for(manager: &Manager, time: Duration) {
    let replicas = NumberedConfiguration::new(manager.configuration());
    let end = Instant::now() + time;
    while Instant::now() < end {
        for lane in ["a", "b"] {
            let replicas = replicas.with_options(CallOptions::replace().with_lane(lane));
            let replies = replicas.aggregate(request(1)).majority().await;
            replies.expect("two servers are up");
            sleep(40 * MS).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn lookups_of_a_name_that_stays_missing_back_off() {
    const WINDOW: Duration = Duration::from_secs(20);

    let max_delay = Backoff::default().max();
    let stale = Manager::builder().use_stale_addresses();
    let cases = [
        ("silent stale address", stale.clone(), false),
        ("refusing stale address", stale, true),
        ("no stale address", Manager::builder(), false),
    ];

    let mut rates = Vec::new();
    for (case, builder, refuses) in cases {
        let (site, manager) = Site::start_with(builder).await;
        site.state().refuses = refuses;
        site.stop(1);
        call_for(&manager, WINDOW).await;

        site.state().lookups.clear();
        call_for(&manager, WINDOW).await;
        let lookups = site.state().lookups.len();
        rates.push((case, lookups as f64 / WINDOW.as_secs_f64()));

        site.start_at(1, 11);
        call_for(&manager, max_delay + 500 * MS).await;
        assert!(site.state().dialled.contains(&11), "{case}");
    }

    // The jitter shortens a delay by up to half.
    let max_rate = 2.0 / max_delay.as_secs_f64();
    assert!(rates.iter().all(|(_, rate)| *rate <= max_rate), "{rates:?}");
}

#[tokio::test(start_paused = true)]
async fn name_that_returns_soon_is_found_at_once() {
    let stale = Manager::builder().use_stale_addresses();
    for builder in [stale, Manager::builder()] {
        let (site, manager) = Site::start_with(builder).await;
        site.state().refuses = true;

        // An earlier outage must not count.
        for (outage, address, lag) in [(30 * SECOND, 11, 3 * SECOND), (2 * SECOND, 12, 400 * MS)] {
            site.stop(1);
            call_for(&manager, outage).await;
            site.start_at(1, address);
            call_for(&manager, lag).await;
            assert!(site.state().dialled.contains(&address), "{outage:?}");
        }
    }
}
