//! The state of a call whose nodes stream their replies.

use std::collections::BTreeMap;

use super::buffer_usage::BufferUsage;
use crate::rpc::{NodeId, StreamCounting};
use crate::wire::Capacity;

/// The accounting of a call's reply streams.
#[derive(Clone, Debug)]
pub(super) struct Streams<T> {
    pub(super) usage: BufferUsage,
    /// `None` if every reply counts as it arrives.
    pub(super) counting: Option<StreamCounting>,
    /// Each node's replies that do not count, or not yet, with their sizes in bytes.
    pub(super) withheld: BTreeMap<NodeId, Vec<(T, usize)>>,
    /// The number of streams that have ended without an error.
    pub(super) whole: usize,
}

impl<T> Streams<T> {
    pub(super) fn new(limit: Capacity, counting: Option<StreamCounting>) -> Box<Self> {
        Box::new(Self {
            usage: BufferUsage::new(limit),
            counting,
            withheld: BTreeMap::new(),
            whole: 0,
        })
    }
}

/// The effect of a new reply on its call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// The reply counts, and is its node's first.
    First,
    /// The reply counts, and follows another of its node.
    Further,
    /// The ending or quorum function does not see the reply.
    Withheld,
}
