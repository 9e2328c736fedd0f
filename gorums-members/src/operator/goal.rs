//! The result that a command asks for, and the next view on the way to it.

use gorums_runtime::NodeId;

use crate::client::Known;
use crate::{ChangeError, View};

#[derive(Clone, Copy, Debug)]
pub(super) enum Goal<'a> {
    Add(NodeId, &'a str),
    Remove(NodeId),
    Replace(NodeId, &'a str),
}

impl<H: Send + Sync + 'static> Known<H> {
    /// Returns the successor of `view` on the way to `goal`. It differs by at most one member, so
    /// that the majorities of both intersect. The command has started in the view `first`.
    pub(super) async fn next_view(
        &self,
        first: &View,
        view: &View,
        goal: Goal<'_>,
    ) -> Result<View, ChangeError> {
        let (Goal::Add(id, _) | Goal::Remove(id) | Goal::Replace(id, _)) = goal;
        let mut others = view.entries().to_vec();
        others.retain(|entry| entry.id != id.get());

        let (Goal::Add(_, address) | Goal::Replace(_, address)) = goal else {
            return view.successor(others).map_err(ChangeError::Invalid);
        };

        // Each round asks again, because the disk can be lost during the command.
        let new = self.identify(id, address, first).await?;
        let is_outdated = view.entry(new.id).is_some_and(|old| *old != new);

        // A wrong address fails here, before a replacement has removed the member.
        let with_new = others.iter().cloned().chain([new]).collect();
        let with_new = view.successor(with_new).map_err(ChangeError::Invalid)?;

        match goal {
            _ if !is_outdated => Ok(with_new),
            Goal::Replace(..) => view.successor(others).map_err(ChangeError::Invalid),
            _ => Err(ChangeError::Invalid(format!(
                "member {id} has another disk or address in {view}; use `replace`"
            ))),
        }
    }
}
