//! Processes that run for weeks, with servers that age their connections.

use std::collections::BTreeMap;
use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::calls::Responses;
use gorums_runtime::metrics::{Labels, Metrics, Value};
use gorums_runtime::server::{Clients, StreamLimits};
use gorums_runtime::{Context, Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::closure_replica::service;
use tests::courier::Host;
use tests::network::Network;
use tests::numbered::numbered_gorums::methods::Watch;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{request, wish};
use tests::{SECOND, on_both};
use tokio::runtime::Handle;
use tokio::time::sleep;
use tonic::Status;

const HOUR: Duration = Duration::from_secs(3600);
const AGE_HOURS: u32 = 6;

/// The name and labels of a series.
type Series = (&'static str, Labels);

/// Three servers, and the metrics of all processes.
struct Deployment {
    transport: Transport,
    hosts: Vec<Host>,
    /// The serving clients of the first server.
    clients: Clients,
    metrics: Metrics,
}

impl Deployment {
    fn start(transport: Transport, limits: StreamLimits) -> Self {
        let metrics = Metrics::new();
        let clients = Clients::with_options(|builder| builder.metrics(&metrics));

        // The timers for keepalives and stalls would fire millions of times.
        let limits = limits.stall_timeout(Duration::MAX);
        let host = |number| {
            let server = Server::new(service(handle))
                .max_connection_age(AGE_HOURS * HOUR)
                .without_keep_alive()
                .stream_limits(limits)
                .metrics(&metrics);
            match number {
                1 => Host::start(server.clients(clients.clone())),
                _ => Host::start(server),
            }
        };

        Self {
            transport,
            hosts: (1..=3).map(host).collect(),
            clients,
            metrics,
        }
    }

    /// Returns a builder for a client of the servers `1..=servers`.
    fn client(&self, servers: u8) -> ManagerBuilder {
        let hosts = self.hosts.clone();
        let connect = move |address: SocketAddr| {
            let is_at = |number: &u8| Network::address(*number) == address.to_string();
            let number = (1..=3).find(is_at).expect("a server's address");
            ready(io::Result::Ok(hosts[usize::from(number) - 1].connect()))
        };

        let nodes = (1..=servers).map(|number| (Network::id(number), Network::address(number)));
        Manager::builder()
            .nodes(nodes)
            .connector(connect)
            .transport(self.transport)
            .stream_keep_alive(None)
            .metrics(&self.metrics)
    }

    /// Returns each series, with its count unless it is a gauge.
    fn series(&self) -> BTreeMap<Series, Option<u64>> {
        let mut series = BTreeMap::new();
        for family in self.metrics.snapshot() {
            for sample in family.samples {
                let count = match sample.value {
                    Value::Counter(count) => Some(count),
                    Value::Histogram(buckets) => Some(buckets.count()),
                    _ => None,
                };
                series.insert((family.description.name, sample.labels), count);
            }
        }
        series
    }
}

async fn handle(ctx: Context, request: Request) -> Result<(), Status> {
    if request.try_wish() == Ok(Wish::Cancelled) {
        ctx.release();
        ctx.cancelled().await;
    }
    Ok(())
}

/// Opens a watch that lasts until it is dropped, and reads its first reply from each node.
async fn watch(numbered: &NumberedConfiguration) -> Result<Responses<Watch>, String> {
    let mut watch = numbered.watch(wish(0, Wish::Cancelled)).responses();
    for _ in numbered.nodes() {
        let (_, reply) = watch.next().await.expect("an answer");
        reply.map_err(|error| error.to_string())?;
    }
    Ok(watch)
}

/// A client that stays, and the counts that it saw last.
struct Resident<'a> {
    deployment: &'a Deployment,
    manager: Manager,
    numbered: NumberedConfiguration,
    counts: BTreeMap<Series, Option<u64>>,
    last_id: u32,
}

impl Resident<'_> {
    /// Works for `days`. Then ends its watches, and returns the tasks and series that remain.
    async fn work(&mut self, days: u32) -> (usize, Vec<Series>) {
        let mut watches = Vec::new();
        for hour in 0..days * 24 {
            self.call().await;
            if hour % AGE_HOURS == 0 {
                watches.push(watch(&self.numbered).await.expect("a watch"));
            }
            if hour % 12 == 0 {
                self.borrow_node().await;
                self.receive_visitor().await;
            }

            self.check_counters();
            sleep(HOUR).await;
        }

        for watch in &mut watches {
            assert!(futures::poll!(watch.next()).is_pending(), "a watch ended");
        }
        drop(watches);

        // After a whole age, each connection is in the same state as last time.
        sleep(AGE_HOURS * HOUR).await;
        self.call().await;
        sleep(HOUR).await;

        let tasks = Handle::current().metrics().num_alive_tasks();
        (tasks, self.deployment.series().into_keys().collect())
    }

    async fn call(&self) {
        let numbered = &self.numbered;
        numbered.aggregate(request(1)).all().await.expect("replies");
        numbered.multicast(request(2)).await.expect("it is sent");
        let streamed = numbered.multicast_stream(request(3));
        streamed.await.expect("it is sent");

        for node in numbered.nodes() {
            assert_eq!(node.as_node().lost_messages(), 0);
        }
    }

    /// Adds the third server under a new id, and removes it with a message in flight.
    async fn borrow_node(&mut self) {
        self.last_id += 1;
        let id = NodeId::new(self.last_id);
        let node = self.manager.add_node(id, &Network::address(3));
        let node = NumberedNode::new(node.expect("a new node"));

        node.call(request(4)).await.expect("a reply");
        node.unicast(request(5)).await.expect("it is sent");
        self.manager.remove_node(id).expect("a current node");
    }

    /// Lets a serving client connect to the first server, answer its call, and leave.
    async fn receive_visitor(&mut self) {
        let clients = &self.deployment.clients;
        let builder = self.deployment.client(1).transport(Transport::NodeStream);
        let builder = builder.metrics(&Metrics::new()).keep_connected();
        let visitor = builder.serve(service(handle)).connect().await;
        let visitor = visitor.expect("the server is up");

        clients.connectivity().wait_for(1).await.expect("a client");
        let numbered = NumberedConfiguration::new(clients.configuration());
        numbered.aggregate(request(6)).all().await.expect("a reply");
        self.check_counters();

        visitor.shutdown(SECOND).await.expect("nothing is left");
        sleep(SECOND).await;
    }

    fn check_counters(&mut self) {
        let counts = self.deployment.series();
        for (series, count) in &counts {
            let before = self.counts.get(series).copied().flatten();
            assert!(before <= *count, "{series:?} fell from {before:?}");
        }
        self.counts = counts;
    }
}

