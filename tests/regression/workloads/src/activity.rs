//! Makes the calls of one activity, and measures them.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::{StreamExt, stream};
use gorums_runtime::{CallOptions, Manager, NodeId, Thrifty};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::cluster::ms;
use crate::replica::{Handled, Shared};
use crate::store::Request;
use crate::store::store_gorums::{StoreConfiguration, StoreNode};
use crate::{Kind, Outcome, Pace};

/// The time after which an activity's remaining calls count as failures.
const MAX_DURATION: Duration = Duration::from_secs(120);

/// The time between the start of long polls and the write that wakes them.
const POLL_MS: u32 = 200;

const FIRST: NodeId = NodeId::new(1);

/// A running activity.
pub(crate) struct Run {
    index: u32,
    replicas: StoreConfiguration,
    shared: Arc<Shared>,
    start: Instant,
    /// The latency of each success.
    latencies: Mutex<Vec<Duration>>,
}

impl Run {
    pub(crate) fn new(index: u32, manager: &Manager, shared: &Arc<Shared>, start: Instant) -> Self {
        Self {
            index,
            replicas: StoreConfiguration::new(manager.configuration()),
            shared: Arc::clone(shared),
            start,
            latencies: Mutex::default(),
        }
    }

    pub(crate) async fn measure(self, kind: Kind) -> Outcome {
        if !matches!(kind, Kind::Watches { .. }) {
            sleep_until(self.start).await;
        }
        let _ = timeout(MAX_DURATION, self.perform(kind)).await;
        let latencies = self.latencies.lock().unwrap();
        let successes = latencies.len() as u32;
        Outcome {
            failures: operations(kind).abs_diff(successes),
            latency_ms: (latencies.iter().sum::<Duration>() / successes.max(1)).as_millis() as u32,
            duration_ms: self.start.elapsed().as_millis() as u32,
            requests: self.handled().lookups.load(Ordering::Relaxed),
        }
    }

    async fn perform(&self, kind: Kind) {
        let node = &first(&self.replicas);
        match kind {
            Kind::SmallCalls { pace }
            | Kind::Heartbeats {
                pace,
                has_lane: false,
            } => {
                self.paced(pace, |all, _| first(all).call(self.request(200, 200)))
                    .await;
            }
            Kind::Heartbeats { pace, .. } => {
                self.paced(pace, |all, _| {
                    first(all).call(self.request(0, 0)).with_lane("heartbeats")
                })
                .await;
            }
            Kind::OneWay { pace, bytes } => self.post(pace, bytes).await,
            Kind::SlowCalls {
                pace,
                work_ms,
                has_semaphore: waits,
            } => {
                let request = Request {
                    work_ms,
                    waits,
                    ..self.request(200, 200)
                };
                self.paced(pace, |all, _| first(all).work(request.clone()))
                    .await;
            }
            Kind::Reads {
                calls,
                in_flight,
                bytes,
                work_ms,
                is_ordered,
            } => {
                let request = Request {
                    work_ms,
                    ..self.request(0, bytes)
                };
                if is_ordered {
                    self.burst(calls, in_flight, || node.call(request.clone()))
                        .await;
                } else {
                    self.burst(calls, in_flight, || node.read(request.clone()))
                        .await;
                }
            }
            Kind::Writes {
                calls,
                in_flight,
                bytes,
            } => {
                self.burst(calls, in_flight, || node.call(self.request(bytes, 0)))
                    .await;
            }
            Kind::Downloads {
                calls,
                chunks,
                bytes,
            } => {
                let request = &Request {
                    chunks,
                    ..self.request(0, bytes)
                };
                concurrently(calls, |_| async {
                    let mut replies = self.only_first().download(request.clone()).responses();
                    while let Some((_, Ok(_))) = replies.next().await {
                        self.record(self.start.elapsed());
                    }
                })
                .await;
            }
            Kind::Upload { chunks, bytes } => {
                let requests = stream::repeat(self.request(bytes, 0)).take(chunks as usize);
                if let Ok(reply) = node.client().upload(requests).await {
                    (0..reply.get_ref().number).for_each(|_| self.record(self.start.elapsed()));
                }
            }
            Kind::LongPolls {
                polls,
                bytes,
                work_ms,
            } => {
                if node
                    .read(Request {
                        work_ms,
                        ..self.request(0, bytes)
                    })
                    .await
                    .is_ok()
                {
                    self.long_poll(polls).await;
                }
            }
            Kind::Publish { pace, bytes } => {
                let request = |number| Request {
                    number,
                    ..self.request(200, bytes)
                };
                self.paced(pace, |all, number| first(all).publish(request(number)))
                    .await;
                self.shared.end_watches();
            }
            Kind::Watches { watches, writes } => {
                concurrently(watches, |_| async {
                    let mut events = self.only_first().watch(self.request(0, 0)).responses();
                    while let Some((_, Ok(event))) = events.next().await {
                        self.record(self.due(writes, event.number).elapsed());
                    }
                })
                .await;
            }
            Kind::QuorumCalls {
                pace,
                bytes,
                reply_bytes,
            } => {
                self.paced(pace, |all, _| {
                    all.replicate(self.request(bytes, reply_bytes)).majority()
                })
                .await;
            }
            Kind::NestedCalls { pace, bytes } => {
                self.paced(pace, |all, _| first(all).propose(self.request(bytes, 0)))
                    .await;
            }
            Kind::HedgedCalls { pace, work_ms } => {
                let hedged = Thrifty::fastest(&self.replicas.configuration().majority());
                let hedged = hedged.hedge_at_percentile(0.95, ms(20));
                let request = Request {
                    work_ms,
                    ..self.request(0, 200)
                };
                self.paced(pace, |all, _| {
                    all.lookup(request.clone()).with_thrifty(&hedged).majority()
                })
                .await;
            }
        }
    }

