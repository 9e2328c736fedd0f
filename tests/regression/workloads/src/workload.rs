//! Draws a workload from a seed.

use fastrand::Rng;
use gorums_runtime::Transport;

const KIB: u32 = 1024;
const MIB: u32 = 1024 * KIB;

/// The time for which paced activities make calls.
const PACED_MS: u32 = 5000;

/// Replicas, clients and their activities.
#[derive(Debug)]
pub struct Workload {
    pub seed: u64,
    pub transport: Transport,
    /// Calls to a single node go to the first replica.
    pub replicas: usize,
    pub memory_budget_mib: usize,
    pub clients: Vec<Client>,
    pub activities: Vec<Activity>,
    pub freeze: Option<Freeze>,
}

/// A manager, with a link of its own to each replica.
#[derive(Clone, Copy, Debug)]
pub struct Client {
    /// The last byte of its IP address.
    pub host: u8,
    pub megabits: u32,
    pub delay_ms: u32,
}

/// A period in which a process neither sends nor receives.
#[derive(Clone, Copy, Debug)]
pub struct Freeze {
    pub process: Process,
    pub start_ms: u32,
    pub duration_ms: u32,
}

/// The index of a client or replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Process {
    Client(usize),
    Replica(usize),
}

/// A series of calls by one client.
#[derive(Clone, Copy, Debug)]
pub struct Activity {
    pub client: usize,
    pub start_ms: u32,
    pub kind: Kind,
}

/// Calls at a fixed interval, which do not wait for each other.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    pub calls: u32,
    pub interval_ms: u32,
    pub timeout_ms: Option<u32>,
}

/// The calls of an activity.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    SmallCalls {
        pace: Pace,
    },
    Heartbeats {
        pace: Pace,
        has_lane: bool,
    },
    OneWay {
        pace: Pace,
        bytes: u32,
    },
    SlowCalls {
        pace: Pace,
        work_ms: u32,
        has_semaphore: bool,
    },
    Reads {
        calls: u32,
        in_flight: u32,
        bytes: u32,
        work_ms: u32,
        is_ordered: bool,
    },
    Writes {
        calls: u32,
        in_flight: u32,
        bytes: u32,
    },
    Downloads {
        calls: u32,
        chunks: u32,
        bytes: u32,
    },
    Upload {
        chunks: u32,
        bytes: u32,
    },
    /// A read of `bytes`, then long polls of the same method, and then the write that wakes them.
    /// The latency counts from that write.
    LongPolls {
        polls: u32,
        bytes: u32,
        work_ms: u32,
    },
    /// Writes whose handler sends an event of `bytes` to every watch.
    Publish {
        pace: Pace,
        bytes: u32,
    },
    /// The latency counts from the start of each event's write.
    Watches {
        watches: u32,
        writes: Pace,
    },
    QuorumCalls {
        pace: Pace,
        bytes: u32,
        reply_bytes: u32,
    },
    NestedCalls {
        pace: Pace,
        bytes: u32,
    },
    HedgedCalls {
        pace: Pace,
        work_ms: u32,
    },
}

impl Workload {
    /// Returns the workload of `seed`.
    pub fn draw(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let transport = pick(
            rng,
            [
                Transport::NodeStream,
                Transport::NodeStream,
                Transport::Grpc,
            ],
        );
        let (replicas, is_cold_start) = (pick(rng, [1, 1, 3]), rng.u8(..12) == 0);
        let shares_host = rng.u8(..if is_cold_start { 2 } else { 4 }) == 0;
        let clients = Vec::from_iter((0..rng.u8(1..=4)).map(|number| Client {
            host: if shares_host { 0 } else { number },
            megabits: pick(rng, [100, 200, 1000]),
            delay_ms: pick(rng, [1, 1, 5, 20]),
        }));
        let mut activities = Vec::new();
        if is_cold_start {
            // All clients load the same data as they start.
            let kind = Kind::Reads {
                calls: 50,
                in_flight: 50,
                bytes: MIB,
                work_ms: pick(rng, [10, 300]),
                is_ordered: false,
            };
            activities.extend((0..clients.len()).map(|client| Activity {
                client,
                start_ms: 0,
                kind,
            }));
        }
        for client in 0..clients.len() {
            for _ in 0..rng.u8(1..=3) {
                let kind = match rng.u8(..8) {
                    0..3 => bulk(rng),
                    3..6 if replicas > 1 => replicated(rng),
                    _ => interactive(rng),
                };
                activities.push(Activity {
                    client,
                    start_ms: rng.u32(..2000),
                    kind,
                });
            }
        }
        if rng.u8(..3) == 0 {
            activities.extend(feed(rng, clients.len()));
        }
        let freeze = (rng.u8(..3) == 0).then(|| Freeze {
            process: match rng.u8(..3) {
                0 => Process::Replica(rng.u32(..replicas as u32) as usize),
                _ => Process::Client(rng.u32(..clients.len() as u32) as usize),
            },
            start_ms: rng.u32(200..2000),
            duration_ms: rng.u32(1000..=4000),
        });
        let memory_budget_mib = pick(rng, [256, 1024, 1024, 1024]);
        Self {
            seed,
            transport,
            replicas,
            memory_budget_mib,
            clients,
            activities,
            freeze,
        }
    }
}

