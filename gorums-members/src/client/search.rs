//! Finds the current view: asks the seeds, and the members of each view that they name, until a
//! majority of the newest view of the client's epoch has answered.
//!
//! Another cluster can have the same name, and the address of a seed. So no single seed may choose
//! the epoch:
//!
//! | The client has | It takes |
//! |---|---|
//! | an epoch | that epoch, or if that has no majority, the epoch of a majority of the seeds |
//! | a cluster without a view | the cluster of a majority of the seeds |
//! | nothing | the cluster of a majority of the seeds, or else the only epoch that they show |

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use gorums_runtime::Configuration;
use gorums_runtime::errors::NodeError;
use tokio::time::{Instant, timeout_at};

use super::route::{Known, Route};
use super::seeds::{Asked, Cluster, Seeds};
use super::unfounded;
use crate::error::list;
use crate::proto::views_gorums::ViewsNode;
use crate::proto::{GetRequest, State};
use crate::{View, ViewError};

/// The number of views whose members one search asks. A faulty member could name ever more.
const MAX_VIEWS: usize = 64;

/// The time for which a confirmed view waits for the answers that could speak against its epoch.
const MAX_OBJECTION_WAIT: Duration = Duration::from_secs(1);

/// A view, with its nodes.
type Found = (View, Configuration);

/// The progress of one search.
#[derive(Default)]
struct Search {
    /// The newest view of each epoch.
    newest: BTreeMap<u64, Found>,
    views_seen: usize,
    /// The seeds come first.
    asked: Vec<Asked>,
    seed_count: usize,
    /// The calls, each with its index in `asked`.
    pending: FuturesUnordered<BoxFuture<'static, (usize, Result<State, NodeError>)>>,
    /// The end of the wait for objections, once any view is confirmed.
    objections_due: Option<Instant>,
}

