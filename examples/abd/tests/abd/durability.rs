//! Durable state: crashes, and the detection of lost state.

use std::error::Error;

use harness::durability::DurabilityChecks;

use crate::stored_files::data;

const CHECKS: DurabilityChecks<'_> = DurabilityChecks {
    binary: env!("CARGO_BIN_EXE_abd"),
    write: "write greeting bye\n",
    read: "read greeting\n",
    derived_name: None,
    has_views: true,
};

#[test]
fn io_error_is_not_reported_as_damage() -> Result<(), Box<dyn Error>> {
    CHECKS.reports_io_errors(&data("format-2"))
}

#[test]
fn member_killed_while_creating_its_file_restarts() -> Result<(), Box<dyn Error>> {
    CHECKS.survives_a_kill_while_it_begins()
}

#[test]
fn member_with_lost_state_is_rejected() -> Result<(), Box<dyn Error>> {
    CHECKS.notices_lost_state("members replace")
}

#[test]
fn snapshot_of_a_running_member_is_rejected() -> Result<(), Box<dyn Error>> {
    CHECKS.notices_a_snapshot()
}

#[test]
fn deletion_of_all_files_loses_no_write() -> Result<(), Box<dyn Error>> {
    CHECKS.survives_the_deletion_of_all_files()
}

#[test]
fn member_restarts_only_with_another() -> Result<(), Box<dyn Error>> {
    CHECKS.restarts_only_with_another_member()
}
