//! Durable state: old file formats, and the detection of lost state. The tests of `raft` have the other
//! procedures of a service without views.

use std::error::Error;
use std::path::{Path, PathBuf};

use harness::durability::DurabilityChecks;

const CHECKS: DurabilityChecks<'_> = DurabilityChecks {
    binary: env!("CARGO_BIN_EXE_epaxos"),
    write: "put greeting bye\n",
    read: "get greeting\n",
    derived_name: Some("epaxos:1,2,3"),
    has_views: false,
};

/// Returns a directory of stored files. Commit 1741eba wrote `format-1`, and ab29a1e `format-2`.
/// The others have the name of their release.
fn data(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name)
}

#[test]
fn files_of_format_1_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.goes_on_with_format_1(&data("format-1"))
}

#[test]
fn files_of_format_2_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("format-2"))
}

#[test]
fn files_of_0_1_2_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("0.1.2"))
}

#[test]
fn files_of_0_2_0_are_opened() -> Result<(), Box<dyn Error>> {
    CHECKS.opens_format_2(&data("0.2.0-closed"))?;
    CHECKS.opens_format_2(&data("0.2.0-killed"))
}

#[test]
fn upgraded_member_accepts_members_it_never_met() -> Result<(), Box<dyn Error>> {
    CHECKS.accepts_unknown_members(&data("format-1"))
}

#[test]
fn member_with_lost_state_is_rejected() -> Result<(), Box<dyn Error>> {
    CHECKS.notices_lost_state("start a new cluster")
}
