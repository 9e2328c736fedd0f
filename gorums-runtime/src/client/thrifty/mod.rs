//! Thrifty calls, which contact one quorum first, and the strategies that pick it.

mod percentile;
mod strategy;

pub(crate) use strategy::Pick;
pub use strategy::StrategyError;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gorums_quorum::Quorums;
use tokio::time::Instant;
use tonic::Code;

use self::percentile::Percentile;
use self::strategy::Strategy;
use crate::rpc::NodeId;
use crate::util::{TokenBucket, debug_fields};

/// The defaults of [`Thrifty::hedge_budget`]: about one hedge per ten calls, and ten in a burst.
const DEFAULT_TOKENS_PER_CALL: f64 = 0.1;
const DEFAULT_MAX_TOKENS: u32 = 10;

/// A policy that sends a call to one quorum first, and to other nodes only when needed.
///
/// A thrifty call picks a quorum and sends the request to those nodes. If one of them fails, the
/// call immediately contacts a replacement. With [`hedge_after`](Self::hedge_after), it also
/// contacts a replacement for a slow node and uses whichever reply arrives first. This is known as
/// hedging (Dean and Barroso 2013). If a quorum has replied and the call is still undecided, it
/// contacts all remaining nodes as soon as the other requests have ended or are late.
///
/// A node is *demoted* when it cannot be reached, a call times out on it, its replacement overtakes
/// it, or its reply is rejected. All calls of a manager contribute to this, but a timeout affects
/// other methods only if another node answered that call. Thrifty calls avoid a demoted node until
/// its next reply. They also avoid a node whose recent replies took longer than their timeout, or
/// than a hedge would.
///
/// Most errors of a handler, including `Internal` and `ResourceExhausted`, count as replies, so
/// later calls still pick its node. A replica that cannot serve any call should return
/// `Unavailable`, which demotes the node for that method.
///
/// A call sends a *probe* to an avoided node that it would otherwise have picked: the same request,
/// in addition to a full quorum. Demoted spare nodes get probes too, if the hedging budget is full
/// or the quorum has a demoted member. A node's first probe is due at once, and further ones at
/// intervals of up to two seconds. While a hedged call's whole quorum is demoted, a probe takes a
/// token and is skipped without one, except the first probe of a preferred node.
///
/// The call does not wait for a probe, so calls may use more distant nodes until one is answered.
/// Leave nodes that cannot reply within the timeout out of the quorum system.
///
/// An unanswered probe continues like a straggler, and for up to two seconds even with
/// `cancel_rest`. Its expiry is not reported as an error.
///
/// Otherwise, a thrifty call behaves like any other. A node that was not contacted counts as
/// neither a reply nor a failure. Deadlines, interceptors and
/// [`cancel_rest`](crate::CallOptions::cancel_rest) apply as usual. The method must be declared
/// idempotent in its proto file; see
/// [`CallOptions::with_thrifty`](crate::CallOptions::with_thrifty).
///
/// **Replacements reorder writes.** A replacement or hedged request is sent after the requests of
/// calls that started later, so a node may apply two writes in reverse order even if both succeed.
/// Use thrifty calls for reads, or for writes that carry a version which the replica compares.
///
/// Reuse one `Thrifty` for many calls. All calls that use it or its clones share the hedging budget
/// and the percentiles.
///
/// ```no_run
/// # use gorums_runtime::errors::QuorumCallError;
/// # use gorums_runtime::calls::Idempotent;
/// # use gorums_runtime::{AggregateCall, Configuration};
/// use std::time::Duration;
///
/// use gorums_runtime::Thrifty;
///
/// # async fn example<M: Idempotent>(call: AggregateCall<M>, configuration: Configuration) -> Result<(), QuorumCallError> {
/// let majority = configuration.majority();
/// let thrifty = Thrifty::fastest(&majority).hedge_at_percentile(0.95, Duration::from_millis(20));
/// let replies = call.with_thrifty(&thrifty).quorum_of(&majority).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Thrifty(Arc<Shared>);

#[derive(Clone)]
struct Shared {
    system: Quorums<NodeId>,
    strategy: Strategy,
    delay: Option<Delay>,
    /// The error codes that cause a node to be replaced, or `None` for all codes.
    codes: Option<Box<[Code]>>,
    budget: TokenBucket,
}

