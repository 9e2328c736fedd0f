//! The calls that a measurement makes.

use crate::args::Call;

pub(super) const REPLICAS: u16 = 3;
pub(super) const SMALL_PAYLOAD_BYTES: usize = 16;
pub(super) const LARGE_PAYLOAD_BYTES: usize = 64 * 1024;
pub(super) const CALLERS: [u32; 2] = [1, 64];

/// The calls of one measurement.
#[derive(Clone, Copy, Debug)]
pub(super) struct Workload {
    pub(super) call: Call,
    pub(super) payload: usize,
    pub(super) callers: u32,
}
