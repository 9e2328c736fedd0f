//! The choice between the addresses in a server's list and those in its snapshot.

use gorums_runtime::NodeId;
use raft::proto::entry::Payload;
use raft::proto::{AppendEntriesRequest, Entry, Snapshot};
use raft::{EntryId, Members, Options, Raft, Stored, Write};

const LEADER: NodeId = NodeId::new(1);

fn members(host: &str) -> Members {
    Members::new((1..=3).map(|id| (NodeId::new(id), format!("{host}:{id}"))))
}

fn follower(listed: Members, snapshot: Option<Snapshot>) -> Raft {
    let options = Options {
        compact_after: 4,
        ..Options::default()
    };
    let start = snapshot.as_ref().map(|snapshot| EntryId {
        index: snapshot.last_included_index,
        term: snapshot.last_included_term,
    });
    let stored = Stored {
        start: start.unwrap_or_default(),
        snapshot,
        ..Stored::default()
    };
    Raft::new(NodeId::new(2), listed, options, stored, 0).expect("a valid state")
}

/// Commits `first`, and then opens sessions until the server takes a snapshot.
fn next_snapshot(raft: &mut Raft, mut first: Option<Payload>) -> Snapshot {
    loop {
        let last = raft.log().last();
        let entry = Entry {
            index: last.index + 1,
            term: 1,
            payload: first.take().or(Some(Payload::Register(()))),
        };
        let request = AppendEntriesRequest {
            term: 1,
            prev_log_index: last.index,
            prev_log_term: last.term,
            leader_commit: entry.index,
            entries: vec![entry],
        };
        raft.on_append_entries(LEADER, request)
            .expect("a valid request");

        for write in raft.take_output().writes {
            if let Write::Snapshot(snapshot) = write {
                return Snapshot::clone(&snapshot);
            }
        }
    }
}

/// Returns a server that has restarted with `snapshot`, and one that has received it.
fn holders(snapshot: &Snapshot, host: &str) -> [Raft; 2] {
    let restarted = follower(members(host), Some(snapshot.clone()));

    let mut receiver = follower(members(host), None);
    let installed = receiver.on_install_snapshot(LEADER, 1, snapshot.clone());
    installed.expect("a valid snapshot");
    let _ = receiver.take_output();

    [restarted, receiver]
}

#[test]
fn listed_addresses_apply_after_any_number_of_snapshots() {
    let first = next_snapshot(&mut follower(members("a"), None), None);
    for mut raft in holders(&first, "b") {
        assert_eq!(raft.members(), &members("b"));

        let second = next_snapshot(&mut raft, None);
        for raft in holders(&second, "c") {
            assert_eq!(raft.members(), &members("c"));
        }
    }
}

#[test]
fn list_does_not_change_the_ids_in_a_snapshot() {
    let snapshot = next_snapshot(&mut follower(members("a"), None), None);
    let listed = Members::new([2, 4].map(|id| (NodeId::new(id), format!("a:{id}"))));
    assert_eq!(follower(listed, Some(snapshot)).members(), &members("a"));
}

#[test]
fn stored_addresses_apply_after_a_membership_change_or_without_the_mark() {
    let change = Payload::Configuration((&members("a")).into());
    let changed = next_snapshot(&mut follower(members("a"), None), Some(change));
    let unmarked = Snapshot {
        data: Vec::new(),
        ..changed.clone()
    };

    for first in [changed, unmarked] {
        for mut raft in holders(&first, "b") {
            let second = next_snapshot(&mut raft, None);
            for raft in holders(&second, "c") {
                assert_eq!(raft.members(), &members("a"));
            }
        }
    }
}
