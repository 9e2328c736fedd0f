//! The series of nodes, managers and clients that come and go.

use std::collections::BTreeMap;
use std::time::Duration;

use gorums_runtime::metrics::{Labels, Metrics, Value};
use gorums_runtime::server::Clients;
use gorums_runtime::{Manager, Transport};
use tests::closure_replica::first_node;
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, on_both, settle};
use tokio::time::sleep;

use super::metrics::{CONNECTED, CONNECTIONS, ERRORS, FAILURES, REPLIES, total};

const LOST: &str = "gorums.client.node.lost_messages";

/// A registry, and the counters and histograms of its previous snapshot.
#[derive(Default)]
struct Scraper {
    metrics: Metrics,
    previous: BTreeMap<(&'static str, Labels), Vec<f64>>,
}

impl Scraper {
    /// Takes a snapshot, and checks that no listed counter, bucket or sum has fallen.
    #[track_caller]
    fn scrape(&mut self) {
        let mut current = BTreeMap::new();
        for family in self.metrics.snapshot() {
            for sample in family.samples {
                let values = match sample.value {
                    Value::Counter(count) => vec![count as f64],
                    Value::Histogram(buckets) => {
                        let counts = buckets.counts.iter().map(|(_, count)| *count as f64);
                        counts.chain([buckets.sum]).collect()
                    }
                    _ => continue,
                };
                current.insert((family.description.name, sample.labels), values);
            }
        }

        for (series, values) in &current {
            let earlier = self.previous.get(series).into_iter().flatten();
            for (before, now) in earlier.zip(values) {
                assert!(now >= before, "{series:?} fell from {before} to {now}");
            }
        }
        self.previous = current;
    }

    /// Returns a manager of replica 1 that reports to the registry.
    async fn manager(&self, cluster: &Cluster) -> Manager {
        let builder = cluster.network.manager(1).metrics(&self.metrics);
        builder.connect_lazy().await.expect("a manager")
    }

    fn total(&self, name: &str) -> u64 {
        total(&self.metrics, name, &[])
    }

