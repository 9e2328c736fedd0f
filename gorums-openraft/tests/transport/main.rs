//! Tests of groups on a network in memory, with a user's own types and storage.

mod access;
mod addresses;
mod cluster;
mod disks;
mod elections;
mod encodings;
mod life;
mod messages;
mod network;
mod outages;
mod readme;
mod settings;
mod snapshots;
mod storage;
mod types;

use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
