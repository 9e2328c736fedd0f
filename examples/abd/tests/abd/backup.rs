//! Backups and restores, with real processes.

use std::fs;

use gorums_faults::Failure;
use harness::runbook::Runbook;

use crate::site::{ABD, Site, assert_fails, success};

const RUNBOOK: Runbook<'_> = Runbook {
    binary: ABD,
    write: "write k",
    read: "read k",
    has_views: true,
};

#[test]
fn backup_is_restored_as_documented() -> Result<(), Failure> {
    RUNBOOK.restores_a_backup()
}

#[test]
fn drill_leaves_the_original_alone() -> Result<(), Failure> {
    RUNBOOK.drills_beside_the_original(None)
}

#[test]
fn start_with_an_old_file_is_corrected() -> Result<(), Failure> {
    RUNBOOK.recovers_from_a_start_with_an_old_file()
}

#[test]
fn member_exits_after_a_failed_write() -> Result<(), Failure> {
    RUNBOOK.exits_after_a_failed_write()
}

#[test]
fn copies_made_one_at_a_time_are_restored() -> Result<(), Failure> {
    RUNBOOK.restores_copies_made_one_at_a_time()
}

#[test]
fn reads_repair_copies_from_different_times() -> Result<(), Failure> {
    RUNBOOK.repairs_registers_from_different_times()
}

/// Returns a killed cluster whose members 1 and 2 have the value "saved", and whose third file is
/// lost.
fn two_files_of_three() -> Site {
    let mut site = Site::found();
    site.kill(3);
    fs::remove_file(site.dir.path().join("3.redb")).expect("it has a file");
    success(site.client("write k saved\n"));

    site.kill(1);
    site.kill(2);
    site
}

#[test]
fn files_of_a_majority_are_restored() {
    let mut site = two_files_of_three();
    let restore = "restore 1.redb 2.redb --accept-unclosed";
    let restored = success(site.run(restore, ""));
    assert!(restored.contains("member 3 has no file"), "{restored}");

    site.replicas.restart_all().expect("they serve");
    success(site.members("replace 3"));
    site.kill(1);
    assert_eq!(success(site.client("read k\n")), "saved\n");
}

#[test]
fn file_of_a_minority_is_restored_only_on_request() {
    let site = two_files_of_three();
    let restore = "restore 1.redb --accept-unclosed";
    assert_fails(site.run(restore, ""), "--accept-lost-writes");
    success(site.run(&format!("{restore} --accept-lost-writes"), ""));

    let _member = site.start_alone();
    assert_eq!(success(site.members("")), "view 2: 1=unix:1.sock\n");
    assert_eq!(success(site.client("read k\n")), "saved\n");
}
