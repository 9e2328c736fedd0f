//! The result that a command asks for, and the next view on the way to it.

use gorums_runtime::NodeId;

use crate::proto::Entry;
use crate::{ChangeError, View};

#[derive(Clone, Copy, Debug)]
pub(super) enum Goal<'a> {
    Add(NodeId, &'a str),
    Remove(NodeId),
    Replace(NodeId, &'a str),
}

impl Goal<'_> {
    /// Returns the successor of `view` on the way to this goal, for which the member `new` joins. It
    /// differs by at most one member, so that the majorities of both intersect.
    pub(super) fn next_view(self, view: &View, new: Option<Entry>) -> Result<View, ChangeError> {
        let (Goal::Add(id, _) | Goal::Remove(id) | Goal::Replace(id, _)) = self;
        let mut others = view.entries().to_vec();
        others.retain(|entry| entry.id != id.get());

        let Some(new) = new else {
            return view.successor(others).map_err(ChangeError::Invalid);
        };
        let is_outdated = view.entry(new.id).is_some_and(|old| *old != new);

        // A wrong address fails here, before a replacement has removed the member.
        let with_new = others.iter().cloned().chain([new]).collect();
        let with_new = view.successor(with_new).map_err(ChangeError::Invalid)?;

        match self {
            _ if !is_outdated => Ok(with_new),
            Goal::Replace(..) => view.successor(others).map_err(ChangeError::Invalid),
            _ => Err(ChangeError::Invalid(format!(
                "member {id} has another disk or address in {view}; use `replace`"
            ))),
        }
    }
}