/// Draws a transfer that takes as much of its link as it can get.
fn bulk(rng: &mut Rng) -> Kind {
    let bytes = pick(
        rng,
        [200, 4 * KIB, 64 * KIB, 64 * KIB, 256 * KIB, MIB, 3 * MIB],
    );
    let messages = (pick(rng, [6, 12, 24, 50, 80]) * MIB / bytes).min(1000);
    let calls = messages.min(300);
    let in_flight = pick(rng, [8, calls, calls]);
    match rng.u8(..8) {
        0 => Kind::Reads {
            calls,
            in_flight,
            bytes,
            work_ms: 0,
            is_ordered: true,
        },
        1 | 2 => Kind::Reads {
            calls,
            in_flight,
            bytes,
            work_ms: pick(rng, [0, 10, 10, 300]),
            is_ordered: false,
        },
        3 => Kind::Writes {
            calls,
            in_flight,
            bytes,
        },
        4 => Kind::Upload {
            chunks: calls,
            bytes,
        },
        5 => Kind::Downloads {
            calls: 40,
            chunks: rng.u32(10..40),
            bytes: 64 * KIB,
        },
        _ => {
            let calls = pick(rng, [1, 4, 40]).min(messages);
            Kind::Downloads {
                calls,
                chunks: messages / calls,
                bytes,
            }
        }
    }
}

/// Draws calls to one replica that need little bandwidth.
fn interactive(rng: &mut Rng) -> Kind {
    match rng.u8(..8) {
        0..3 => Kind::SmallCalls {
            pace: pace(pick(rng, [30, 100]), Some(1000)),
        },
        3 => Kind::Heartbeats {
            pace: pace(100, Some(500)),
            has_lane: rng.bool(),
        },
        4 => Kind::OneWay {
            pace: pace(50, None),
            bytes: pick(rng, [200, 16 * KIB]),
        },
        5 | 6 => Kind::SlowCalls {
            pace: pace(pick(rng, [40, 100]), pick(rng, [None, Some(2000)])),
            work_ms: pick(rng, [20, 100, 600]),
            has_semaphore: rng.bool(),
        },
        _ => Kind::LongPolls {
            polls: pick(rng, [10, 100]),
            bytes: pick(rng, [200, MIB, 3 * MIB]),
            work_ms: pick(rng, [10, 600]),
        },
    }
}

/// Draws calls that involve all replicas.
fn replicated(rng: &mut Rng) -> Kind {
    let bytes = pick(rng, [200, 4 * KIB, 64 * KIB]);
    match rng.u8(..3) {
        0 => {
            let (bytes, reply_bytes) = pick(rng, [(bytes, 0), (0, bytes)]);
            Kind::QuorumCalls {
                pace: pace(100, Some(1000)),
                bytes,
                reply_bytes,
            }
        }
        1 => Kind::NestedCalls {
            pace: pace(100, Some(2000)),
            bytes,
        },
        _ => {
            let work_ms = pick(rng, [2, 100, 1500]);
            let timeout_ms = pick(rng, [None, Some(1000 + 4 * work_ms)]);
            let interval_ms = pick(rng, [100, 100 + work_ms]);
            Kind::HedgedCalls {
                pace: Pace {
                    calls: 50,
                    interval_ms,
                    timeout_ms,
                },
                work_ms,
            }
        }
    }
}

/// Draws a writer, and the watches that its handler feeds.
fn feed(rng: &mut Rng, clients: usize) -> Vec<Activity> {
    let (bytes, interval_ms, max_watches) = pick(
        rng,
        [
            (200, 20, 10),
            (4 * KIB, 20, 10),
            (32 * KIB, 10, 1),
            (32 * KIB, 50, 4),
            (256 * KIB, 200, 2),
        ],
    );
    let (pace, start_ms) = (pace(interval_ms, Some(1000)), 0);
    let [writer, watcher] = [(); 2].map(|()| rng.u32(..clients as u32) as usize);
    let mut activities = vec![Activity {
        client: writer,
        start_ms,
        kind: Kind::Publish { pace, bytes },
    }];
    for client in 0..clients {
        if client == watcher || rng.bool() {
            let kind = Kind::Watches {
                watches: pick(rng, [1, max_watches]),
                writes: pace,
            };
            activities.push(Activity {
                client,
                start_ms,
                kind,
            });
        }
    }
    activities
}

fn pace(interval_ms: u32, timeout_ms: Option<u32>) -> Pace {
    Pace {
        calls: PACED_MS / interval_ms,
        interval_ms,
        timeout_ms,
    }
}

fn pick<T: Copy, const N: usize>(rng: &mut Rng, choices: [T; N]) -> T {
    choices[rng.u32(..N as u32) as usize]
}
