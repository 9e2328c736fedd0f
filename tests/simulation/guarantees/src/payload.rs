//! Pseudo-random payloads. They are slices of one pool, so that making and checking them is fast in
//! a debug build.

use std::sync::LazyLock;

use fastrand::Rng;

use crate::scenario::{Feature, Scenario, log_uniform};

const KIB: usize = 1024;

/// The default message size limit, less the other fields of a message.
const MAX_BYTES: usize = 4096 * KIB - 32;

/// Sizes at which the runtime or HTTP/2 pads, copies, batches or splits differently.
const MEDIUM_THRESHOLDS: [usize; 8] = [
    256,
    KIB,
    4 * KIB,
    16 * KIB,
    32 * KIB,
    64 * KIB,
    128 * KIB,
    256 * KIB,
];
const LARGE_THRESHOLDS: [usize; 3] = [1024 * KIB, 2048 * KIB, MAX_BYTES];

const OFFSETS: usize = 1024 * KIB;

pub(crate) static POOL: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut pool = vec![0; MAX_BYTES + OFFSETS];
    Rng::with_seed(0).fill(&mut pool);
    // Zeros make the payloads compressible.
    for chunk in pool.chunks_mut(64) {
        chunk[..16].fill(0);
    }
    pool
});

/// Returns the payload of the request at `index` in a call.
pub(crate) fn request(call: usize, index: usize, len: usize) -> &'static [u8] {
    slice(2 * call, index, len)
}

/// Returns the payload of the reply at `index` in a handler run.
pub(crate) fn reply(run: usize, index: usize, len: usize) -> &'static [u8] {
    slice(2 * run + 1, index, len)
}

fn slice(stream: usize, index: usize, len: usize) -> &'static [u8] {
    let offset = Rng::with_seed((stream as u64) << 32 | index as u64).usize(..OFFSETS);
    &POOL[offset..][..len]
}

/// The bytes that a run may still send. Bounds its processor time, and the time that a message can
/// queue on a link.
pub(crate) struct Budget(usize);

impl Budget {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        Self(if scenario.has(Feature::LargePayloads) {
            6 * MAX_BYTES
        } else {
            MAX_BYTES
        })
    }

    /// Draws the length of a payload that is sent `copies` times.
    pub(crate) fn draw(&mut self, scenario: &Scenario, copies: usize, rng: &mut Rng) -> usize {
        // Headers count towards some thresholds.
        let near =
            |sizes: &[usize], rng: &mut Rng| sizes[rng.usize(..sizes.len())] + 8 - rng.usize(..80);
        let len = if scenario.sometimes(Feature::LargePayloads, 2 * scenario.threshold_rarity, rng)
        {
            near(&LARGE_THRESHOLDS, rng).min(MAX_BYTES)
        } else if scenario.sometimes(Feature::MediumPayloads, scenario.threshold_rarity, rng) {
            near(&MEDIUM_THRESHOLDS, rng)
        } else if scenario.has(Feature::MediumPayloads) {
            log_uniform(64 * KIB, rng)
        } else {
            log_uniform(KIB, rng)
        };
        let len = if len * copies <= self.0 { len } else { 0 };
        self.0 -= len * copies;
        len
    }
}
