//! The new public items, and those whose keys no longer need `Eq`, for any types that meet the
//! released bounds. That it compiles is the test.

use gorums_runtime::calls::{Aggregated, EachCall, EachQuorumCall, MatchingReplies, QuorumCallHandle};
use gorums_runtime::quorum::{Matching, NodeSet, QuorumSystem, Verdict};
use gorums_runtime::status::Snapshot;
use gorums_runtime::{AggregateCall, AsyncCall, ManagerBuilder, Method, NodeId, QuorumCall, Replies};

fn new_items() {
    let _: fn(ManagerBuilder) -> ManagerBuilder = ManagerBuilder::use_stale_addresses;
    let _: fn(Snapshot) -> Option<String> = |snapshot| snapshot.runtime_version;
}

fn tally<S: QuorumSystem, K: PartialEq>() {
    let _: fn(S) -> Matching<S, K> = Matching::new;
    let _: for<'a> fn(&'a mut Matching<S, K>, &S::Node, K) -> Option<&'a K> = Matching::add;
    let _: fn(&Matching<S, K>, &NodeSet) -> Verdict = Matching::verdict;
    let _: fn(&Matching<S, K>) -> Vec<(&K, &NodeSet)> = |tally| tally.groups().collect();
}

fn replies<'a, T: 'a, K: PartialEq, S: QuorumSystem<Node = NodeId> + ?Sized, F: FnMut(&'a T) -> K>() {
    let _: fn(&'a Replies<T>, &S, F) -> Option<K> = |replies, system, key| replies.find_agreed(system, key);
}

fn aggregate_call<M: Method, S: QuorumSystem<Node = NodeId> + Clone, K: PartialEq, F: FnMut(&M::Reply) -> K>() {
    let _: fn(AggregateCall<M>, &S, F) -> QuorumCall<Aggregated<M>, MatchingReplies<S, K, F>> = AggregateCall::matching::<S, K, F>;
}

fn async_call<M: Method, S, K, F>()
where
    S: QuorumSystem<Node = NodeId> + Clone + Send + Sync + 'static,
    K: PartialEq + Send + 'static,
    F: FnMut(&M::Reply) -> K + Send + 'static,
{
    let _: fn(AsyncCall<M>, &S, F) -> QuorumCallHandle<Replies<M::Reply>> = |call, system, key| call.matching::<S, K>(system, key);
}

fn each_call<T: Send + Sync + 'static, S, K, F>()
where
    S: QuorumSystem<Node = NodeId> + Clone + Send + 'static,
    K: PartialEq + Send + 'static,
    F: FnMut(&T) -> K + Send + 'static,
{
    let _: fn(EachCall<T>, &S, F) -> EachQuorumCall<T> = |call, system, key| call.matching::<S, K>(system, key);
}
