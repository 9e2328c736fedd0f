//! A linearizable key-value store with compare-and-set.
//!
//! Each key is a register of CASPaxos: Denis Rystsov, "CASPaxos: Replicated State Machines without
//! logs", 2018. The members are its acceptors, and each [`Client`] is a proposer.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
//! use gorums_service::Settings;
//!
//! let client = kv::Client::connect(Settings::from_env("KV")?).await?;
//! let is_owner = client.cas(b"locks/orders", None, Some(b"worker 7")).await?;
//! # Ok(())
//! # }
//! ```

mod acceptor;
mod client;
mod error;
mod proposer;

mod proto {
    #![allow(unreachable_pub, reason = "generated code in a private module")]
    gorums_runtime::include_proto!("kv");
}

use gorums_service::Service;

use acceptor::Acceptor;
pub use client::Client;
pub use error::{Cause, Error};
use proto::acceptors_gorums::AcceptorsReplicaServer;

/// The limit on the size of a key.
pub const MAX_KEY_BYTES: usize = 4 << 10;

/// The limit on the size of a value.
pub const MAX_VALUE_BYTES: usize = 1 << 20;

/// Returns the service that the members run.
pub fn service() -> Service {
    Service::new("kv", |tables| {
        Ok(AcceptorsReplicaServer::new(Acceptor::open(tables)?))
    })
}
