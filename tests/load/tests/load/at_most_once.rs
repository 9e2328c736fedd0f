//! Delivery guarantees of node streams in both directions, over connections that stall, fill up and
//! break.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::time::Duration;

use fastrand::Rng;
use futures::future::pending;
use futures::stream::unfold;
use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::{NodeError, NodeErrors};
use gorums_runtime::server::Clients;
use gorums_runtime::{Manager, NodeId, Server};
use tests::numbered::Request;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, began_at, request};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const SEEDS: u64 = 40;

/// How many calls each side makes.
const CALLS: u64 = 80;

/// The replicas that the server and its client serve.
const SERVER: u8 = 1;
const CLIENT: u8 = 2;

#[test]
fn requests_are_handled_once_in_order_or_reported_as_failed() {
    let (mut answered, mut failed, mut lost) = (0, 0, 0);
    for seed in 0..SEEDS {
        println!("seed {seed}");
        // Seeds the runtime's random choices and the simulated connections.
        fastrand::seed(seed);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build();
        let deliveries = runtime.expect("a runtime").block_on(run(seed));
        answered += deliveries
            .iter()
            .filter(|delivery| matches!(delivery, Delivery::Answered))
            .count();
        failed += deliveries
            .iter()
            .filter(|delivery| matches!(delivery, Delivery::Failed { .. }))
            .count();
        lost += deliveries
            .iter()
            .filter(|delivery| matches!(delivery, Delivery::Lost))
            .count();
    }
    // Check that the faults actually produced each kind of outcome.
    assert!(
        answered > 1000 && failed > 100 && lost > 0,
        "{answered}, {failed}, {lost}"
    );
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug)]
enum Delivery {
    Answered,
    /// A one-way request was handed to the transport.
    Sent,
    /// A one-way request was sent but never handled.
    Lost,
    Failed {
        may_be_handled: bool,
    },
    /// The caller cancelled the request.
    Cancelled,
}

impl Delivery {
    fn of<T>(outcome: Result<T, NodeError>, success: Self) -> Self {
        match outcome {
            Ok(_) => success,
            Err(error) => Self::Failed {
                may_be_handled: error.may_be_handled(),
            },
        }
    }
}

/// Lets a server and its client call each other, and returns the outcomes of all requests.
async fn run(seed: u64) -> Vec<Delivery> {
    let mut cluster = Cluster::start(0);
    let clients = Clients::new();
    let (accept, incoming) = mpsc::unbounded_channel();
    let incoming = unfold(incoming, async |mut incoming| {
        let accepted: DuplexStream = incoming.recv().await?;
        Some((Ok::<_, !>(accepted), incoming))
    });
    let server = Server::new(cluster.router(SERVER)).clients(clients.clone());
    tokio::spawn(async move { server.serve_connections(incoming, pending()).await });

    let mut rng = Rng::with_seed(seed);
    let manager = Manager::builder()
        .connector(move |_: SocketAddr| {
            let (client, server) = pipe(Rng::new());
            // The server ends with the test.
            let _ = accept.send(server);
            async { Ok(client) }
        })
        .node(NodeId::new(1), "10.0.0.1:4000")
        .serve(cluster.router(CLIENT));
    let manager = manager.connect_lazy().await.expect("a manager");
    let configuration = manager.configuration();
    let errors = configuration.node_errors();
    let node = NumberedConfiguration::new(configuration).nodes().next();
    let node = node.expect("the server");

    let (forth, back) = tokio::join!(
        call_at_random(rng.fork(), || Some(node.clone())),
        call_at_random(rng.fork(), || {
            let clients = NumberedConfiguration::new(clients.configuration());
            clients.nodes().last()
        }),
    );
    // The paused clock only advances once all tasks are idle.
    sleep(Duration::from_secs(60)).await;
    let events = cluster.past_events();
    let handled = began_at(SERVER, &events);
    assert!(
        handled.is_sorted_by(|before, after| before < after),
        "{handled:?}"
    );
    let mut deliveries = check(forth, &handled);
    let lost = deliveries
        .iter()
        .filter(|delivery| matches!(delivery, Delivery::Lost))
        .count();
    assert!(lost <= reported(errors), "{lost} were lost");
    deliveries.extend(check(back, &began_at(CLIENT, &events)));
    assert_eq!(manager.calls_in_flight(), 0);
    deliveries
}

