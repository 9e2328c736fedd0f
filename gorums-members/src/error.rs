//! The errors of members, clients and operators.

use std::fmt::Display;

use gorums_runtime::errors::{ManagerError, NodeError, QuorumCallError};
use gorums_runtime::tonic::Status;
use gorums_store::DiskError;

use crate::proto::State;
use crate::{BoxError, View};

/// The reason why a [`Member`](crate::Member) or its [`Tables`](crate::Tables) cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The disk cannot be read, or stores no views.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The stored view is not valid.
    #[error("the stored view is damaged: {0}; replace this member's disk")]
    Damaged(String),
    /// The system does not accept the members of the stored view.
    #[error("cannot use the members of the stored view: {0}")]
    Members(#[from] ManagerError),
    /// One prefix starts with another, so a key could belong to both.
    #[error(
        "the prefixes \"{0}\" and \"{1}\" overlap; choose prefixes of which neither starts with the other"
    )]
    Overlap(String, String),
    /// A stored state is not a message of its table's type.
    #[error(
        "cannot decode the state of the stored key \"{key}\": {reason}; check the type and the prefix of its table"
    )]
    #[non_exhaustive]
    Undecodable {
        /// The start of the key, with its prefix.
        key: String,
        /// The decoder's error.
        reason: String,
    },
    /// Stored keys belong to no table and to no local prefix.
    #[error(
        "no table has the stored key \"{first}\" ({count} such keys in all), so a change of members \
         would lose it; open its table, or declare its prefix with `Tables::local`"
    )]
    #[non_exhaustive]
    StrayKeys {
        /// The start of the first such key.
        first: String,
        /// The number of such keys.
        count: usize,
    },
    /// The program has opened no table.
    #[error("the member has no table; call `Tables::open` before `Member::with_tables`")]
    NoTables,
}

/// The reason why a client has no view to call.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ViewError {
    /// No seed has answered.
    #[error("no seed answers: {0}")]
    Unreachable(String),
    /// No seed that has answered knows a view.
    #[error(
        "no seed knows a view ({0}). If the cluster is new, run `init` once. Otherwise start its \
         members on their disks, or give the address of one that runs"
    )]
    NotFounded(String),
    /// Too few members of the newest view answer on the disks that it lists.
    #[error("no majority answers in {view}; {absent}")]
    #[non_exhaustive]
    NoMajority {
        /// The view.
        view: View,
        /// The reason for each missing answer, and its remedy.
        absent: String,
    },
    /// The seeds belong to clusters with different [epochs](View::epoch), and the client cannot tell
    /// which is its own. The text lists each seed's epoch.
    #[error(
        "no majority of the seeds agrees on an epoch: {0}. Correct the seeds' addresses, or start \
         those that are down, and give each cluster its own name"
    )]
    SeedsDisagree(String),
    /// The cluster holds data from before its first view, and the manager lacks some of its
    /// members.
    #[error(
        "the list of members leaves out {}, so its quorums can miss acknowledged writes; give all \
         members with their ids, or run `init`",
        list(.0)
    )]
    ShortList(Vec<u32>),
    /// The manager is closed, or does not accept a member's address.
    #[error("{0}")]
    Manager(String),
}

impl ViewError {
    /// Describes why the members of `view` do not count, given their `states` and `errors`.
    pub(crate) fn no_majority<'a>(
        view: &View,
        states: impl Iterator<Item = &'a State> + Clone,
        errors: &[NodeError],
    ) -> Self {
        let describe = |id: u32| {
            let state = states.clone().find(|state| state.id == id);
            let error = errors.iter().find(|error| error.node_id().get() == id);
            match (state, error) {
                (Some(state), _) if view.counts(state) => None,
                (Some(state), _) if view.lists(id, state.disk_id) => {
                    Some(format!("member {id} has the file of another epoch"))
                }
                (Some(_), _) => Some(format!(
                    "member {id} runs on another disk, and counts only after `replace`"
                )),
                (None, Some(error)) => Some(error.to_string()),
                (None, None) => Some(format!("no answer from member {id}")),
            }
        };

        let absent: Vec<String> = view.ids().filter_map(describe).collect();
        Self::NoMajority {
            view: view.clone(),
            absent: absent.join("; "),
        }
    }

    /// Appends a sentence to the error of [`no_majority`](Self::no_majority).
    pub(crate) fn with_advice(mut self, advice: &str) -> Self {
        if let Self::NoMajority { absent, .. } = &mut self {
            *absent = format!("{absent}. {advice}");
        }
        self
    }
}

impl From<ManagerError> for ViewError {
    fn from(error: ManagerError) -> Self {
        Self::Manager(error.to_string())
    }
}

/// The error returned by [`Views::call`](crate::Views::call).
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The client has no view, so it has sent nothing.
    #[error(transparent)]
    View(#[from] ViewError),
    /// The call has failed in the newest view that the client knows.
    #[error("{last}")]
    #[non_exhaustive]
    Call {
        /// The error of the last attempt.
        last: QuorumCallError,
        /// Whether an attempt in an earlier view may have been handled.
        earlier_may_be_handled: bool,
    },
}

impl CallError {
    /// Returns whether any node may have handled the request in any attempt, or may still do so.
    pub fn may_be_handled(&self) -> bool {
        match self {
            Self::View(_) => false,
            Self::Call {
                last,
                earlier_may_be_handled,
            } => *earlier_may_be_handled || last.may_be_handled(),
        }
    }
}

/// Converts the error of a call on a handle of [`Views::current`](crate::Views::current).
impl From<QuorumCallError> for CallError {
    fn from(last: QuorumCallError) -> Self {
        Self::Call {
            last,
            earlier_may_be_handled: false,
        }
    }
}

/// Converts the error, so that a handler can propagate it with `?`.
impl From<CallError> for Status {
    fn from(error: CallError) -> Self {
        match error {
            CallError::View(error) => Self::unavailable(error.to_string()),
            CallError::Call { last, .. } => last.into(),
        }
    }
}

/// The error of an [`Operator`](crate::Operator)'s command. The command may have taken effect in
/// part or in full. Repeat it to complete it.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// The current view is unknown, or has no majority.
    #[error(transparent)]
    View(#[from] ViewError),
    /// The command does not fit the cluster. The text says why.
    #[error("{0}")]
    Invalid(String),
    /// A member that the command needs does not answer.
    #[error("{0}")]
    Unreachable(String),
    /// The next view would have no majority, so no later command could undo it.
    #[error("the change would stop the cluster: {0}")]
    NoNextMajority(ViewError),
    /// The copy of the data has failed.
    #[error("the copy has failed: {0}")]
    Copy(BoxError),
    /// Other commands keep getting ahead of this one.
    #[error("another operator keeps changing the view; repeat the command later")]
    Contended,
}

/// Joins `items` with commas.
pub(crate) fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(", ")
}
