//! A quorum function, called after each reply.

use gorums_runtime::{NodeId, Replies};

/// A timestamped state.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) timestamp: u64,
}

/// An empty collection, and the replies that will arrive in it.
pub(crate) type States = (Replies<State>, Vec<(NodeId, State)>);

/// Returns the replies of `n` nodes, with the newest in the middle.
pub(crate) fn states(n: u32) -> States {
    let timestamp = |node| u64::from(n / 2).abs_diff(u64::from(node));
    let states = (1..=n)
        .map(|node| {
            let timestamp = u64::from(n) - timestamp(node);
            (NodeId::new(node), State { timestamp })
        })
        .collect();
    (Replies::of(n as usize), states)
}

/// Returns the newest state among a majority.
pub(crate) fn decide((mut replies, states): States) -> Option<State> {
    let quorum = states.len() / 2 + 1;
    states.into_iter().find_map(|reply| {
        replies.extend([reply]);
        newest_of(quorum, &mut replies)
    })
}

fn newest_of(quorum: usize, replies: &mut Replies<State>) -> Option<State> {
    if replies.len() < quorum {
        return None;
    }
    replies.take_max_by_key(|state| state.timestamp)
}
