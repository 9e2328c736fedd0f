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

/// The number of addresses that take turns while a member does not connect.
const MAX_CANDIDATES: usize = 8;

/// The possible addresses of one member.
struct Candidates {
    /// The log's address.
    logged: String,
    /// The latest address that has passed a trial, or else the first that the list had.
    trusted: String,
    /// The addresses in the order of their next trials: the two above, and those that the user or
    /// other groups have listed since the last success. An address moves to the end when it is
    /// listed, so that all groups agree on the order.
    turns: Vec<String>,
    /// The listed address, as last seen.
    on_trial: String,
    trial_start: Instant,
}

impl Candidates {
    fn new(logged: String, listed: String) -> Self {
        Self {
            turns: vec![listed.clone(), logged.clone()],
            logged,
            trusted: listed.clone(),
            on_trial: listed,
            trial_start: Instant::now(),
        }
    }

    fn set_logged(&mut self, logged: &str) {
        if self.logged != self.trusted {
            self.turns.retain(|address| *address != self.logged);
        }
        self.logged = logged.to_owned();
        self.enqueue(logged);
    }

    /// Gives `address` the last turn.
    fn enqueue(&mut self, address: &str) {
        self.turns.retain(|other| other != address);
        self.turns.push(address.to_owned());

        let is_dispensable = |other: &String| *other != self.trusted && *other != self.logged;
        if self.turns.len() > MAX_CANDIDATES
            && let Some(index) = self.turns.iter().position(is_dispensable)
        {
            self.turns.remove(index);
        }
    }

    /// Returns the likeliest address, if another process answers at the `listed` one.
    fn alternative(&self, listed: &str) -> Option<String> {
        [&self.trusted, &self.logged]
            .into_iter()
            .chain(&self.turns)
            .find(|address| *address != listed)
            .cloned()
    }

    /// Observes the member, and returns another address if the `listed` one has failed its trial.
    fn observe(&mut self, listed: &str, is_connected: bool) -> Option<String> {
        if listed != self.on_trial {
            self.on_trial = listed.to_owned();
            self.trial_start = Instant::now();
            self.enqueue(listed);
        }
        if self.trial_start.elapsed() < TRIAL_PERIOD {
            return None;
        }

        if is_connected {
            *self = Self::new(self.logged.clone(), listed.to_owned());
            return None;
        }

        // An address that the list refuses must also use up its turn.
        self.trial_start = Instant::now();
        let next = self
            .turns
            .iter()
            .find(|address| *address != listed)?
            .clone();
        self.enqueue(&next);
        Some(next)
    }
}

type Members = BTreeMap<NodeId, Candidates>;

/// One group's access to the system's member list.
pub(crate) struct Addresses {
    system: System,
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
        let address = match self.system.manager().node(id) {
            Ok(listed) => return Ok(listed),
            Err(unknown) => node.address().ok_or_else(|| aborted(unknown))?,
        };

        let claimed = self.claim(&mut self.members(), id, &address);
        claimed.map_err(claim_error)
    }

    /// Adds the member `id` to the list, or moves it if the log has changed its address. While the
    /// member does not connect, later calls try its possible addresses in turn.
    pub(crate) fn follow_log(&self, id: NodeId, node: &impl Address) {
        let Some(logged) = node.address() else {
            return;
        };
        let mut members = self.members();

        let Ok(listed) = self.system.manager().node(id).map(|node| node.address()) else {
            // A member that was removed stays out, until the log moves it.
            if members.get(&id).is_none_or(|known| known.logged != logged) {
                let _ = self.claim(&mut members, id, &logged);
            }
            return;
        };

        // After a start, the list may be newer than the log, so it gets the first trial.
        let candidates = members
            .entry(id)
            .or_insert_with(|| Candidates::new(logged.clone(), listed.clone()));

        let next = if candidates.logged != logged {
            candidates.set_logged(&logged);
            // A typing error must not block another member's return to its trusted address.
            let is_taken = members
                .iter()
                .any(|(other_id, other)| *other_id != id && other.trusted == logged);
            if is_taken { None } else { Some(logged) }
        } else if id == self.system.id() {
            // Calls to this process bypass the network, so they test no address.
            None
        } else {
            candidates.observe(&listed, self.system.connectivity().is_connected(id))
        };

        if let Some(address) = next {
            // If the address is invalid or taken, the listed one gets another trial.
            let _ = self.claim(&mut members, id, &address);
        }
    }

    /// Returns whether each other member has only one possible address.
    pub(crate) fn are_settled(&self) -> bool {
        self.members().iter().all(|(id, candidates)| {
            let mut turns = candidates.turns.iter();
            *id == self.system.id() || turns.all(|address| *address == candidates.trusted)
        })
    }

    /// Forgets the members that have left the group. They stay in the list, for other groups.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.members().retain(|id, _| is_member(*id));
    }

    /// Lists the member `id` at `address`. A member that has been replaced there moves to its
    /// alternative, or else leaves the list.
    fn claim(
        &self,
        members: &mut Members,
        id: NodeId,
        address: &str,
    ) -> Result<Node, ManagerError> {
        let holder = match self.system.ensure_member(id, address) {
            Err(ManagerError::DuplicateAddress { first, .. }) if self.is_replaced(first.id) => {
                first.id
            }
            result => return result,
        };

        let candidates = members.get(&holder);
        let alternative = candidates.and_then(|candidates| candidates.alternative(address));
        let has_moved = match alternative {
            Some(alternative) => self.system.ensure_member(holder, &alternative).is_ok(),
            None => false,
        };
        if !has_moved {
            // Another group may have removed the member meanwhile.
            let _ = self.system.remove_member(holder);
            members.remove(&holder);
        }

        self.system.ensure_member(id, address)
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
