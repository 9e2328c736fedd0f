//! Tests of `gorums-openraft` with a user's own types, on the example's log and state machine.

mod access;
mod cluster;
mod messages;
mod readme;
mod snapshots;
#[allow(
    dead_code,
    unreachable_pub,
    reason = "the example's library exports its items"
)]
#[path = "../../src/store.rs"]
mod store;

use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    Types:
        D = store::Put,
        R = Option<String>,
        NodeId = u16,
        Node = Site,
);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Site {
    endpoint: String,
}

impl gorums_openraft::Address for Site {
    fn address(&self) -> Option<String> {
        Some(self.endpoint.clone())
    }
}

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