/// The end of a search.
enum Verdict<'a> {
    /// A view for a client that has no other epoch.
    Follow(&'a Found),
    /// A view that a majority of the seeds supports, whichever epoch the client has.
    Adopt(&'a Found),
    Unfounded,
    /// The seeds of a new client show several clusters, and none has a majority.
    Ambiguous,
}

impl<H: Send + Sync + 'static> Known<H> {
    /// Searches for the current view, and returns its route.
    pub(crate) async fn search(&self) -> Result<Arc<Route<H>>, ViewError> {
        let seeds = self.manager.configuration();
        let mut search = Search::default();
        search.ask(&seeds);
        search.seed_count = search.asked.len();

        loop {
            // A call or another search can change the route meanwhile.
            let route = self.route();
            if let Some(view) = route.as_ref().and_then(|route| route.view.clone()) {
                self.consider(view, &mut search)?;
            }

            let own = route.map(|route| route.cluster());
            match search.verdict(own) {
                Some(Verdict::Follow((view, nodes))) => {
                    return Ok(self.follow(view.clone(), nodes.clone()));
                }
                Some(Verdict::Adopt((view, nodes))) => {
                    return Ok(self.adopt(Some(view.clone()), nodes.clone()));
                }
                Some(Verdict::Unfounded) => break,
                Some(Verdict::Ambiguous) => return Err(search.error(own)),
                None if search.pending.is_empty() => return Err(search.error(own)),
                None => {}
            }

            if let Some(view) = search.receive().await {
                self.consider(view, &mut search)?;
            }
        }

        let serving = search.seeds().unfounded();
        unfounded::check_list(&seeds, &serving).await?;
        Ok(self.adopt(None, seeds))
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
            let is_same = |asked: &Asked| {
                asked.node.id() == node.id() && asked.node.address() == node.address()
            };
            if self.asked.iter().any(is_same) {
                continue;
            }

            let index = self.asked.len();
            let call = ViewsNode::new(node.clone()).get(GetRequest {});
            let call = call.independent().never_shed().into_future();
            self.pending
                .push(call.map(move |answer| (index, answer)).boxed());
            self.asked.push(Asked {
                node: node.clone(),
                answer: None,
            });
        }
    }

    /// Waits for the next answer, or for the end of the wait for objections. Returns the view that
    /// the answer names.
    async fn receive(&mut self) -> Option<View> {
        let mut epochs = self.newest.keys();
        if self.objections_due.is_none() && epochs.any(|epoch| self.confirmed(*epoch).is_some()) {
            self.objections_due = Some(Instant::now() + MAX_OBJECTION_WAIT);
        }

        let (index, answer) = match self.objections_due.filter(|_| !self.has_waited()) {
            Some(due) => timeout_at(due, self.pending.next()).await.ok()??,
            None => self.pending.next().await?,
        };
        self.asked[index].answer = Some(answer);

        let state = self.asked[index].state()?;
        View::received(state.view.as_ref().or(state.heard.as_ref()))
    }

    /// Returns the end of the search for a client of the `own` cluster, if the answers suffice.
    fn verdict(&self, own: Option<Cluster>) -> Option<Verdict<'_>> {
        // The seeds' addresses can pass to another cluster while the client's own is healthy.
        if let Some(Cluster::Epoch(epoch)) = own {
            if let Some(found) = self.confirmed(epoch) {
                return Some(Verdict::Follow(found));
            }
            if self.may_be_confirmed(epoch) && !self.has_waited() {
                return None;
            }
        }

        let seeds = self.seeds();
        match (seeds.majority(), own) {
            (Some(Cluster::Epoch(epoch)), _) => self.confirmed(epoch).map(Verdict::Adopt),
            (Some(Cluster::Unfounded), None | Some(Cluster::Unfounded)) => Some(Verdict::Unfounded),
            (None, None) if seeds.have_all_answered() || self.has_waited() => {
                match Vec::from_iter(seeds.clusters())[..] {
                    [Cluster::Epoch(epoch)] => self.confirmed(epoch).map(Verdict::Follow),
                    [] | [Cluster::Unfounded] => None,
                    _ => Some(Verdict::Ambiguous),
                }
            }
            _ => None,
        }
    }

    /// Returns the newest view of `epoch`, if a majority of it has answered.
    fn confirmed(&self, epoch: u64) -> Option<&Found> {
        let newest = self.newest.get(&epoch);
        newest.filter(|(view, _)| view.has_majority(self.states()))
    }

    /// Returns whether the pending answers could complete a majority of the newest view of `epoch`.
    fn may_be_confirmed(&self, epoch: u64) -> bool {
        self.newest.get(&epoch).is_some_and(|(view, _)| {
            let may_count = |id: &u32| {
                self.asked.iter().any(|asked| match asked.state() {
                    Some(state) => state.id == *id && view.counts(state),
                    None => asked.answer.is_none() && asked.node.id().get() == *id,
                })
            };
            view.ids().filter(may_count).count() >= view.majority()
        })
    }

    fn has_waited(&self) -> bool {
        self.objections_due.is_some_and(|due| due <= Instant::now())
    }

    fn seeds(&self) -> Seeds<'_> {
        let views: Vec<&View> = self.newest.values().map(|(view, _)| view).collect();
        Seeds::new(&self.asked[..self.seed_count], &views)
    }

    fn states(&self) -> impl Iterator<Item = &State> + Clone {
        self.asked.iter().filter_map(Asked::state)
    }

    fn errors(&self) -> Vec<NodeError> {
        let errors = self.asked.iter().filter_map(Asked::error);
        errors.cloned().collect()
    }

    /// Returns the error of a search that has found no view for a client of the `own` cluster.
    fn error(&self, own: Option<Cluster>) -> ViewError {
        let seeds = self.seeds();
        let mut clusters = seeds.clusters();
        clusters.extend(own);
        let is_ambiguous = clusters.len() > 1;

        let only = clusters.first().copied().filter(|_| !is_ambiguous);
        let own_epoch = own.filter(|own| *own != Cluster::Unfounded);
        if let Some(Cluster::Epoch(epoch)) = own_epoch.or(seeds.majority()).or(only)
            && let Some((view, _)) = self.newest.get(&epoch)
        {
            return match is_ambiguous {
                false => self.without_majority_of(view),
                true => ViewError::no_majority(view, self.states(), &self.errors()).with_advice(
                    &format!("That view has epoch {epoch:016x}, and of the seeds, {seeds}"),
                ),
            };
        }
        if is_ambiguous {
            return ViewError::SeedsDisagree(seeds.to_string());
        }

        if self.asked.is_empty() {
            return ViewError::Unreachable("the manager has no nodes".to_owned());
        }
        if self.states().next().is_none() {
            return ViewError::Unreachable(list(self.errors()));
        }

        let answers = self
            .states()
            .map(|state| format!("member {} has none", state.id));
        let errors = self.errors().into_iter().map(|error| error.to_string());
        ViewError::NotFounded(list(answers.chain(errors)))
    }

    fn without_majority_of(&self, view: &View) -> ViewError {
        let error = ViewError::no_majority(view, self.states(), &self.errors());

        let is_lost = |id: &u32| {
            let state = self.states().find(|state| state.id == *id);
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