/// The time to wait for a node before sending a hedged request.
#[derive(Clone, Debug)]
enum Delay {
    Fixed(Duration),
    Percentile(Percentile),
}

impl Thrifty {
    /// Picks the quorum of `system` whose nodes have the lowest latency.
    ///
    /// A node is ranked by the fastest of its last four replies to the same method, so neither an
    /// outlier nor a slow call of another method displaces it.
    ///
    /// Before its first such reply, a node is ranked by [`Node::latency`](crate::Node::latency),
    /// and an unmeasured node is treated as fast. Nodes with fewer than two replies get probes. One
    /// call in 64 picks a random quorum, so that previously slow nodes are measured again.
    pub fn fastest(system: &Quorums<NodeId>) -> Self {
        Self::with(system, Strategy::Fastest)
    }

    /// Picks the quorum of `system` whose nodes come earliest in `nodes`.
    ///
    /// Use this, for example, to prefer the local zone. Replacements follow the same order, and
    /// nodes that are not listed come last.
    pub fn in_order(system: &Quorums<NodeId>, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let mut positions = BTreeMap::new();
        for node in nodes {
            let position = positions.len();
            positions.entry(node).or_insert(position);
        }
        Self::with(system, Strategy::InOrder(positions))
    }

    /// Picks a random quorum of `system` to spread the load.
    pub fn uniform(system: &Quorums<NodeId>) -> Self {
        Self::with(system, Strategy::Uniform)
    }

    /// Picks one of `quorums` with a probability proportional to its weight.
    ///
    /// Use this, for example, with an optimal strategy computed by `gorums-quorums`.
    ///
    /// # Errors
    ///
    /// Returns an error if `quorums` is empty, an entry is not a quorum of `system`, a weight is
    /// negative or not finite, or all weights are 0.
    pub fn distribution(
        system: &Quorums<NodeId>,
        quorums: impl IntoIterator<Item = (Vec<NodeId>, f64)>,
    ) -> Result<Self, StrategyError> {
        let strategy = Strategy::distribution(system, quorums)?;
        Ok(Self::with(system, strategy))
    }

    fn with(system: &Quorums<NodeId>, strategy: Strategy) -> Self {
        Self(Arc::new(Shared {
            system: system.clone(),
            strategy,
            delay: None,
            codes: None,
            budget: TokenBucket::new(DEFAULT_TOKENS_PER_CALL, DEFAULT_MAX_TOKENS),
        }))
    }

    /// Contacts a replacement for any node that has not replied within `delay`.
    ///
    /// Like the other setters, this resets the budget, so configure the policy before its first
    /// call.
    pub fn hedge_after(self, delay: Duration) -> Self {
        self.set(|shared| shared.delay = Some(Delay::Fixed(delay)))
    }

    /// Contacts a replacement for any node that exceeds a percentile of its own recent latency.
    ///
    /// `share` is the percentile as a fraction, such as 0.95. It is computed over the node's
    /// replies to this policy in the last 10 to 20 seconds. Until there are 100 samples, the delay
    /// is `fallback`.
    ///
    /// Choose `share` well below the fraction of replies that are fast. If 1 % of replies are slow,
    /// 0.99 yields the latency of a slow reply. The delay is never less than the timer resolution
    /// of one millisecond.
    ///
    /// # Panics
    ///
    /// Panics unless `0 < share < 1`.
    pub fn hedge_at_percentile(self, share: f64, fallback: Duration) -> Self {
        assert!(
            share > 0.0 && share < 1.0,
            "the percentile must be greater than 0 and less than 1, got {share}"
        );
        self.set(|shared| shared.delay = Some(Delay::Percentile(Percentile::new(share, fallback))))
    }

    /// Replaces a failed node only if its error has one of these codes. By default, any error
    /// causes a replacement.
    ///
    /// After an error with another code, a call that is still undecided contacts all remaining
    /// nodes once its other requests have ended.
    pub fn hedge_on(self, codes: impl IntoIterator<Item = Code>) -> Self {
        let codes = codes.into_iter().collect();
        self.set(|shared| shared.codes = Some(codes))
    }

