//! A client that makes numbered calls of every type, for tests of their order.

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};

use crate::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use crate::numbered_replica::{Cluster, request};
use crate::spec::Count;

/// The number of replicas that a [`Caller`] calls.
pub const REPLICAS: u8 = 4;

/// Less than the capacity of each node's send queue.
const MAX_IN_FLIGHT: usize = 1000;

/// Starts sequentially numbered calls of all types, up to `MAX_IN_FLIGHT` at a time.
#[derive(Debug)]
pub struct Caller {
    /// The stub for all replicas.
    pub numbered: NumberedConfiguration<Count>,
    /// The stub for each replica.
    pub nodes: Vec<NumberedNode>,
    /// The number of the latest call.
    pub number: u64,
    /// The count of calls that have failed.
    pub failed: usize,
    in_flight: FuturesUnordered<BoxFuture<'static, Result<(), String>>>,
}

impl Caller {
    /// Connects to the replicas of `cluster`.
    pub async fn new(cluster: &Cluster) -> Self {
        let numbered = cluster.numbered(REPLICAS).await;
        Self {
            nodes: numbered.nodes().collect(),
            numbered,
            number: 0,
            in_flight: FuturesUnordered::new(),
            failed: 0,
        }
    }

    /// Makes `calls` calls.
    pub async fn call(&mut self, calls: u64) {
        for _ in 0..calls {
            self.start();
            if self.in_flight.len() >= MAX_IN_FLIGHT {
                self.finish(MAX_IN_FLIGHT / 2).await;
            }
        }
    }

    /// Starts the next call.
    pub fn start(&mut self) {
        self.number += 1;
        let request = request(self.number);
        let node =
            &self.nodes[usize::try_from(self.number).expect("it fits") / 8 % self.nodes.len()];
        let call = match self.number % 8 {
            0 => start_by_polling(self.numbered.quorum(request).start()),
            1 => start_by_polling(self.numbered.r#async(request).majority()),
            2 => start_by_polling(node.call(request).into_future()),
            3 => start_by_polling(self.numbered.multicast(request)),
            4 => start_by_polling(node.unicast(request)),
            5 => start_by_polling(self.numbered.quorum(request).into_future()),
            6 => start_by_polling(self.numbered.aggregate(request).first().into_future()),
            _ => start_by_polling(self.numbered.multicast_stream(request)),
        };
        self.in_flight.extend(call);
    }

    /// Awaits calls until at most `left` are in flight.
    pub async fn finish(&mut self, left: usize) {
        while self.in_flight.len() > left {
            let ended = self.in_flight.next().await.expect("a call");
            self.failed += usize::from(ended.is_err());
        }
    }
}

/// Starts a call by polling it once. Returns `None` if it completes immediately.
pub fn start_by_polling<T, E: std::fmt::Display>(
    call: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Option<BoxFuture<'static, Result<(), String>>> {
    let mut call = call
        .map(|ended| ended.map(drop).map_err(|error| error.to_string()))
        .boxed();
    match (&mut call).now_or_never() {
        Some(_) => None,
        None => Some(call),
    }
}
