//! The rules by which a group's log changes the system's member list.
//!
//! All groups of a process share that list. Their logs can disagree, during a move or after a
//! typing error, so the list settles on the address at which a member answers.

use std::collections::BTreeMap;
use std::error::Error;
use std::iter::successors;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use gorums_runtime::errors::{ManagerError, TlsError};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Node, NodeId, System};
use tokio::time::Instant;

use crate::types::Address;
use crate::wire::aborted;

/// How long a member may be unreachable at another group's address before this group tries its own.
const OTHER_ADDRESS_TIMEOUT: Duration = Duration::from_secs(2);

/// One group's access to the system's member list.
pub(crate) struct Addresses {
    system: System,
    prefers_listed: bool,
    applied: Mutex<BTreeMap<NodeId, Applied>>,
}

/// An address that this group has put in the list.
struct Applied {
    address: String,
    /// Set while the member is listed at another address, and is not connected.
    unreachable_since: Option<Instant>,
}

impl Addresses {
    pub(crate) fn new(system: System, prefers_listed: bool) -> Self {
        Self {
            system,
            prefers_listed,
            applied: Mutex::default(),
        }
    }

    /// Returns the member `id`, and adds it to the list if it is unknown.
    pub(crate) fn get_or_add(&self, id: NodeId, node: &impl Address) -> Result<Node, Status> {
        let listed = self.system.manager().node(id);
        listed.or_else(|unknown| match node.address() {
            Some(address) => self.claim(id, &address).map_err(claim_error),
            None => Err(aborted(unknown)),
        })
    }

    /// Moves the member `id` to the log's address, if that address is new or the listed one fails.
    /// If the log's address is invalid or taken, the listed one stays.
    pub(crate) fn follow_log(&self, id: NodeId, node: &impl Address) {
        let Some(address) = node.address().filter(|_| !self.prefers_listed) else {
            return;
        };

        let mut applied = self.applied();
        let is_due = match applied.get_mut(&id) {
            Some(last) if last.address == address => self.has_other_address_failed(id, last),
            _ => true,
        };
        if is_due && self.claim(id, &address).is_ok() {
            let latest = Applied {
                address,
                unreachable_since: None,
            };
            applied.insert(id, latest);
        }
    }

    /// Forgets the members that have left the group. They stay in the list, for other groups.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.applied().retain(|id, _| is_member(*id));
    }

    fn has_other_address_failed(&self, id: NodeId, applied: &mut Applied) -> bool {
        let listed = self.system.manager().node(id);
        if self.system.connectivity().is_connected(id)
            || listed.is_ok_and(|node| node.address() == applied.address)
        {
            applied.unreachable_since = None;
            return false;
        }

        let since = applied.unreachable_since.get_or_insert_with(Instant::now);
        since.elapsed() >= OTHER_ADDRESS_TIMEOUT
    }

    /// Lists the member `id` at `address`, and removes a member that has been replaced there.
    fn claim(&self, id: NodeId, address: &str) -> Result<Node, ManagerError> {
        match self.system.ensure_member(id, address) {
            Err(ManagerError::DuplicateAddress { first, .. }) if self.is_replaced(first.id) => {
                // Another group may have removed the member meanwhile.
                let _ = self.system.remove_member(first.id);
                self.system.ensure_member(id, address)
            }
            result => result,
        }
    }

    /// Returns whether another process answers at the address of the member `id`. A lack of answers
    /// proves nothing, because the member may be restarting or cut off.
    fn is_replaced(&self, id: NodeId) -> bool {
        let mut nodes = self.system.connectivity().nodes().into_iter();
        let disconnected = nodes.find(|node| node.node_id == id && !node.is_connected);
        let failure = disconnected.and_then(|node| node.last_failure);
        failure.is_some_and(|failure| is_wrong_identity(&failure))
    }

    fn applied(&self) -> MutexGuard<'_, BTreeMap<NodeId, Applied>> {
        self.applied.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `FailedPrecondition` for a taken address, because a later attempt may find it free.
fn claim_error(error: ManagerError) -> Status {
    match error {
        ManagerError::DuplicateAddress { .. } => Status::failed_precondition(error.to_string()),
        _ => aborted(error),
    }
}

/// Returns whether a connection failed because of the identity in its headers or certificate.
fn is_wrong_identity(failure: &Status) -> bool {
    let mut causes = successors(failure.source(), |&cause| cause.source());
    failure.code() == Code::FailedPrecondition
        || causes.any(|cause| matches!(cause.downcast_ref(), Some(TlsError::WrongNode { .. })))
}
