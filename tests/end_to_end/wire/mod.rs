//! The bytes on node streams.
//!
//! The reference messages were recorded from the Go implementation (relab/gorums 3241d25b, service
//! `proto.Storage`). They are written in hex, without the 5-byte gRPC prefix.

mod bad_responses;
mod bytes;
mod client;
mod client_extensions;
mod client_replies;
mod direct;
mod documentation;
mod go_goaway;
mod go_headers;
mod go_server;
mod go_streams;
mod hostile_node;
mod interoperability;
mod legacy_protocol;
pub(crate) mod message;
pub(crate) mod raw_client;
mod raw_server;
mod replica;
mod reverse;
mod server;
mod server_extensions;
mod server_headers;
mod server_keep_alive;
mod server_metadata;
mod server_numbers;
mod server_order;

use gorums_runtime::Manager;
use tests::golden::proto::storage_gorums::StorageConfiguration;
use tests::golden::proto::{ReadRequest, ReadResponse};
use tests::network::Network;

/// Returns a manager and a storage stub for the replicas `1..=replicas`.
async fn storage(network: &Network, replicas: u8) -> (Manager, StorageConfiguration) {
    let builder = network
        .manager(replicas)
        .default_timeout(std::time::Duration::MAX);
    let manager = builder.connect_lazy().await;
    let manager = manager.expect("a manager");
    let storage = StorageConfiguration::new(manager.configuration());
    (manager, storage)
}

/// A request to read `key`.
fn key(key: &str) -> ReadRequest {
    let key = key.to_string();
    ReadRequest { key }
}

/// A reply with `value`.
fn value(value: &str) -> ReadResponse {
    ReadResponse {
        ok: true,
        value: value.to_string(),
        time: None,
    }
}
