//! Draws a workload from a seed.

use fastrand::Rng;
use gorums_runtime::Transport;

const KIB: u32 = 1024;
const MIB: u32 = 1024 * KIB;

/// The time for which watches outrun their link.
const WRITING_MS: u32 = 10_000;

/// A client's link to a replica, and its activities.
#[derive(Debug)]
pub struct Workload {
    pub transport: Transport,
    pub megabits: u32,
    pub delay_ms: u32,
    pub activities: Vec<Activity>,
}

/// A series of calls.
#[derive(Clone, Copy, Debug)]
pub struct Activity {
    pub start_ms: u32,
    pub kind: Kind,
}

/// The calls of an activity.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// Streamed reads that start together.
    Scans {
        calls: u32,
        rows: u32,
        row_bytes: u32,
        timeout_ms: Option<u32>,
    },
    /// Endless downloads that the client cancels. The outcome is that of its next read.
    CancelledDownloads {
        calls: u32,
        row_bytes: u32,
        after_ms: u32,
    },
    /// Writes by another client, with a fast link. Their handler sends a row to every watch.
    Writes {
        calls: u32,
        interval_ms: u32,
        row_bytes: u32,
    },
    /// The outcome is that of their events, from the start of each write.
    Watches {
        calls: u32,
        writes: u32,
        interval_ms: u32,
    },
}

impl Workload {
    /// Returns the workload of `seed`.
    pub fn draw(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let transport = match rng.u8(..4) {
            0 => Transport::Grpc,
            _ => Transport::NodeStream,
        };
        let megabits = pick(rng, [20, 50, 100]);
        let delay_ms = pick(rng, [1, 1, 5, 20]);
        let bytes_per_ms = megabits * 1000 / 8;

        let activities = match rng.u8(..5) {
            0 | 1 => vec![scans(rng, bytes_per_ms)],
            2 => vec![scans(rng, bytes_per_ms), download(rng)],
            3 => vec![cancelled_downloads(rng)],
            _ => outrun_watches(rng, bytes_per_ms),
        };
        Self {
            transport,
            megabits,
            delay_ms,
            activities,
        }
    }
}

/// Draws a burst of scans. Their timeout, if any, is near the time that the link needs for all.
fn scans(rng: &mut Rng, bytes_per_ms: u32) -> Activity {
    let (max_calls, rows, row_bytes) = pick(
        rng,
        [
            (200, 50, 400),
            (150, 64, KIB),
            (100, 40, 4 * KIB),
            (60, 4, 64 * KIB),
            (30, 16, 64 * KIB),
        ],
    );
    let calls = rng.u32(max_calls / 3..=max_calls);

    let transfer_ms = calls * rows * row_bytes / bytes_per_ms;
    let timeout_ms = transfer_ms * rng.u32(70..150) / 100;
    Activity {
        start_ms: rng.u32(..500),
        kind: Kind::Scans {
            calls,
            rows,
            row_bytes,
            timeout_ms: rng.bool().then_some(timeout_ms),
        },
    }
}

/// Draws one long scan.
fn download(rng: &mut Rng) -> Activity {
    let row_bytes = 64 * KIB;
    Activity {
        start_ms: 0,
        kind: Kind::Scans {
            calls: 1,
            rows: pick(rng, [8, 12, 30]) * MIB / row_bytes,
            row_bytes,
            timeout_ms: None,
        },
    }
}

fn cancelled_downloads(rng: &mut Rng) -> Activity {
    Activity {
        start_ms: 0,
        kind: Kind::CancelledDownloads {
            calls: pick(rng, [1, 10, 40]),
            row_bytes: pick(rng, [16 * KIB, 64 * KIB, 256 * KIB]),
            after_ms: rng.u32(200..2000),
        },
    }
}

/// Draws watches, and writes whose events need up to 40 % more than the rate of the link.
fn outrun_watches(rng: &mut Rng, bytes_per_ms: u32) -> Vec<Activity> {
    let watches = pick(rng, [1, 1, 4]);
    let interval_ms = pick(rng, [10, 50]);
    let writes = WRITING_MS / interval_ms;
    let bytes_per_write = bytes_per_ms * interval_ms * rng.u32(105..=140) / 100;

    let kinds = [
        Kind::Writes {
            calls: writes,
            interval_ms,
            row_bytes: bytes_per_write / watches,
        },
        Kind::Watches {
            calls: watches,
            writes,
            interval_ms,
        },
    ];
    kinds.map(|kind| Activity { start_ms: 0, kind }).into()
}

fn pick<T: Copy, const N: usize>(rng: &mut Rng, choices: [T; N]) -> T {
    choices[rng.u32(..N as u32) as usize]
}
