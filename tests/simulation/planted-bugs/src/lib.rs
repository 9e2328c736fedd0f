//! Tests of the simulator: small correct protocols with switches for well-known bugs.
//!
//! The simulator must find each bug within 1,000 seeds, and raise no alarm without one. It sees
//! only the clients' history.
//!
//! # What the simulator finds
//!
//! The three protocols have 19 bugs, and the simulator finds each one:
//!
//! ```sh
//! SEEDS=1000 cargo test --release -p planted-bugs bugs_are_found -- --nocapture
//! ```
//!
//! * **ABD register:** timestamps as versions, no write-back, reply before commit, reply to a
//!   repeated write during its commit, version and value in separate commits, sloppy quorum,
//!   ignored commit error, retried write.
//! * **Paxos:** wrong value adopted, accept does not raise the promise, promise not persisted,
//!   ballot reused after a restart.
//! * **Leased leader:** stale leader, dirty read, asynchronous replication, outdated leader, no
//!   allowance for drift, lease checked before a pause, grant forgotten in a restart.
//!
//! The examples also report facts on which replicas must agree, such as the leader of a term. They
//! have 38 planted flaws. The simulator finds 34 of them within 200 seeds, and each example's own
//! tests of its protocol core cover the others. Repeat this for each example:
//!
//! ```sh
//! SEEDS=200 cargo test --release -p raft simulation -- --nocapture
//! ```
//!
//! | Example | Found | Among them | Not found |
//! |---|---|---|---|
//! | `abd` | 6 of 6 | value shown before it is durable | |
//! | `raft` | 9 of 10 | truncation not persisted, figure 8 of the paper | `ReadWithoutRound` |
//! | `epaxos` | 10 of 12 | ballots unchecked | `AcceptedFirst`, `FastUnchecked` |
//! | `reconfigurable` | 9 of 10 | proposals committed too early | `OneCollect` |
//!
//! Without a bug, each of these seven protocols holds for 1,000 seeds.

#![cfg(test)]

mod abd;
mod lease;
mod paxos;
mod simulator;
mod support;

#[allow(unreachable_pub, dead_code, reason = "generated code")]
mod proto {
    gorums_runtime::include_proto!("protocols");
}