    fn lists_a_node(&self) -> bool {
        let families = self.metrics.snapshot();
        let mut names = families.iter().map(|family| family.description.name);
        names.any(|name| name.starts_with("gorums.client.node."))
    }
}

/// Causes one reply, one lost message and two errors at `node`.
async fn exercise(node: NumberedNode) {
    node.call(request(1)).await.expect("a reply");
    let failed = node.call(wish(2, Wish::Panic)).await;
    failed.expect_err("the handler panics");
    node.unicast(wish(3, Wish::Panic)).detach();
    sleep(SECOND).await;
}

fn node_of(manager: &Manager) -> NumberedNode {
    first_node(&manager.configuration())
}

#[tokio::test(start_paused = true)]
async fn node_removed_with_messages_in_flight_leaves_the_metrics_and_its_losses_count() {
    on_both(async |transport| {
        for (is_streamed, waits) in [(false, false), (false, true), (true, false), (true, true)] {
            let cluster = Cluster::start_on(transport, 1);
            let scraper = Scraper::default();
            let manager = scraper.manager(&cluster).await;
            node_of(&manager).call(request(1)).await.expect("a reply");

            cluster.network.hang(1);
            let all = NumberedConfiguration::new(manager.configuration());
            if is_streamed {
                all.multicast_stream(request(2)).detach();
            } else {
                all.multicast(request(2)).detach();
            }
            drop(all);
            settle().await;

            manager.remove_node(Network::id(1)).expect("it is there");
            if waits {
                settle().await;
                assert!(!scraper.lists_a_node(), "{transport:?}");
            }

            let error = manager.shutdown(SECOND).await.expect_err("a loss");
            // The count is an upper bound while the node is still closing.
            let max_count = if waits { 1 } else { 2 };
            assert!((1..=max_count).contains(&error.one_way()), "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn counts_of_clients_outlast_the_clients() {
    let cluster = Cluster::start(0);
    let mut scraper = Scraper::default();
    let clients = Clients::with_options(|options| options.metrics(&scraper.metrics));
    let router = cluster.router(1).clients(clients.clone());
    cluster.network.serve(1, router);

    let mut managers = Vec::new();
    for _ in 0..3 {
        let builder = cluster.network.manager(1).serve(cluster.router(2));
        managers.push(builder.connect().await.expect("a manager"));
    }
    settle().await;
    for client in clients.configuration().nodes() {
        exercise(NumberedNode::new(client.clone())).await;
    }

    for manager in managers {
        scraper.scrape();
        manager.close();
        settle().await;
    }
    scraper.scrape();

    let totals = [CONNECTIONS, FAILURES, LOST, REPLIES].map(|name| scraper.total(name));
    assert_eq!(totals, [3; 4]);
    assert_eq!(scraper.total(CONNECTED), 0);
}

#[tokio::test(start_paused = true)]
async fn counts_of_a_manager_stay_while_another_has_the_same_node() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let mut scraper = Scraper::default();
        let lasting = scraper.manager(&cluster).await;

        // No snapshot sees the second manager.
        for is_scraped in [true, false] {
            let brief = scraper.manager(&cluster).await;
            exercise(node_of(&brief)).await;
            if is_scraped {
                scraper.scrape();
            }
            drop(brief);
            sleep(5 * SECOND).await;
            scraper.scrape();
        }

        let totals = [REPLIES, LOST, ERRORS, FAILURES].map(|name| scraper.total(name));
        assert_eq!(totals, [2, 2, 4, 0], "{transport:?}");

        drop(lasting);
        assert!(!scraper.lists_a_node());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn node_that_is_added_again_continues_its_counts() {
    for keeps_handle in [true, false] {
        let cluster = Cluster::start(1);
        let mut scraper = Scraper::default();
        let manager = scraper.manager(&cluster).await;
        exercise(node_of(&manager)).await;
        scraper.scrape();

        let handle = keeps_handle.then(|| node_of(&manager));
        manager.remove_node(Network::id(1)).expect("it is there");
        settle().await;
        let added = manager.add_node(Network::id(1), &Network::address(1));
        added.expect("the id is free");
        scraper.scrape();

        drop(handle);
        exercise(node_of(&manager)).await;
        scraper.scrape();
        let totals = [CONNECTIONS, LOST, REPLIES].map(|name| scraper.total(name));
        assert_eq!(totals, [2; 3]);
    }
}

#[tokio::test(start_paused = true)]
async fn moved_node_takes_its_counts_along_and_lowers_no_series() {
    let cluster = Cluster::start(2);
    let mut scraper = Scraper::default();
    let _staying = scraper.manager(&cluster).await;
    let moving = scraper.manager(&cluster).await;

    // A node that returns to an address must not count there twice.
    for (replica, expected) in [(2, [1, 1]), (1, [2, 0]), (1, [3, 0]), (2, [4, 4])] {
        exercise(node_of(&moving)).await;
        scraper.scrape();

        let moved = moving.set_address(Network::id(1), &Network::address(replica));
        moved.expect("a valid address");
        settle().await;
        scraper.scrape();

        let replies_at = |host| total(&scraper.metrics, REPLIES, &[("server.address", host)]);
        assert_eq!(["10.0.0.1", "10.0.0.2"].map(replies_at), expected);
    }
}

/// The sum passes 2⁶⁴ ns, as it does after three weeks of 10,000 concurrent watches.
#[tokio::test(start_paused = true)]
async fn sum_of_durations_grows_beyond_584_years() {
    const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

    let cluster = Cluster::start_on(Transport::Grpc, 1);
    let mut scraper = Scraper::default();
    let node = node_of(&scraper.manager(&cluster).await);

    for _ in 0..3 {
        let calls = [(); 250].map(|()| node.call(wish(1, Wish::Cancelled)).start());
        settle().await;
        tokio::time::advance(YEAR).await;
        drop(calls);
        settle().await;
        scraper.scrape();
    }
}