#[tokio::test(start_paused = true)]
async fn weeks_of_work_fail_no_call_and_leave_nothing_behind() {
    on_both(async |transport| {
        let deployment = Deployment::start(transport, StreamLimits::new());
        let manager = deployment.client(2).connect().await;
        let manager = manager.expect("the servers are up");
        let mut resident = Resident {
            deployment: &deployment,
            numbered: NumberedConfiguration::new(manager.configuration()),
            manager,
            counts: BTreeMap::new(),
            last_id: 2,
        };

        let after_a_day = resident.work(1).await;
        let after_weeks = resident.work(21).await;
        assert_eq!(after_weeks, after_a_day);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn aged_streams_have_a_limit_of_their_own() {
    for limits in [
        StreamLimits::new().streams_per_peer(1),
        StreamLimits::new().streams_per_address(1),
    ] {
        let deployment = Deployment::start(Transport::NodeStream, limits);
        let manager = deployment.client(1).connect().await;
        let manager = manager.expect("the server is up");
        let numbered = NumberedConfiguration::new(manager.configuration());

        let mut watches = Vec::new();
        for _ in 0..17 {
            watches.push(watch(&numbered).await.expect("a watch"));
            sleep(AGE_HOURS * HOUR + SECOND).await;
        }
        let refusal = watch(&numbered).await.expect_err("one too many");
        assert!(refusal.contains("StreamLimits::streams_per_"), "{refusal}");

        drop(watches.remove(0));
        sleep(10 * SECOND).await;
        assert_eq!(watch(&numbered).await.err(), None);
    }
}
