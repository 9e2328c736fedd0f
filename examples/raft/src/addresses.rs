//! The addresses of the initial members, which come from each server's list and not from the log.
//!
//! The initial configuration has no entry, so its index is 0. A snapshot of it carries a mark, and
//! the index stays 0 when a server loads or installs that snapshot.

use crate::configuration::Members;
use crate::proto::Snapshot;

/// The start of the data in a snapshot of the initial configuration: the reserved field 3 of
/// `State`, set to `true`. A stored snapshot without this mark keeps its own addresses.
pub(crate) const INITIAL_MEMBERS_MARK: [u8; 2] = [3 << 3, 1];

impl Snapshot {
    /// Returns the snapshot's members, and the index that the log gives them.
    pub(crate) fn members(&self) -> (u64, Members) {
        let members = self.configuration.clone().unwrap_or_default().into();
        if self.has_initial_members() {
            (0, members)
        } else {
            (self.last_included_index, members)
        }
    }

    /// Gives the members their `listed` addresses, unless a membership change has set them.
    pub(crate) fn with_addresses(mut self, listed: &Members) -> Self {
        if self.has_initial_members()
            && let Some(configuration) = &mut self.configuration
        {
            let addresses = listed.addresses();
            for member in &mut configuration.members {
                if let Some(address) = addresses.get(&member.id.into()) {
                    member.address.clone_from(address);
                }
            }
        }
        self
    }

    fn has_initial_members(&self) -> bool {
        self.data.starts_with(&INITIAL_MEMBERS_MARK)
    }
}
