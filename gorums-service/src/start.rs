//! The parts from which a replica without views loads.

use std::cell::Cell;

use gorums_runtime::{NodeId, System};
use gorums_store::Disk;

use crate::OperatorCheck;

/// The start of a member [without views](crate::Service::without_views).
#[derive(Debug)]
pub struct Start<'a> {
    pub(crate) system: &'a System,
    pub(crate) disk: Disk,
    pub(crate) listed: &'a [NodeId],
    pub(crate) is_founder: bool,
    pub(crate) operators: OperatorCheck,
    pub(crate) is_only_voter: Cell<bool>,
}

impl Start<'_> {
    /// Returns the member's system. The system of a founder has the stored founders as its members,
    /// and that of any other member has the [peers](crate::Settings::peers).
    pub fn system(&self) -> &System {
        self.system
    }

    /// Returns the member's disk.
    pub fn disk(&self) -> Disk {
        self.disk.clone()
    }

    /// Returns whether the member's file stores founders. It does unless its first start was
    /// [`without_founders`](crate::Service::without_founders).
    pub fn is_founder(&self) -> bool {
        self.is_founder
    }

    /// Returns the ids of the [peers](crate::Settings::peers). A founder that is not among them has
    /// the address of this member's first start.
    pub fn listed_ids(&self) -> &[NodeId] {
        self.listed
    }

    /// Returns the check for requests that only an operator may make, such as a change of members.
    pub fn operators(&self) -> OperatorCheck {
        self.operators.clone()
    }

    /// Lets the member serve without waiting for another. Call it only if the stored state shows
    /// that the member is the only voter; see [`gorums_store::Store::start_alone`].
    pub fn declare_only_voter(&self) {
        self.is_only_voter.set(true);
    }
}
