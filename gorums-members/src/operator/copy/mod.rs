//! The copy of the members' tables. The operator only moves bytes, and the members merge them.

mod calls;
mod page;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::{NodeId, members};
use tokio::time::sleep;

use crate::client::Known;
use crate::proto::{ListRequest, PageRequest, TableSize};
use crate::{ChangeError, View};
pub(super) use calls::NAMES_NO_TABLES;
use calls::{Failure, Members};

const DEFAULT_PAGE_BYTES: usize = 1 << 20;

/// The number of times that a copy tries one page.
const MAX_ATTEMPTS: u32 = 4;

/// The pause after the first failure of a page. It doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(50);

/// The state of one copy of the tables. A command makes up to three, unless others interfere.
///
/// Its text is like `copied 300 of 1000 keys`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The number of keys that a majority is known to have.
    pub copied_keys: u64,
    /// An estimate of the number of all keys. It is never below `copied_keys`, and equals that at
    /// the end.
    pub total_keys: u64,
    /// The size of the hashes, keys and states that the operator has received and sent for these
    /// keys.
    pub transferred_bytes: u64,
}

/// An operator's settings for its copies.
pub(super) struct Settings {
    pub(super) page_bytes: usize,
    pub(super) report: Box<dyn Fn(Progress) + Send + Sync>,
}

/// One copy of all tables, in one view.
pub(super) struct TableCopy<'a, H> {
    known: &'a Arc<Known<H>>,
    settings: &'a Settings,
    members: Members,
    progress: Progress,
    /// The number of failed attempts at the current step.
    failures: u32,
}

impl<'a, H: Send + Sync + 'static> TableCopy<'a, H> {
    /// Prepares a copy in `view`, whose majorities all include the member `needed`.
    pub(super) fn new(
        known: &'a Arc<Known<H>>,
        settings: &'a Settings,
        view: &View,
        needed: Option<u32>,
    ) -> Result<Self, ChangeError> {
        let nodes = known.nodes_of(view)?;
        // Reply streams and uploads have no limit of their own.
        let timeout = members::timeout(&known.manager);
        Ok(Self {
            known,
            settings,
            members: Members::new(view.clone(), nodes, needed.map(NodeId::new), timeout),
            progress: Progress::default(),
            failures: 0,
        })
    }

    /// Brings each state that a majority has to a majority.
    pub(super) async fn run(mut self) -> Result<(), ChangeError> {
        let tables = loop {
            match self.list_tables().await {
                Ok(tables) => break tables,
                Err(failure) => self.recover("cannot list the tables", failure).await?,
            }
        };
        self.failures = 0;
        self.progress.total_keys = tables.values().copied().fold(0, u64::saturating_add);
        (self.settings.report)(self.progress);

        let last_prefix = tables.keys().next_back().cloned();
        let seed = fastrand::u64(..);
        for prefix in tables.into_keys() {
            let is_last = Some(&prefix) == last_prefix.as_ref();
            let first_page = PageRequest {
                prefix,
                max_bytes: self.settings.page_bytes as u64,
                seed,
                ..PageRequest::default()
            };
            self.copy_table(first_page, is_last).await?;
        }
        Ok(())
    }

    /// Returns the prefix of each table that any member of a majority has, with its number of keys.
    async fn list_tables(&self) -> Result<BTreeMap<Vec<u8>, u64>, Failure> {
        let call = self.members.candidates()?.list(ListRequest {});
        let lists = self.members.first_majority(call).await?;

        let mut tables = BTreeMap::new();
        for TableSize { prefix, keys } in lists.into_values().flat_map(|list| list.tables) {
            let most_keys = tables.entry(prefix).or_default();
            *most_keys = keys.max(*most_keys);
        }
        Ok(tables)
    }

    async fn copy_table(
        &mut self,
        mut page: PageRequest,
        is_last: bool,
    ) -> Result<(), ChangeError> {
        let step = format!("cannot copy the table \"{}\"", page.prefix.escape_ascii());
        loop {
            let copied = match page::copy(&self.members, page.clone()).await {
                Ok(copied) => copied,
                Err(failure) => {
                    self.recover(&step, failure).await?;
                    continue;
                }
            };
            self.failures = 0;

            self.progress.add(&copied, is_last && copied.next.is_none());
            (self.settings.report)(self.progress);

            match copied.next {
                Some(next) => page.start = next,
                None => return Ok(()),
            }
        }
    }

    /// Prepares another attempt at the `step` that has failed, or returns the copy's error.
    async fn recover(&mut self, step: &str, failure: Failure) -> Result<(), ChangeError> {
        if matches!(failure, Failure::NoMajority(_)) && self.members.readmit() {
            return Ok(());
        }

        self.failures += 1;
        let view = self.members.view().clone();
        for newer in failure.views() {
            self.known.learn(&newer);
        }

        let known_view = self.known.route().and_then(|route| route.view.clone());
        let is_superseded = known_view.is_some_and(|known| known.is_after(&view));
        if is_superseded || self.failures == MAX_ATTEMPTS {
            let reasons = self.members.explain(&failure);
            return Err(ChangeError::Copy(
                format!("{step} in {view}; {reasons}").into(),
            ));
        }

        self.members.leave_out(failure);
        sleep(FIRST_BACKOFF * (1 << (self.failures - 1))).await;

        // A member that was down has missed the view. The next attempt reports any other problem.
        let _ = self.known.store(&view, &view, self.members.needed()).await;
        Ok(())
    }
}

impl Progress {
    fn add(&mut self, page: &page::Copied, is_last: bool) {
        self.copied_keys = self.copied_keys.saturating_add(page.keys);
        self.transferred_bytes += page.transferred_bytes as u64;
        if is_last || self.copied_keys > self.total_keys {
            self.total_keys = self.copied_keys;
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "copied {} of {} keys", self.copied_keys, self.total_keys)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            page_bytes: DEFAULT_PAGE_BYTES,
            report: Box::new(|_| {}),
        }
    }
}
