//! Keeps the runtime's membership in sync with the log.

use gorums_runtime::System;
use harness::output;

use crate::raft::Raft;

/// Applies the log's configuration to the system. Former members stay until a configuration without
/// them is committed, because the leader may be one of them and must remain reachable.
#[derive(Debug)]
pub(crate) struct MemberFollower {
    system: System,
    /// The index of the last applied configuration, and whether it was committed.
    followed: Option<(u64, bool)>,
}

impl MemberFollower {
    pub(crate) fn new(system: System, raft: &Raft) -> Self {
        warn_of_overridden_addresses(&system, raft);

        // Without a snapshot, the initial members come from the caller, as the system's list does.
        let followed = raft.snapshot.is_none().then_some((0, true));
        Self { system, followed }
    }

    /// Updates the membership if the configuration has changed.
    pub(crate) fn update(&mut self, raft: &Raft) {
        let (index, members) = raft.log().configuration();
        let is_committed = *index <= raft.commit_index();
        let now = Some((*index, is_committed));
        // A joining server has no members yet, and keeps its list.
        if members.is_empty() || now == self.followed {
            return;
        }
        self.followed = now;

        let mut next = members.addresses();
        let before = self.system.configuration();
        for node in before.nodes() {
            let (id, address) = (node.id(), node.address());
            let is_needed = !is_committed || id == self.system.id();
            // A new member may reuse a removed member's address.
            let is_free = !next.values().any(|other| *other == address);
            if is_needed && is_free {
                next.entry(id).or_insert_with(|| address.to_owned());
            }
        }
        if let Err(error) = self.system.set_members(next) {
            output::warn(format_args!(
                "cannot update the connections to the members: {error}"
            ));
        }
    }
}

/// Warns of each address in the server's list that the log or a snapshot overrides. A copy of a
/// cluster would otherwise dial the original unnoticed.
fn warn_of_overridden_addresses(system: &System, raft: &Raft) {
    let stored = raft.members().addresses();
    // A founder's system also has the first addresses of the members that its list omits.
    let mut given = raft.listed.addresses();
    if given.is_empty() {
        let nodes = system.configuration();
        given.extend(nodes.nodes().map(|node| (node.id(), node.address())));
    }

    for (id, listed) in given {
        if let Some(address) = stored.get(&id)
            && *address != listed
            && id != system.id()
        {
            output::warn(format_args!(
                "warning: dialling member {id} at its stored address {address}, not at {listed}; \
                 correct --peers, or move the member with `members`"
            ));
        }
    }
}
