//! The rules by which a group's log changes the system's member list.
//!
//! All groups of a process share that list. They can disagree with it and with each other, during a
//! move or after a typing error, so the list settles on the address at which a member answers.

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

/// How long a member has to connect at one of two addresses, before the other gets its turn.
const TRIAL_PERIOD: Duration = Duration::from_secs(2);

/// The possible addresses of one member.
struct Candidates {
    /// The log's address.
    logged: String,
    /// The list's latest other address, until the member has answered at the log's.
    fallback: Option<String>,
    /// The listed address, as last seen.
    on_trial: String,
    trial_start: Instant,
}

impl Candidates {
    fn new(logged: String, fallback: Option<String>) -> Self {
        Self {
            on_trial: logged.clone(),
            trial_start: Instant::now(),
            logged,
            fallback,
        }
    }

    /// Observes the member, and returns the other address if the `listed` one has failed its trial.
    fn next(&mut self, listed: String, is_connected: bool) -> Option<&str> {
        let is_logged = listed == self.logged;
        if !is_logged {
            self.fallback = Some(listed.clone());
        }

        // Another group, or the user, may have changed the address.
        if listed != self.on_trial {
            self.on_trial = listed;
            self.trial_start = Instant::now();
        }
        if self.trial_start.elapsed() < TRIAL_PERIOD {
            return None;
        }

        self.trial_start = Instant::now();
        if is_connected {
            self.fallback.take_if(|_| is_logged);
            None
        } else if is_logged {
            self.fallback.as_deref()
        } else {
            Some(&self.logged)
        }
    }
}

type Members = BTreeMap<NodeId, Candidates>;

/// One group's access to the system's member list.
pub(crate) struct Addresses {
    system: System,
    /// The members whose address this group has put in the list.
    members: Mutex<Members>,
}

impl Addresses {
    pub(crate) fn new(system: System) -> Self {
        Self {
            system,
            members: Mutex::default(),
        }
    }

    /// Returns the member `id`, and adds it to the list if it is unknown.
    pub(crate) fn get_or_add(&self, id: NodeId, node: &impl Address) -> Result<Node, Status> {
        let listed = self.system.manager().node(id);
        listed.or_else(|unknown| {
            let address = node.address().ok_or_else(|| aborted(unknown))?;
            let claimed = self.claim(&mut self.members(), id, &address);
            claimed.map_err(claim_error)
        })
    }

    /// Lists the member `id` at the log's address, if that is new. While the member does not
    /// connect, later calls alternate between that address and the one that the list had.
    pub(crate) fn follow_log(&self, id: NodeId, node: &impl Address) {
        let Some(logged) = node.address() else {
            return;
        };
        let listed = self.system.manager().node(id).ok();
        let listed = listed.map(|node| node.address());
        let mut members = self.members();

        // A process knows its own address at its start, so only later changes apply.
        if id == self.system.id() {
            let initial = || Candidates::new(logged.clone(), None);
            members.entry(id).or_insert_with(initial);
        }

        // An invalid or taken address stays new, so the next call tries it again.
        let is_new = members.get(&id).is_none_or(|known| known.logged != logged);
        if is_new && self.claim(&mut members, id, &logged).is_ok() {
            let earlier = members.remove(&id).and_then(|known| known.fallback);
            members.insert(id, Candidates::new(logged, earlier.or(listed)));
            return;
        }

        let is_connected = id == self.system.id() || self.system.connectivity().is_connected(id);
        if let Some(candidates) = members.get_mut(&id)
            && let Some(listed) = listed
            && let Some(next) = candidates.next(listed, is_connected)
        {
            // If the address is taken, the listed one gets another trial.
            let _ = self.system.ensure_member(id, next);
        }
    }

    /// Forgets the members that have left the group. They stay in the list, for other groups.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.members().retain(|id, _| is_member(*id));
    }

    /// Lists the member `id` at `address`, and removes a member that has been replaced there.
    fn claim(
        &self,
        members: &mut Members,
        id: NodeId,
        address: &str,
    ) -> Result<Node, ManagerError> {
        match self.system.ensure_member(id, address) {
            Err(ManagerError::DuplicateAddress { first, .. }) if self.is_replaced(first.id) => {
                // Another group may have removed the member meanwhile.
                let _ = self.system.remove_member(first.id);
                members.remove(&first.id);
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

    fn members(&self) -> MutexGuard<'_, Members> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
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
