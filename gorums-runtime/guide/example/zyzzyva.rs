//! The responses that a client of Zyzzyva collects.
//!
//! The structs, and the modules of the service, are generated from this proto:
//!
//! ```proto
#![doc = include_str!("zyzzyva.proto")]
//! ```

include!("generated/zyzzyva.rs");

pub use zyzzyva_gorums::{
    ZyzzyvaConfiguration, ZyzzyvaQuorumSpec, ZyzzyvaReplica, ZyzzyvaReplicaServer,
};
