//! Runs the activities of a workload, and measures them.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{join_all, try_join_all};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, NodeId, Server, Transport};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use workloads::Outcome;

use crate::replica::Replica;
use crate::table::Query;
use crate::table::table_gorums::{TableConfiguration, TableNode, TableReplicaServer};
use crate::{Kind, Workload};

const REPLICA: NodeId = NodeId::new(1);

/// The time in which watches register, before the activities start.
const SETUP_TIME: Duration = Duration::from_millis(500);

/// A read that arrives with the cancellations is answered before the sinks notice those.
const PAUSE_BEFORE_READ: Duration = Duration::from_millis(10);

const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The time after which an activity counts as hung.
const MAX_DURATION: Duration = Duration::from_secs(600);

/// Returns the outcome of each activity.
pub(crate) async fn run_all(workload: &Workload) -> Vec<Outcome> {
    let replica = Replica::default();
    let server = Server::new(TableReplicaServer::new(replica.clone()));
    let servers = Arc::new(Servers::start([(server, Link::new())]));

    let slow_link = Link::new()
        .with_rate(u64::from(workload.megabits) * 1_000_000)
        .with_delay(ms(workload.delay_ms));
    let reader = connect(&servers, slow_link, workload.transport).await;
    let writer = connect(&servers, Link::new().with_delay(ms(1)), workload.transport).await;

    let tasks = workload.activities.iter().map(|activity| {
        let run = Run {
            replica: replica.clone(),
            reader: TableConfiguration::new(reader.configuration()),
            writer: TableNode::new(writer.node(REPLICA).expect("a node")),
            start: Instant::now() + SETUP_TIME + ms(activity.start_ms),
        };
        tokio::spawn(run.measure(activity.kind))
    });
    timeout(MAX_DURATION, try_join_all(tasks))
        .await
        .expect("no activity hangs")
        .expect("no activity panics")
}

async fn connect(servers: &Arc<Servers>, link: Link, transport: Transport) -> Manager {
    let servers = Arc::clone(servers);
    let builder = servers
        .client()
        .transport(transport)
        .connector(move |_| ready(servers.connect(REPLICA, &link)));
    builder.connect().await.expect("the replica runs")
}

/// A running activity.
struct Run {
    replica: Replica,
    reader: TableConfiguration,
    writer: TableNode,
    start: Instant,
}

/// The result of a call or event.
#[derive(Clone, Copy)]
struct Sample {
    latency: Duration,
    is_success: bool,
}

impl Sample {
    fn since(start: Instant, is_success: bool) -> Self {
        Self {
            latency: start.elapsed(),
            is_success,
        }
    }
}

impl Run {
    async fn measure(self, kind: Kind) -> Outcome {
        let mut samples = self.perform(kind).await;
        samples.sort_by_key(|sample| sample.latency);

        Outcome {
            failures: samples.iter().filter(|sample| !sample.is_success).count() as u32,
            latency_ms: samples[samples.len() / 2].latency.as_millis() as u32,
            duration_ms: self.start.elapsed().as_millis() as u32,
            requests: 0,
        }
    }

    async fn perform(&self, kind: Kind) -> Vec<Sample> {
        match kind {
            Kind::Scans {
                calls,
                rows,
                row_bytes,
                timeout_ms,
            } => join_all((0..calls).map(|_| self.scan(rows, row_bytes, timeout_ms))).await,
            Kind::CancelledDownloads {
                calls,
                row_bytes,
                after_ms,
            } => {
                let downloads = (0..calls).map(|_| self.scan(u32::MAX, row_bytes, None));
                tokio::select! {
                    biased;
                    () = sleep_until(self.start + ms(after_ms)) => {}
                    failures = join_all(downloads) => return failures,
                }

                sleep(PAUSE_BEFORE_READ).await;
                vec![self.read().await]
            }
            Kind::Writes {
                calls,
                interval_ms,
                row_bytes,
            } => {
                let writes = (0..calls).map(|number| self.write(number, interval_ms, row_bytes));
                let samples = join_all(writes).await;
                self.replica.end_watches();
                samples
            }
            Kind::Watches {
                calls,
                writes,
                interval_ms,
            } => {
                let watches = (0..calls).map(|_| self.watch(writes, interval_ms));
                join_all(watches).await.concat()
            }
        }
    }

    async fn scan(&self, rows: u32, row_bytes: u32, timeout_ms: Option<u32>) -> Sample {
        sleep_until(self.start).await;

        let mut call = self.reader.scan(Query {
            rows,
            row_bytes,
            number: 0,
        });
        if let Some(timeout_ms) = timeout_ms {
            call = call.with_timeout(ms(timeout_ms));
        }

        let received = call.responses().filter(|(_, row)| ready(row.is_ok()));
        Sample::since(self.start, received.count().await == rows as usize)
    }

    async fn read(&self) -> Sample {
        let start = Instant::now();
        let node = self.reader.node(REPLICA).expect("a node");
        Sample::since(start, node.read(Query::default()).await.is_ok())
    }

    async fn write(&self, number: u32, interval_ms: u32, row_bytes: u32) -> Sample {
        let due = self.start + ms(number * interval_ms);
        sleep_until(due).await;

        let call = self.writer.write(Query {
            rows: 1,
            row_bytes,
            number,
        });
        Sample::since(due, call.with_timeout(WRITE_TIMEOUT).await.is_ok())
    }

    async fn watch(&self, writes: u32, interval_ms: u32) -> Vec<Sample> {
        let mut samples = Vec::new();
        let mut events = self.reader.watch(Query::default()).responses();
        while let Some((_, Ok(event))) = events.next().await {
            let due = self.start + ms(event.number * interval_ms);
            samples.push(Sample::since(due, true));
        }

        let missed = Sample::since(self.start, false);
        samples.resize(writes as usize, missed);
        samples
    }
}

fn ms(millis: u32) -> Duration {
    Duration::from_millis(millis.into())
}
