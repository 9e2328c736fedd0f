//! Finds the current view: asks the seeds, and the members of each view that they name, until a
//! majority of the newest view of some epoch has answered.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::NodeError;
use gorums_runtime::{Configuration, Node};

use super::route::{Known, Route};
use super::unfounded;
use crate::error::list;
use crate::proto::views_gorums::ViewsNode;
use crate::proto::{GetRequest, State};
use crate::{View, ViewError};

/// The number of views whose members one search asks. A faulty member could name ever more.
const MAX_VIEWS: usize = 64;

/// The progress of one search.
#[derive(Default)]
struct Search {
    /// The newest view of each epoch, with its nodes.
    newest: BTreeMap<u64, (View, Configuration)>,
    views_seen: usize,
    asked: Vec<Node>,
    pending: FuturesUnordered<BoxFuture<'static, Result<State, NodeError>>>,
    states: Vec<State>,
    errors: Vec<NodeError>,
}

impl<H: Send + Sync + 'static> Known<H> {
    /// Searches for the current view, and returns its route.
    pub(crate) async fn search(&self) -> Result<Arc<Route<H>>, ViewError> {
        let mut search = Search::default();
        let seeds = self.manager.configuration();
        search.ask(&seeds);
        if let Some(view) = self.route().and_then(|route| route.view.clone()) {
            self.consider(view, &mut search)?;
        }

        while let Some(answer) = search.pending.next().await {
            match answer {
                Ok(state) => {
                    if let Some(view) = View::received(state.view.as_ref().or(state.heard.as_ref()))
                    {
                        self.consider(view, &mut search)?;
                    }
                    search.states.push(state);
                }
                Err(error) => search.errors.push(error),
            }

            if let Some((view, nodes)) = search.confirmed() {
                return Ok(self.adopt(Some(view.clone()), nodes.clone()));
            }
            if search.newest.is_empty() && unfounded::serves(&seeds, &search.states, &search.errors)
            {
                unfounded::check_list(&seeds, &search.states, &search.errors).await?;
                return Ok(self.adopt(None, seeds));
            }
        }

        Err(search.into_error())
    }

    /// Asks the members of `view` too, if it is the newest of its epoch.
    fn consider(&self, view: View, search: &mut Search) -> Result<(), ViewError> {
        let newest = search.newest.get(&view.epoch());
        let is_newest = newest.is_none_or(|(newest, _)| view.is_after(newest));
        if !is_newest || search.views_seen == MAX_VIEWS {
            return Ok(());
        }

        // Waiting calls need not wait for the confirmation.
        self.learn(&view);

        let nodes = self.nodes_of(&view)?;
        search.views_seen += 1;
        search.ask(&nodes);
        search.newest.insert(view.epoch(), (view, nodes));
        Ok(())
    }
}

impl Search {
    fn ask(&mut self, nodes: &Configuration) {
        for node in nodes.nodes() {
            let is_same =
                |asked: &Node| asked.id() == node.id() && asked.address() == node.address();
            if self.asked.iter().any(is_same) {
                continue;
            }

            let call = ViewsNode::new(node.clone()).get(GetRequest {});
            self.pending
                .push(call.independent().never_shed().into_future().boxed());
            self.asked.push(node.clone());
        }
    }

    fn confirmed(&self) -> Option<&(View, Configuration)> {
        let mut newest = self.newest.values();
        newest.find(|(view, _)| view.has_majority(self.states.iter()))
    }

    fn into_error(self) -> ViewError {
        let views = self.newest.values().map(|(view, _)| view);
        if let Some(view) = views.max_by_key(|view| view.number()) {
            return self.without_majority_of(view);
        }

        if self.asked.is_empty() {
            return ViewError::Unreachable("the manager has no nodes".to_owned());
        }
        if self.states.is_empty() {
            return ViewError::Unreachable(list(&self.errors));
        }

        let answers = self
            .states
            .iter()
            .map(|state| format!("member {} has none", state.id));
        let errors = self.errors.iter().map(ToString::to_string);
        ViewError::NotFounded(list(answers.chain(errors)))
    }

    fn without_majority_of(&self, view: &View) -> ViewError {
        let error = ViewError::no_majority(view, self.states.iter(), &self.errors);

        let is_lost = |id: &u32| {
            let state = self.states.iter().find(|state| state.id == *id);
            state.is_some_and(|state| !view.counts(state))
        };
        let remaining = view.ids().filter(|id| !is_lost(id)).count();
        if remaining >= view.majority() {
            return error;
        }
        error.with_advice(
            "`replace` needs a majority too, so bring back the listed disks, or restore a backup",
        )
    }
}
