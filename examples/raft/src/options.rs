//! Settings shared by all servers.

/// Timeouts, in ticks, and size limits.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The minimum election timeout. The actual timeout is random, up to twice as long.
    pub election_ticks: u32,
    /// The heartbeat interval.
    pub heartbeat_ticks: u32,
    /// The maximum size in bytes of an AppendEntries request with several entries. Also the size
    /// beyond which no more pairs are added to a snapshot in its first step.
    pub batch_bytes: usize,
    /// The bytes of entries in flight to one follower beyond which the leader waits.
    pub window_bytes: usize,
    /// The limit on non-empty AppendEntries requests in flight to one follower. Entries appended
    /// while the leader waits are batched into the next request.
    pub window_requests: usize,
    /// The number of applied entries in the log that triggers compaction, if they also take half
    /// as many bytes as the snapshot. At least the newer half is retained for lagging followers.
    pub compact_after: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            election_ticks: 10,
            heartbeat_ticks: 2,
            batch_bytes: 64 << 10,
            window_bytes: 1 << 20,
            window_requests: 4,
            compact_after: 1000,
        }
    }
}
