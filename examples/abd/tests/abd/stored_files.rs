//! The files of earlier formats and releases.

use std::fs;
use std::path::{Path, PathBuf};

use harness::durability::unpack;

use crate::site::{Site, assert_fails, success};

/// Returns a directory of stored files. Commit 1741eba wrote `format-1`, and ab29a1e `format-2`.
/// The commit that added `format-3` wrote it. The others have the name of their release.
///
/// Each also holds `read.script`, and in `read.expected` its output at that time.
pub(crate) fn data(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name)
}

fn start(name: &str) -> Site {
    Site::start(unpack(&data(name)).expect("the files are stored"))
}

#[track_caller]
fn assert_whole(site: &Site, name: &str) {
    let read = |file| fs::read_to_string(data(name).join(file)).expect("it is stored");
    assert_eq!(
        success(site.client(&read("read.script"))),
        read("read.expected")
    );
}

/// Replaces members 3 and 2, and reads the registers from their new files alone.
fn assert_whole_after_replacements(site: &mut Site, name: &str) {
    for id in [3, 2] {
        site.wipe(id);
        success(site.members(&format!("replace {id}")));
    }

    site.kill(1);
    assert_whole(site, name);
}

/// Takes the files `name`, which have no view, through `init`, a restart and replacements.
fn upgrade(name: &str) {
    let mut site = start(name);
    assert_whole(&site, name);
    assert_eq!(success(site.client("write before init\n")), "written\n");

    success(site.members("init"));
    assert_whole(&site, name);

    for id in 1..=3 {
        site.kill(id);
    }
    site.replicas.restart_all().expect("they serve");
    assert_whole(&site, name);

    assert_whole_after_replacements(&mut site, name);
    assert_eq!(success(site.client("read before\n")), "init\n");
}

#[test]
fn files_of_format_1_are_read_before_and_after_init() {
    upgrade("format-1");
}

#[test]
fn files_of_format_2_are_read_before_and_after_init() {
    upgrade("format-2");
}

#[test]
fn files_of_0_1_2_are_read_before_and_after_init() {
    upgrade("0.1.2");
}

#[test]
fn files_of_format_3_keep_their_view_and_their_registers() {
    let mut site = start("format-3");
    let view = "view 3: 1=unix:1.sock,2=unix:2.sock,3=unix:3.sock\n";
    assert_eq!(success(site.members("")), view);
    assert_whole(&site, "format-3");

    assert_whole_after_replacements(&mut site, "format-3");
}

#[test]
fn files_of_0_2_0_keep_their_view_and_their_registers() {
    for name in ["0.2.0-closed", "0.2.0-killed"] {
        let mut site = start(name);
        let view = "view 1: 1=unix:1.sock,2=unix:2.sock,3=unix:3.sock\n";
        assert_eq!(success(site.members("")), view);
        assert_whole(&site, name);

        assert_whole_after_replacements(&mut site, name);
    }
}

#[test]
fn short_list_is_refused_before_init() {
    let site = start("0.1.2");
    let client = "client --peers 1=unix:1.sock --cluster test --timeout 10000";
    assert_fails(site.run(client, "write greeting lost\n"), "leaves out 2, 3");
    assert_whole(&site, "0.1.2");
}

#[test]
fn member_that_is_wiped_before_init_needs_a_replacement() {
    let mut site = start("0.1.2");
    site.wipe(3);
    assert_fails(site.members("init"), "use `replace`");

    assert_whole_after_replacements(&mut site, "0.1.2");
}

#[test]
fn files_without_a_view_are_restored_without_peers() {
    let mut site = start("0.1.2");
    for id in 1..=3 {
        site.kill(id);
    }

    let restored = success(site.run("restore 1.redb 2.redb 3.redb --accept-unclosed", ""));
    assert!(restored.contains("the files are ready"), "{restored}");

    site.replicas.restart_all().expect("they serve");
    assert_whole(&site, "0.1.2");
}