    /// Limits the extra load from hedging with a token bucket.
    ///
    /// Each call adds `share` tokens, up to `max_tokens`. Replacing a slow node takes one token,
    /// and is skipped if there is none. The defaults are 0.1 and 10.
    ///
    /// With the defaults, hedging adds about one request per ten calls when all nodes are slow at
    /// once, instead of one per call. This follows gRPC's retry throttling (gRFC A6). Replacing a
    /// failed node does not take a token, nor does replacing a demoted node with a healthy one. The
    /// bound is therefore not strict if latencies vary, or exceed half of the timeout. Near the
    /// replicas' capacity, a delay below the usual latency can also raise the median.
    ///
    /// After half of its timeout, a call also contacts the remaining nodes without tokens, if a
    /// node has fallen silent while others reply. If no node replies, one call may borrow the
    /// tokens to find out whether all are slow. The next can do so once the debt is paid, a node
    /// has replied within the hedging delay, or twenty timeouts have passed. A call without a
    /// timeout acts as if it had one of 40 times the delay or fallback, but at least 2 s and four
    /// times the usual latency of the fastest quorum.
    ///
    /// A single hung node therefore fails no call, provided that a reply takes less than half of
    /// the timeout. With a quorum of one, it must take less than a quarter, and a call can still
    /// fail within twenty timeouts of an earlier loan, whether another node hung or all were slow.
    ///
    /// # Panics
    ///
    /// Panics if `share` is negative or not finite.
    pub fn hedge_budget(self, share: f64, max_tokens: u32) -> Self {
        self.set(|shared| shared.budget = TokenBucket::new(share, max_tokens))
    }

    fn set(self, change: impl FnOnce(&mut Shared)) -> Self {
        let mut shared = Shared::clone(&self.0);
        change(&mut shared);
        Self(Arc::new(shared))
    }

    /// Returns the quorum system from which quorums are picked.
    pub fn system(&self) -> &Quorums<NodeId> {
        &self.0.system
    }

    /// Refills the budget for a new call and returns how that call selects its quorum.
    pub(crate) fn pick(&self) -> Pick<'_> {
        self.0.budget.refill();
        self.0.strategy.pick()
    }

    /// Returns the hedging delay for an unmeasured node, or `None` if hedging is disabled.
    pub(crate) fn initial_delay(&self) -> Option<Duration> {
        Some(match self.0.delay.as_ref()? {
            Delay::Fixed(delay) => *delay,
            Delay::Percentile(percentile) => percentile.fallback,
        })
    }

    /// Returns the hedging delay for `node`, or `None` if hedging is disabled.
    pub(crate) fn delay(&self, node: NodeId, now: Instant) -> Option<Duration> {
        Some(match self.0.delay.as_ref()? {
            Delay::Fixed(delay) => *delay,
            Delay::Percentile(percentile) => percentile.of(node, now),
        })
    }

    /// Adds a sample to the percentile that determines the hedging delay.
    pub(crate) fn record_reply(&self, node: NodeId, sent_at: Instant) {
        if let Some(Delay::Percentile(percentile)) = &self.0.delay {
            let now = Instant::now();
            percentile.add(node, now - sent_at, now);
        }
    }

    pub(crate) fn budget(&self) -> &TokenBucket {
        &self.0.budget
    }

    /// Returns whether the strategy ranks nodes by their latency.
    pub(crate) fn ranks_by_latency(&self) -> bool {
        matches!(self.0.strategy, Strategy::Fastest)
    }

    /// Returns the position of `node` in the user's order, if the strategy has one.
    pub(crate) fn position(&self, node: NodeId) -> Option<usize> {
        let Strategy::InOrder(positions) = &self.0.strategy else {
            return None;
        };
        let position = positions.get(&node).copied();
        Some(position.unwrap_or(positions.len()))
    }

    /// Returns whether a node that failed with `code` should be replaced.
    pub(crate) fn replaces_after(&self, code: Code) -> bool {
        let codes = self.0.codes.as_deref();
        codes.is_none_or(|codes| codes.contains(&code))
    }
}

debug_fields!(Thrifty, |thrifty| {
    system: thrifty.0.system,
    strategy: thrifty.0.strategy,
    delay: thrifty.0.delay,
});
