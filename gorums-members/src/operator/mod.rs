//! The commands that change the members.

mod agreement;
mod calls;
mod founding;
mod goal;

use std::fmt;

use gorums_runtime::NodeId;

use crate::{BoxError, ChangeError, View, Views};
use agreement::Agreement;
use goal::Goal;

/// The number of views through which one command passes at most. A replacement takes two, unless
/// other commands interfere.
const MAX_ROUNDS: usize = 16;

/// The commands that found a cluster and change its members, while its clients keep running.
///
/// Several operators may run at once. Each command returns the resulting view. Its steps have the
/// manager's [`default_timeout`](gorums_runtime::ManagerBuilder::default_timeout).
///
/// # The copy
///
/// Before each change, and at the end of each command, the operator runs the program's `copy` with
/// a client of its own. Through that client, `copy` must list the keys of a majority, and bring the
/// newest state of each key to a majority.
///
/// **For a consensus key, that is a full round**, also if the key has only a promise. A read that
/// finds equal values copies no promises, so an old proposer could overwrite an acknowledged value.
///
/// # Cancel safety
///
/// A command that is dropped or killed leaves the cluster safe, and may take effect later. Any
/// further command settles that.
pub struct Operator<H, C> {
    views: Views<H>,
    copy: C,
}

impl<H, C, F, E> Operator<H, C>
where
    H: Send + Sync + 'static,
    C: Fn(Views<H>) -> F,
    F: Future<Output = Result<(), E>>,
    E: Into<BoxError>,
{
    /// Creates an operator that calls through `views`. The members must count it among their
    /// [`Operators`](crate::Operators).
    pub fn new(views: Views<H>, copy: C) -> Self {
        Self { views, copy }
    }

    /// Makes the first view, from the nodes of the manager. All of them must run, and must have
    /// been started with the same list, whose addresses the view takes.
    ///
    /// **Never let a supervisor run this**: after the loss of all disks, it founds an empty
    /// cluster. If the cluster has a view of these nodes already, this returns that view.
    ///
    /// # Errors
    ///
    /// See [`ChangeError`]. If one founder has data from before views and another has a new disk,
    /// this makes the view and still fails, because that founder needs [`replace`](Self::replace).
    pub async fn init(&self) -> Result<View, ChangeError> {
        self.views.known.found().await
    }

    /// Adds the running member `id`, and copies the data to it.
    ///
    /// `address` must be the one at which the member lists itself. It defaults to that in the view,
    /// and then to that of the seed with this id.
    ///
    /// # Errors
    ///
    /// See [`ChangeError`]. Fails if the view has that id with another disk or address, or the
    /// member's file has data from outside this cluster.
    pub async fn add(
        &self,
        id: impl Into<NodeId>,
        address: Option<&str>,
    ) -> Result<View, ChangeError> {
        let id = id.into();
        let view = self.views.view().await?;
        let address = self.views.known.address_of(id, address, &view)?;
        self.change(view, Goal::Add(id, &address)).await
    }

    /// Removes the member `id`, whether or not it runs. It may be stopped once this has returned.
    ///
    /// This also succeeds if there is no such member, so that you can repeat the command.
    ///
    /// # Errors
    ///
    /// See [`ChangeError`].
    pub async fn remove(&self, id: impl Into<NodeId>) -> Result<View, ChangeError> {
        let view = self.views.view().await?;
        self.change(view, Goal::Remove(id.into())).await
    }

    /// Replaces the member `id` with the one that now runs on a new disk or at a new `address`, and
    /// copies the data to it. This removes the member, and [adds](Self::add) it again.
    ///
    /// The other members must be a majority, so a cluster of two needs a third member first, and
    /// cannot replace a lost disk.
    ///
    /// # Errors
    ///
    /// See [`ChangeError`].
    pub async fn replace(
        &self,
        id: impl Into<NodeId>,
        address: Option<&str>,
    ) -> Result<View, ChangeError> {
        let id = id.into();
        let view = self.views.view().await?;
        let address = self.views.known.address_of(id, address, &view)?;
        self.change(view, Goal::Replace(id, &address)).await
    }

    /// Copies the data to the member `id`, for example after it has been down. The view stays.
    ///
    /// # Errors
    ///
    /// See [`ChangeError`].
    pub async fn repair(&self, id: impl Into<NodeId>) -> Result<View, ChangeError> {
        let view = self.views.view().await?;
        self.copy_to(&view, id.into().get()).await?;
        Ok(view)
    }

    /// Takes rounds from `first` on, until this command has agreed on a view that meets `goal`.
    async fn change(&self, first: View, goal: Goal<'_>) -> Result<View, ChangeError> {
        let mut view = first.clone();

        // Even a command with nothing to change agrees on a view. Otherwise the proposal of a dead
        // operator could take effect later.
        let mut has_agreed = false;
        for _ in 0..MAX_ROUNDS {
            let next = self.views.known.next_view(&first, &view, goal).await?;
            let outcome = if has_agreed && next.entries() == view.entries() {
                match self.finish(&view, goal).await {
                    Ok(()) => return Ok(view),
                    Err(error) => Err(error),
                }
            } else {
                self.take_round(&view, &next).await
            };

            let error = match outcome {
                Ok(Agreement::Reached(agreed)) => {
                    view = agreed;
                    has_agreed = true;
                    continue;
                }
                Ok(Agreement::Superseded) => ChangeError::Contended,
                Err(error) => error,
            };

            // The refusal of a scan does not pass through `Views::call`, and so teaches no view.
            if matches!(error, ChangeError::Copy(_))
                && self.views.known_view().as_ref() == Some(&view)
            {
                let _ = self.views.view().await;
            }

            // Any step fails once another command has replaced the view.
            match self.views.known_view() {
                Some(newer) if newer.is_after(&view) => view = newer,
                _ => return Err(error),
            }
        }
        Err(ChangeError::Contended)
    }

    /// Agrees on the successor of `view`, which need not be `next`.
    async fn take_round(&self, view: &View, next: &View) -> Result<Agreement, ChangeError> {
        // Majorities of the next view intersect those of this one, but not of the views before.
        if next.entries() != view.entries() {
            self.copy_in(view).await?;
        }
        self.views.known.agree(view, next).await
    }

    async fn finish(&self, view: &View, goal: Goal<'_>) -> Result<(), ChangeError> {
        match goal {
            Goal::Add(id, _) | Goal::Replace(id, _) => self.copy_to(view, id.get()).await,
            Goal::Remove(_) => self.copy_in(view).await,
        }
    }

    /// Stores `view` at a majority, and runs the copy on all its members.
    async fn copy_in(&self, view: &View) -> Result<(), ChangeError> {
        let known = &self.views.known;
        let nodes = known.nodes_of(view)?;
        known.store(view, view, None).await?;

        let copied = (self.copy)(self.views.for_copy(view, nodes)).await;
        copied.map_err(|error| ChangeError::Copy(error.into()))
    }

    /// Stores `view` at a bare majority that includes the member `id`, and runs the copy on those
    /// members. Each of its quorums then includes that member.
    async fn copy_to(&self, view: &View, id: u32) -> Result<(), ChangeError> {
        let known = &self.views.known;
        let nodes = known.store_at_bare_majority(view, id).await?;

        let copied = (self.copy)(self.views.for_copy(view, nodes)).await;
        copied.map_err(|error| ChangeError::Copy(error.into()))
    }
}

impl<H: Send + Sync + 'static, C> fmt::Debug for Operator<H, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator")
            .field("views", &self.views)
            .finish_non_exhaustive()
    }
}
