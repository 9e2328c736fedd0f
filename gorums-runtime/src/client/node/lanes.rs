//! Lanes: separate connections to one node, so that one class of calls does not delay another.

use std::collections::BTreeMap;
use std::iter;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use tokio::sync::Semaphore;

use crate::client::admission::LaneOrder;
use crate::client::grpc::{HeldRequests, MessageStreams, StragglerTasks};
use crate::client::node_state::NodeInfo;
use crate::client::node_stream::NodeStream;
use crate::client::options::StragglerPolicy;
use crate::net::channel::Channels;
use crate::util::Mutex;
use crate::wire::Capacity;

/// The limits on background work in each lane.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) stragglers: StragglerPolicy,
    /// The maximum number of one-way calls in flight over plain gRPC.
    pub(crate) one_way: usize,
    /// The capacity of the node stream's send queue. Its bytes also apply to plain gRPC.
    pub(crate) queue: Capacity,
}

/// The connections and queues of one lane, for both transports.
pub(crate) struct Lane {
    pub(super) channels: Channels,
    pub(crate) stream: NodeStream,
    pub(crate) message_streams: MessageStreams,
    pub(super) stragglers: StragglerTasks,
    /// The plain gRPC requests of quorum calls.
    pub(super) held_calls: HeldRequests,
    /// A separate account, because one-way calls that wait for capacity keep theirs full.
    pub(super) held_one_way: Arc<HeldRequests>,
    pub(super) one_way_permits: Arc<Semaphore>,
    pub(super) order: LaneOrder,
    pub(super) early_failures: EarlyFailures,
}

/// The calls that have failed early, and left a request on one lane.
#[derive(Debug, Default)]
pub(super) struct EarlyFailures {
    /// Their number since the last decided call.
    pub(super) streak: AtomicUsize,
    /// The lane's count of answered stragglers during the last pause in which it was silent.
    pub(super) silent_at: Mutex<Option<u64>>,
}

impl Lane {
    pub(super) fn new(
        info: &Arc<NodeInfo>,
        channels: Channels,
        stream: NodeStream,
        limits: Limits,
    ) -> Arc<Self> {
        Arc::new(Self {
            message_streams: MessageStreams::new(
                Arc::clone(info),
                channels.clone(),
                Capacity {
                    messages: limits.one_way,
                    bytes: limits.queue.bytes,
                },
            ),
            held_calls: HeldRequests::new(limits.queue.bytes),
            held_one_way: Arc::new(HeldRequests::new(limits.queue.bytes)),
            stragglers: StragglerTasks::new(limits.stragglers, info.tasks.clone()),
            one_way_permits: Arc::new(Semaphore::new(limits.one_way)),
            order: LaneOrder::default(),
            early_failures: EarlyFailures::default(),
            channels,
            stream,
        })
    }
}

/// All lanes of one node.
pub(super) struct Lanes {
    pub(super) default: Arc<Lane>,
    /// The names are static, so the program bounds their number.
    named: Mutex<BTreeMap<&'static str, Arc<Lane>>>,
}

impl Lanes {
    pub(super) fn new(default: Arc<Lane>) -> Self {
        Self {
            default,
            named: Mutex::default(),
        }
    }

    /// Returns the lane with this name, creating it if necessary. It connects on its first call.
    pub(super) fn get(
        &self,
        name: &'static str,
        info: &Arc<NodeInfo>,
        limits: Limits,
    ) -> Arc<Lane> {
        // A server cannot open connections to its clients.
        if self.default.stream.is_reverse() {
            return Arc::clone(&self.default);
        }

        let mut named = self.named.lock();
        let lane = named.entry(name).or_insert_with(|| {
            let channels = self.default.channels.fork();
            let stream = self.default.stream.new_lane(channels.clone());
            Lane::new(info, channels, stream, limits)
        });
        Arc::clone(lane)
    }

    pub(super) fn all(&self) -> Vec<Arc<Lane>> {
        let named = self.named.lock();
        iter::once(&self.default)
            .chain(named.values())
            .cloned()
            .collect()
    }

    /// Redirects all lanes to the address of `channels`.
    pub(super) fn move_to(&self, channels: &Channels) {
        // Replaced first, so that a lane created concurrently cannot keep the old address.
        self.default.channels.replace(channels);
        for lane in self.named.lock().values() {
            lane.channels.replace(&channels.fork());
        }

        for lane in self.all() {
            lane.stream.reset();
        }
    }
}