    /// Makes each call at its time. `call` receives a handle with the timeout, and a number.
    async fn paced<C, T, E>(&self, pace: Pace, call: impl Fn(&StoreConfiguration, u32) -> C)
    where
        C: IntoFuture<Output = Result<T, E>>,
    {
        let options = pace
            .timeout_ms
            .map(|it| CallOptions::replace().with_timeout(ms(it)));
        let (replicas, call) = (
            &self
                .replicas
                .with_options(options.unwrap_or_else(CallOptions::inherit)),
            &call,
        );
        concurrently(pace.calls, |number| async move {
            sleep_until(self.due(pace, number)).await;
            self.time(Instant::now(), call(replicas, number)).await;
        })
        .await;
    }

    async fn burst<C, T, E>(&self, calls: u32, in_flight: u32, call: impl Fn() -> C)
    where
        C: IntoFuture<Output = Result<T, E>>,
    {
        let call = |_| self.time(Instant::now(), call());
        stream::iter(0..calls)
            .for_each_concurrent(in_flight as usize, call)
            .await;
    }

    async fn long_poll(&self, polls: u32) {
        let (node, wake_at) = (first(&self.replicas), Instant::now() + ms(POLL_MS));
        let request = Request {
            waits: true,
            ..self.request(0, 200)
        };
        let polls = concurrently(polls, |_| self.time(wake_at, node.read(request.clone())));
        tokio::join!(polls, async {
            sleep_until(wake_at).await;
            self.time(wake_at, node.wake(self.request(200, 0))).await;
        });
    }

    /// Sends one-way messages, and measures the time until their handlers start.
    async fn post(&self, pace: Pace, bytes: u32) {
        for number in 0..pace.calls {
            sleep_until(self.due(pace, number)).await;
            first(&self.replicas)
                .post(Request {
                    number,
                    ..self.request(bytes, 0)
                })
                .detach();
        }
        while self.latencies.lock().unwrap().len() < pace.calls as usize {
            sleep(ms(pace.interval_ms)).await;
            for (number, arrival) in self.handled().posts.lock().unwrap().drain(..) {
                self.record(arrival - self.due(pace, number));
            }
        }
    }

    async fn time<T, E>(&self, since: Instant, call: impl IntoFuture<Output = Result<T, E>>) {
        if call.await.is_ok() {
            self.record(since.elapsed());
        }
    }

    fn record(&self, latency: Duration) {
        self.latencies.lock().unwrap().push(latency);
    }

    fn due(&self, pace: Pace, number: u32) -> Instant {
        self.start + ms(number * pace.interval_ms)
    }

    fn request(&self, bytes: u32, reply_bytes: u32) -> Request {
        Request {
            data: vec![0; bytes as usize],
            reply_bytes,
            activity: self.index,
            ..Request::default()
        }
    }

    fn only_first(&self) -> StoreConfiguration {
        let nodes = self.replicas.configuration().first(1);
        StoreConfiguration::new(nodes.expect("there is a replica"))
    }

    fn handled(&self) -> &Handled {
        &self.shared.activities[self.index as usize]
    }
}

fn first(replicas: &StoreConfiguration) -> StoreNode {
    replicas.node(FIRST).expect("there is a replica")
}

async fn concurrently<F: Future<Output = ()>>(count: u32, task: impl FnMut(u32) -> F) {
    stream::iter(0..count).for_each_concurrent(None, task).await;
}

/// Returns the number of calls or streamed messages that should succeed.
fn operations(kind: Kind) -> u32 {
    match kind {
        Kind::SmallCalls { pace }
        | Kind::Heartbeats { pace, .. }
        | Kind::OneWay { pace, .. }
        | Kind::SlowCalls { pace, .. }
        | Kind::Publish { pace, .. }
        | Kind::QuorumCalls { pace, .. }
        | Kind::NestedCalls { pace, .. }
        | Kind::HedgedCalls { pace, .. } => pace.calls,
        Kind::Reads { calls, .. } | Kind::Writes { calls, .. } => calls,
        Kind::Downloads { calls, chunks, .. } => calls * chunks,
        Kind::Upload { chunks, .. } => chunks,
        Kind::LongPolls { polls, .. } => polls + 1,
        Kind::Watches { watches, writes } => watches * writes.calls,
    }
}
