//! The commands that change the members.

mod agreement;
mod calls;
mod copy;
mod founding;
mod goal;

use std::fmt;
use std::future::Ready;

use gorums_runtime::NodeId;

use crate::member::HAS_OWN_STORAGE;
use crate::proto::{Entry, State};
use crate::{BoxError, ChangeError, View, Views};
use agreement::Agreement;
pub use copy::Progress;
use copy::{Settings, TableCopy};
use goal::Goal;

/// The number of views through which one command passes at most. A replacement takes two, unless
/// other commands interfere.
const MAX_ROUNDS: usize = 16;

/// The commands that found a cluster and change its members, while its clients keep running.
///
/// Several operators may run at once. Each command returns the resulting view. Its steps have the
/// manager's [`default_timeout`](gorums_runtime::ManagerBuilder::default_timeout).
///
/// The members must count the operator among their [`Operators`](crate::Operators).
///
/// # The copy
///
/// Before each change, and at the end of each command, the operator copies the members'
/// [tables](crate::Table) in pages. For each page, it compares the hashes of a majority, and sends
/// each of those members the states that the member lacks. It tries a page four times.
///
/// A member counts as absent from the copy if it has no tables, lacks the table at hand, or gets a
/// state with fields that it does not know. Without a majority, the command fails, and names those
/// members. That also holds for the last copy, when the view has changed already. So finish a rolling
/// upgrade before you change the members.
///
/// # Cancel safety
///
/// A command that is dropped or killed leaves the cluster safe, and may take effect later. Any
/// further command settles that.
pub struct Operator<H, C = fn(Views<H>) -> Ready<Result<(), !>>> {
    views: Views<H>,
    /// The program's copy, which takes the place of that of the tables.
    own_copy: Option<C>,
    settings: Settings,
}

impl<H> Operator<H> {
    /// Creates an operator that calls through `views`, for members
    /// [with tables](crate::Member::with_tables).
    pub fn new(views: Views<H>) -> Self {
        Self {
            views,
            own_copy: None,
            settings: Settings::default(),
        }
    }

    /// Sets the size of a page of the copy. The default is 1 MiB, and members allow 16 MiB. A page
    /// has at least one key.
    ///
    /// A page must cross the network within the manager's timeout, so choose a smaller size for a
    /// slow link.
    #[must_use]
    pub fn page_size(mut self, bytes: usize) -> Self {
        self.settings.page_bytes = bytes;
        self
    }

    /// Calls `report` at the start of each copy, and after each of its pages.
    #[must_use]
    pub fn on_progress(mut self, report: impl Fn(Progress) + Send + Sync + 'static) -> Self {
        self.settings.report = Box::new(report);
        self
    }
}

impl<H, C, F, E> Operator<H, C>
where
    H: Send + Sync + 'static,
    C: Fn(Views<H>) -> F,
    F: Future<Output = Result<(), E>>,
    E: Into<BoxError>,
{
    /// Creates an operator that runs the program's `copy`, for members with
    /// [their own storage](crate::Member::open).
    ///
    /// `copy` gets a client of its own. Through that client, it must list the keys of a majority,
    /// and bring the newest state of each key to a majority. **A change of members loses each key
    /// that it leaves out**, and revives a deleted key whose marker it leaves out.
    ///
    /// **For a consensus key, the copy is a full round**, also if the key has only a promise. A read
    /// that finds equal values copies no promises, so an old proposer could overwrite an
    /// acknowledged value.
    pub fn with_copy(views: Views<H>, copy: C) -> Self {
        Self {
            views,
            own_copy: Some(copy),
            settings: Settings::default(),
        }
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
        let founders = self.views.known.ask_founders().await?;

        // Otherwise the mistake would first show on the day that a disk is lost.
        for founder in founders.iter().filter(|state| state.has_own_storage) {
            self.check_storage(founder)?;
        }
        self.views.known.found(&founders).await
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
            let next = self.next_view(&first, &view, goal).await?;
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

    /// Returns the successor of `view` on the way to `goal`. The command has started in the view
    /// `first`.
    async fn next_view(
        &self,
        first: &View,
        view: &View,
        goal: Goal<'_>,
    ) -> Result<View, ChangeError> {
        let (Goal::Add(id, address) | Goal::Replace(id, address)) = goal else {
            return goal.next_view(view, None);
        };

        // Each round asks again, because the disk can be lost during the command.
        let joining = self.views.known.identify(id, address, first).await?;
        self.check_storage(&joining)?;

        let entry = Entry {
            id: id.get(),
            disk_id: joining.disk_id,
            address: address.to_owned(),
        };
        goal.next_view(view, Some(entry))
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
        known.store(view, view, None).await?;

        let Some(own_copy) = &self.own_copy else {
            return TableCopy::new(known, &self.settings, view, None)?
                .run()
                .await;
        };
        let copied = own_copy(self.views.for_copy(view, known.nodes_of(view)?)).await;
        copied.map_err(|error| ChangeError::Copy(error.into()))
    }

    /// Stores `view` at a majority that includes the member `id`, and runs a copy whose quorums all
    /// include that member.
    async fn copy_to(&self, view: &View, id: u32) -> Result<(), ChangeError> {
        let known = &self.views.known;
        let bare_majority = known.store_at_bare_majority(view, id).await?;

        let Some(own_copy) = &self.own_copy else {
            return TableCopy::new(known, &self.settings, view, Some(id))?
                .run()
                .await;
        };
        let copied = own_copy(self.views.for_copy(view, bare_majority)).await;
        copied.map_err(|error| ChangeError::Copy(error.into()))
    }

    /// Fails if this operator cannot copy the data of the member with this `state`.
    fn check_storage(&self, state: &State) -> Result<(), ChangeError> {
        if self.own_copy.is_some() || state.has_tables {
            return Ok(());
        }

        let reason = if state.has_own_storage {
            HAS_OWN_STORAGE
        } else {
            copy::NAMES_NO_TABLES
        };
        Err(ChangeError::Invalid(format!(
            "member {}: {reason}",
            state.id
        )))
    }
}

impl<H: Send + Sync + 'static, C> fmt::Debug for Operator<H, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operator")
            .field("views", &self.views)
            .finish_non_exhaustive()
    }
}