/// Checks the outcomes that callers saw against the requests that were `handled`.
fn check(deliveries: Vec<(u64, Delivery)>, handled: &[u64]) -> Vec<Delivery> {
    let once: HashSet<u64> = handled.iter().copied().collect();
    assert_eq!(
        once.len(),
        handled.len(),
        "one was handled twice: {handled:?}"
    );
    let checked =
        deliveries.into_iter().map(
            |(number, delivery)| match (delivery, once.contains(&number)) {
                (Delivery::Answered, false) => panic!("{number} was answered by nobody"),
                (
                    Delivery::Failed {
                        may_be_handled: false,
                    },
                    true,
                ) => panic!("{number} was handled"),
                (Delivery::Sent, false) => Delivery::Lost,
                _ => delivery,
            },
        );
    checked.collect()
}

/// Returns the number of one-way messages that node errors report as possibly lost.
fn reported(mut errors: NodeErrors) -> usize {
    let all = std::iter::from_fn(|| errors.next().now_or_never().flatten());
    let lost = all.filter_map(|error| {
        let text = error.status().message().strip_prefix("up to ")?;
        text.split_once(' ')?.0.parse::<usize>().ok()
    });
    lost.sum()
}

/// Makes random calls to the currently connected node and returns their outcomes.
async fn call_at_random(
    mut rng: Rng,
    node: impl Fn() -> Option<NumberedNode>,
) -> Vec<(u64, Delivery)> {
    let mut calls: Vec<(u64, JoinHandle<Delivery>)> = Vec::new();
    for number in 1..=CALLS {
        sleep(Duration::from_millis(rng.u64(0..60))).await;
        let Some(node) = node() else { continue };
        let request = Request {
            size: rng.u32(0..20_000),
            ..request(number)
        };
        calls.push((
            number,
            match rng.u8(0..5) {
                0 => {
                    let sent = node.unicast(request);
                    tokio::spawn(async { Delivery::of(sent.await, Delivery::Sent) })
                }
                1 => {
                    let call = node.call(request).start();
                    let max_wait = Duration::from_millis(rng.u64(0..20));
                    tokio::spawn(async move {
                        match timeout(max_wait, call).await {
                            Ok(outcome) => Delivery::of(outcome, Delivery::Answered),
                            Err(_) => Delivery::Cancelled,
                        }
                    })
                }
                _ => {
                    let call = node.call(request).start();
                    tokio::spawn(async { Delivery::of(call.await, Delivery::Answered) })
                }
            },
        ));
    }
    let mut deliveries = Vec::new();
    for (number, call) in calls {
        deliveries.push((number, call.await.expect("no panic")));
    }
    deliveries
}

/// Creates a connection that has small buffers, stalls at random and eventually breaks.
fn pipe(mut rng: Rng) -> (DuplexStream, DuplexStream) {
    let (client, near_client) = tokio::io::duplex(rng.usize(64..32_768));
    let (server, near_server) = tokio::io::duplex(rng.usize(64..32_768));
    tokio::spawn(async move {
        let (from_client, to_client) = tokio::io::split(near_client);
        let (from_server, to_server) = tokio::io::split(near_server);
        let life = Duration::from_millis(rng.u64(0..4000));
        let both = async {
            tokio::join!(
                forward(rng.fork(), from_client, to_server),
                forward(rng.fork(), from_server, to_client),
            )
        };
        // Bytes that are still buffered at that point are lost.
        timeout(life, both).await
    });
    (client, server)
}

/// Forwards bytes in one direction until either end closes.
async fn forward(
    mut rng: Rng,
    mut from: ReadHalf<DuplexStream>,
    mut to: WriteHalf<DuplexStream>,
) -> std::io::Result<()> {
    let mut chunk = vec![0; rng.usize(1..8192)];
    loop {
        let len = from.read(&mut chunk).await?;
        if len == 0 {
            return to.shutdown().await;
        }
        if rng.u8(0..50) == 0 {
            sleep(Duration::from_millis(rng.u64(0..500))).await;
        }
        to.write_all(&chunk[..len]).await?;
    }
}
