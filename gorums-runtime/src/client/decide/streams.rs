//! The state of a call whose nodes stream their replies.

use super::buffer_usage::BufferUsage;
use crate::rpc::StreamCounting;
use crate::wire::Capacity;

/// The accounting of a call's reply streams.
#[derive(Clone, Debug)]
pub(super) struct Streams {
    pub(super) usage: BufferUsage,
    /// `None` if every reply counts as it arrives.
    pub(super) counting: Option<StreamCounting>,
    /// The number of streams that have ended without an error, if only those count.
    pub(super) whole: usize,
}

impl Streams {
    pub(super) fn new(limit: Capacity, counting: Option<StreamCounting>) -> Box<Self> {
        Box::new(Self {
            usage: BufferUsage::new(limit),
            counting,
            whole: 0,
        })
    }
}
