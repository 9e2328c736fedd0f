//! The new public items, for any types that meet the released bounds. That it compiles is the test.

use gorums_runtime::quorum::QuorumSystem;
use gorums_runtime::{CallOptions, NodeId, Replies};

fn replies<'a, T: 'a, K: Eq, S: QuorumSystem<Node = NodeId> + ?Sized, F: FnMut(&T) -> bool, G: FnMut(&'a T) -> K>() {
    let _: fn(&Replies<T>, &S, F) -> bool = |replies, system, counts| replies.form_with(system, counts);
    let _: fn(&'a Replies<T>, &S, G) -> Option<K> = |replies, system, key| replies.find_agreed(system, key);
}

fn options() {
    let _: fn(CallOptions) -> CallOptions = CallOptions::observe_progress;
}
