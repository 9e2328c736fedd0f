//! The newest view that a client has heard of, with its nodes and its handle.

use std::sync::{Arc, Mutex, PoisonError, RwLock};

use futures::FutureExt;
use futures::future::{BoxFuture, Shared, WeakShared};
use gorums_runtime::errors::NodeError;
use gorums_runtime::members::Signal;
use gorums_runtime::{CallOptions, Configuration, Manager, members};

use super::seeds::Cluster;
use crate::ticket::{Purpose, Ticket};
use crate::{View, ViewError, refusal};

type Bind<H> = dyn Fn(Configuration, CallOptions) -> H + Send + Sync;

type Search<H> = BoxFuture<'static, Result<Arc<Route<H>>, ViewError>>;

/// A view, and the means to call its members.
pub(crate) struct Route<H> {
    /// `None` for the manager's own nodes, in a cluster that has data but no view yet.
    pub(crate) view: Option<View>,
    pub(crate) nodes: Configuration,
    pub(crate) handle: H,
}

impl<H> Route<H> {
    /// Returns whether a call in the `earlier` route may be repeated in this one.
    pub(super) fn succeeds(&self, earlier: &Self) -> bool {
        match (&self.view, &earlier.view) {
            (Some(view), Some(earlier_view)) if view == earlier_view => {
                earlier.has_closed_node() && !self.has_closed_node()
            }
            (Some(view), Some(earlier_view)) => view.is_after(earlier_view),
            (view, _) => view.is_some(),
        }
    }

    pub(super) fn cluster(&self) -> Cluster {
        let view = self.view.as_ref();
        view.map_or(Cluster::Unfounded, |view| Cluster::Epoch(view.epoch()))
    }

    /// Returns the size of a majority of the view, also if a copy calls only some of its members.
    pub(super) fn majority(&self) -> usize {
        let view = self.view.as_ref();
        view.map_or(self.nodes.size() / 2 + 1, View::majority)
    }

    /// Returns whether the program has removed one of the nodes from the manager.
    fn has_closed_node(&self) -> bool {
        self.nodes.nodes().any(members::is_closed)
    }
}

/// The state that the clones of a client share.
pub(crate) struct Known<H> {
    pub(crate) manager: Manager,
    bind: Box<Bind<H>>,
    route: RwLock<Option<Arc<Route<H>>>>,
    /// The running search, which all calls that need one share.
    search: Mutex<Option<WeakShared<Search<H>>>>,
    /// Raised at each sign that the members may have changed, such as a lost connection.
    pub(super) doubts: Signal,
}

impl<H: Send + Sync + 'static> Known<H> {
    pub(super) fn new(manager: Manager, bind: Box<Bind<H>>) -> Arc<Self> {
        Arc::new(Self {
            manager,
            bind,
            route: RwLock::default(),
            search: Mutex::default(),
            doubts: Signal::default(),
        })
    }

    pub(crate) fn route(&self) -> Option<Arc<Route<H>>> {
        let route = self.route.read();
        route.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Learns the views in the refusals among `errors`. Returns the known route if a call in
    /// `route` may be repeated there.
    pub(super) fn route_after(
        &self,
        route: &Route<H>,
        errors: &[NodeError],
    ) -> Option<Arc<Route<H>>> {
        for view in errors
            .iter()
            .filter_map(|error| refusal::view_in(error.status()))
        {
            self.learn(&view);
        }
        self.route().filter(|next| next.succeeds(route))
    }

    /// Moves on to `view` if it follows the known one. Only a search can choose the epoch.
    pub(crate) fn learn(&self, view: &View) {
        let Some(known) = self.route() else {
            return;
        };

        if known
            .view
            .as_ref()
            .is_some_and(|known| view.is_after(known))
            && let Ok(nodes) = self.nodes_of(view)
        {
            let route = self.bind(Some(view.clone()), nodes, Purpose::Client);
            self.replace_if(&route, |known| route.succeeds(known));
        }
    }

    /// Moves on to a `view` that a majority of its `nodes` has confirmed, unless the known route is
    /// as good, or in another cluster. Returns the resulting route.
    pub(super) fn follow(&self, view: View, nodes: Configuration) -> Arc<Route<H>> {
        let route = self.bind(Some(view), nodes, Purpose::Client);
        self.replace_if(&route, |known| {
            route.cluster() == known.cluster() && route.succeeds(known)
        });
        self.route().unwrap_or(route)
    }

    /// Like [`follow`](Self::follow), but also leaves another cluster for the epoch of `view`.
    pub(crate) fn adopt(&self, view: Option<View>, nodes: Configuration) -> Arc<Route<H>> {
        let route = self.bind(view, nodes, Purpose::Client);
        self.replace_if(&route, |known| match (&route.view, &known.view) {
            (Some(view), Some(known)) if view.epoch() != known.epoch() => true,
            (None, None) => true,
            _ => route.succeeds(known),
        });
        self.route().unwrap_or(route)
    }

    /// Returns the nodes of `view`, and keeps the connections that the known route has to them.
    pub(crate) fn nodes_of(&self, view: &View) -> Result<Configuration, ViewError> {
        let known = self.route();
        let reusable = known.as_ref().map(|known| &known.nodes);
        Ok(members::configuration(
            &self.manager,
            view.members(),
            reusable,
        )?)
    }

    pub(super) fn bind(
        &self,
        view: Option<View>,
        nodes: Configuration,
        purpose: Purpose,
    ) -> Arc<Route<H>> {
        let options = match &view {
            Some(view) => Ticket::options(view, purpose),
            None => CallOptions::inherit(),
        };
        let handle = (self.bind)(nodes.clone(), options);
        Arc::new(Route {
            view,
            nodes,
            handle,
        })
    }

    /// Returns the running search, or starts one. It runs to its end in the background, outside
    /// the deadline of any handler.
    pub(super) fn shared_search(self: &Arc<Self>) -> Shared<Search<H>> {
        let mut running = self.search.lock().unwrap_or_else(PoisonError::into_inner);
        let latest = running.as_ref().and_then(WeakShared::upgrade);
        if let Some(search) = latest.filter(|search| search.peek().is_none()) {
            return search;
        }

        let known = Arc::clone(self);
        let search = async move { known.search().await }.boxed().shared();
        tokio::spawn(search.clone());
        *running = search.downgrade();
        search
    }

    fn replace_if(&self, route: &Arc<Route<H>>, is_better_than: impl FnOnce(&Route<H>) -> bool) {
        let mut known = self.route.write().unwrap_or_else(PoisonError::into_inner);
        if known.as_deref().is_none_or(is_better_than) {
            let replaced = known.replace(Arc::clone(route));

            // The handle is the program's, so it is dropped without the lock.
            drop(known);
            drop(replaced);

            self.doubts.raise_on_losses(&route.nodes);
        }
    }
}
