//! Managers, their nodes and configurations.

mod addresses;
mod configuration;
mod connectivity;
mod manager;
mod moving_names;
mod node_errors;
mod pool;
mod stale_addresses;
mod stale_nodes;
mod watch;
