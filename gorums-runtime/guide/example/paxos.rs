//! The first phase of Paxos, whose result is a Rust type.
//!
//! The structs, and the modules of the service, are generated from this proto:
//!
//! ```proto
#![doc = include_str!("paxos.proto")]
//! ```

include!("generated/paxos.rs");

pub use paxos_gorums::{PaxosConfiguration, PaxosQuorumSpec, PaxosReplica, PaxosReplicaServer};
