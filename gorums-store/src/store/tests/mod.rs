//! Tests of whole clusters. They are inside the crate, so that they can keep the paused clock from
//! running ahead of the writer threads.

mod cluster;
mod guards;
mod handlers;
mod log;
mod names;
mod new_files;
mod rejected_files;
mod restarts;
mod snapshots;
mod stored_files;

pub(super) use log::Log;
