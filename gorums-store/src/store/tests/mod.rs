//! Tests of whole clusters. They are inside the crate, so that they can keep the paused clock from
//! running ahead of the writer threads.

mod cluster;
mod disk_ids;
mod epochs;
mod guards;
mod handlers;
mod log;
mod names;
mod new_files;
mod pauses;
mod rejected_files;
mod restarts;
mod snapshots;
mod stored_files;
mod unlisted_files;
mod view_records;

pub(super) use log::Log;
