//! The state of a manager's nodes and of a whole cluster, for operators.
//!
//! [`Manager::status`](crate::Manager::status) returns a [`Snapshot`] of one process's nodes. If
//! the members of a system serve theirs with
//! [`System::status_service`](crate::System::status_service), a [`ClusterStatus`] compares them:
//!
//! ```no_run
//! # async fn example(manager: gorums_runtime::Manager) -> std::process::ExitCode {
//! use std::process::ExitCode;
//! use std::time::Duration;
//!
//! use gorums_runtime::status::ClusterStatus;
//!
//! let cluster = ClusterStatus::query(&manager.configuration(), Duration::from_secs(2)).await;
//! print!("{cluster}");
//! if cluster.is_healthy() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
//! # }
//! ```
//!
//! Each row shows the connections that one member has opened:
//!
//! ```text
//! replica     1     2     3
//! 1           up    down  up
//! 2           up    up    up
//! 3           up    up    up
//! 1 cannot reach 2 (10.0.0.2:4000) for 12 s: Unavailable: connection refused
//! known to be up: 3 of 3 members, a majority
//! ```

mod cluster;
mod problem;
mod service;
mod snapshot;
mod table;
mod warnings;

pub use cluster::ClusterStatus;
pub use problem::Problem;
pub(crate) use problem::Problems;
pub use service::StatusService;
pub(crate) use service::service;
pub use snapshot::{NodeState, NodeStatus, Snapshot};
pub(crate) use warnings::MemberWarnings;
