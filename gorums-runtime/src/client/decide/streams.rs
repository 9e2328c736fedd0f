//! The state of a call whose nodes stream their replies.

use super::buffer_usage::BufferUsage;
use crate::rpc::{NodeId, StreamCounting};
use crate::wire::Capacity;

/// The accounting of a call's reply streams.
#[derive(Clone, Debug)]
pub(super) struct Streams {
    pub(super) usage: BufferUsage,
    /// `None` unless a built-in ending counts the nodes.
    pub(super) counting: Option<StreamCounting>,
    /// The nodes whose streams have ended without an error.
    pub(super) ended: Vec<NodeId>,
}

impl Streams {
    pub(super) fn new(limit: Capacity, counting: Option<StreamCounting>) -> Box<Self> {
        Box::new(Self {
            usage: BufferUsage::new(limit),
            counting,
            ended: Vec::new(),
        })
    }
}
