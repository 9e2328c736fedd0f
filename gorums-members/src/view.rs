//! A numbered list of members.

use std::fmt;
use std::sync::Arc;

use gorums_runtime::prost::Message;
use gorums_runtime::{Manager, NodeId, facts};

use crate::proto::{self, Entry, State};

/// A refusal carries a view in its metadata, which may have 16 KiB in base64.
const MAX_VIEW_BYTES: usize = 8 * 1024;

/// A numbered list of members, each with its node id, its disk id and its address.
///
/// Clones are cheap. Its text is like `view 3: 1=a:4000,2=b:4000`.
#[derive(Clone, Debug, PartialEq)]
pub struct View(Arc<proto::View>);

impl View {
    /// Returns the random number that `init` or `restore` has drawn. All later views keep it.
    pub fn epoch(&self) -> u64 {
        self.0.epoch
    }

    /// Returns the view's number. It starts at 1, and each command raises it.
    pub fn number(&self) -> u64 {
        self.0.number
    }

    /// Returns the id and the address of each member, ordered by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (NodeId, &str)> {
        let entries = self.entries().iter();
        entries.map(|entry| (NodeId::new(entry.id), entry.address.as_str()))
    }

    /// Creates a view, or returns the reason against it.
    pub(crate) fn new(epoch: u64, number: u64, members: Vec<Entry>) -> Result<Self, String> {
        Self::try_from(proto::View {
            epoch,
            number,
            members,
        })
    }

    /// Returns the view in a message, unless it is absent or invalid, or has the number 0.
    pub(crate) fn received(view: Option<&proto::View>) -> Option<Self> {
        let view = view.filter(|view| view.number > 0)?;
        Self::try_from(view.clone()).ok()
    }

    /// Returns the next view, with these `members`.
    pub(crate) fn successor(&self, members: Vec<Entry>) -> Result<Self, String> {
        Self::new(self.epoch(), self.number() + 1, members)
    }

    pub(crate) fn entries(&self) -> &[Entry] {
        &self.0.members
    }

    pub(crate) fn entry(&self, id: u32) -> Option<&Entry> {
        self.entries().iter().find(|entry| entry.id == id)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u32> {
        self.entries().iter().map(|entry| entry.id)
    }

    pub(crate) fn lists(&self, id: u32, disk_id: u64) -> bool {
        self.entry(id).is_some_and(|entry| entry.disk_id == disk_id)
    }

    /// Returns whether the member with this `state` counts in the view's quorums.
    pub(crate) fn counts(&self, state: &State) -> bool {
        let stored = state.view.as_ref();
        self.lists(state.id, state.disk_id) && stored.is_none_or(|view| view.epoch == self.epoch())
    }

    pub(crate) fn majority(&self) -> usize {
        self.entries().len() / 2 + 1
    }

    /// Returns whether the members with these `states` are a majority of the view.
    pub(crate) fn has_majority<'a>(&self, states: impl Iterator<Item = &'a State> + Clone) -> bool {
        // One member can answer at two addresses.
        let has_answered = |id: &u32| {
            let mut states = states.clone();
            states.any(|state| state.id == *id && self.counts(state))
        };
        self.ids().filter(has_answered).count() >= self.majority()
    }

    /// Returns whether this view follows `other`, directly or not.
    pub(crate) fn is_after(&self, other: &Self) -> bool {
        self.epoch() == other.epoch() && self.number() > other.number()
    }

    /// Makes a simulation fail if two agreed views ever share a number.
    pub(crate) fn state_as_fact(&self) {
        facts::agree("view", (self.epoch(), self.number()), self.entries());
    }

    pub(crate) fn to_proto(&self) -> proto::View {
        (*self.0).clone()
    }
}

impl TryFrom<proto::View> for View {
    type Error = String;

    fn try_from(mut view: proto::View) -> Result<Self, String> {
        let bytes = view.encoded_len();
        if bytes > MAX_VIEW_BYTES {
            return Err(format!(
                "a view may have {MAX_VIEW_BYTES} bytes, not {bytes}; use fewer members or shorter addresses"
            ));
        }
        if view.members.is_empty() {
            return Err("a view needs at least one member".to_owned());
        }
        if view.number == u64::MAX {
            return Err("the view's number has reached the maximum".to_owned());
        }

        view.members.sort_by_key(|entry| entry.id);
        let view = Self(Arc::new(view));
        Manager::check_nodes(view.members()).map_err(|error| error.to_string())?;
        Ok(view)
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: Vec<String> = self
            .members()
            .map(|(id, address)| format!("{id}={}", address.escape_debug()))
            .collect();
        write!(f, "view {}: {}", self.number(), members.join(","))
    }
}

impl State {
    /// Returns the address at which the member lists itself.
    pub(crate) fn address(&self) -> &str {
        let own = self.seeds.iter().find(|seed| seed.id == self.id);
        own.map_or("", |own| &own.address)
    }
}

/// Draws the epoch of a view with these `members`. Their random disk ids keep it from repeating in
/// a program that seeds `fastrand`.
pub(crate) fn draw_epoch(members: &[Entry]) -> u64 {
    let disk_ids = members.iter().map(|entry| entry.disk_id);
    disk_ids.fold(fastrand::u64(..), u64::wrapping_add)
}
