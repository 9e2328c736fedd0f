//! The calls with which an operator identifies members, and stores views at them.

use std::sync::Arc;

use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;
use gorums_runtime::{Configuration, NodeId, Replies, members};

use crate::address::check_new_address;
use crate::client::Known;
use crate::member::DISK_WITHOUT_VIEWS;
use crate::proto::views_gorums::{ViewsConfiguration, ViewsNode};
use crate::proto::{GetRequest, State};
use crate::{ChangeError, View, ViewError};

const WAITING_MEMBER: &str =
    "A member that runs may wait for its disk, or for its check for lost state";

impl<H: Send + Sync + 'static> Known<H> {
    /// Returns the `given` address of the member `id`, or else that in `view`, or else its seed's.
    pub(super) fn address_of(
        &self,
        id: NodeId,
        given: Option<&str>,
        view: &View,
    ) -> Result<String, ChangeError> {
        let listed = view.entry(id.get()).map(|entry| entry.address.as_str());
        if let Some(address) = given.or(listed) {
            return Ok(address.to_owned());
        }

        let seed = self.manager.node(id);
        seed.map(|seed| seed.address()).map_err(|_| {
            ChangeError::Invalid(format!(
                "member {id} is neither a seed nor in {view}; give its address"
            ))
        })
    }

    /// Returns the state of the member that runs at `address`, if it can join. `view` is the one
    /// in which the command has started.
    pub(super) async fn identify(
        &self,
        id: NodeId,
        address: &str,
        view: &View,
    ) -> Result<State, ChangeError> {
        let check_address = |address| {
            check_new_address(id.get(), address, Some(view)).map_err(ChangeError::Invalid)
        };
        check_address(address)?;

        let nodes = members::configuration(&self.manager, [(id, address)], None);
        let nodes = nodes.map_err(|error| ChangeError::Invalid(error.to_string()))?;
        let node = nodes.node(id).expect("the configuration has that node");

        let state = ViewsNode::new(node).get(GetRequest {}).never_shed().await;
        let state = state.map_err(|error| {
            ChangeError::Unreachable(format!(
                "{error}; start that member first, or give its new address"
            ))
        })?;

        // The operator's way to the member, such as a tunnel, need not be that of the others.
        let own = state.address();
        check_address(own)?;
        if own != address {
            return Err(ChangeError::Invalid(format!(
                "member {id} lists itself at {own:?}, not at {address:?}; give that address, or \
                 correct the member's list"
            )));
        }

        // The copy would spread the data of such a file, and could replace the cluster's own.
        let has_foreign_data = state.disk_id == DISK_WITHOUT_VIEWS && state.view.is_none();
        if has_foreign_data && !view.lists(id.get(), DISK_WITHOUT_VIEWS) {
            return Err(ChangeError::Invalid(format!(
                "the file of member {id} has served without views, and {view} does not list it; \
                 check its directory, or start that member with an empty directory"
            )));
        }

        let stored = state.view.as_ref();
        if stored.is_some_and(|stored| stored.epoch != view.epoch()) {
            return Err(ChangeError::Invalid(format!(
                "the file of member {id} is from another `init` or `restore`; start that member \
                 with an empty directory"
            )));
        }

        Ok(state)
    }

    /// Sends `view` to the members of `recipients`. Waits until a majority of them is ready for a
    /// copy, including the member `needed`. Returns the ids of those that are, in arrival order.
    pub(super) async fn store(
        self: &Arc<Self>,
        view: &View,
        recipients: &View,
        needed: Option<u32>,
    ) -> Result<Vec<u32>, ViewError> {
        let known = Arc::clone(self);
        let counted = recipients.clone();
        let decide = move |states: &mut Replies<State>| {
            for state in states.messages() {
                known.learn_from(state);
            }

            let ready = states.messages().filter(|state| counted.counts(state));
            let ready: Vec<u32> = ready.map(|state| state.id).collect();
            let has_needed = needed.is_none_or(|id| ready.contains(&id));
            (has_needed && ready.len() >= counted.majority()).then_some(ready)
        };

        let nodes = ViewsConfiguration::new(self.nodes_of(recipients)?);
        let call = nodes.store(view.to_proto()).never_shed();
        call.quorum(decide).await.map_err(|error| {
            let states: Vec<&State> = error
                .replies_of()
                .into_iter()
                .flat_map(Replies::messages)
                .collect();
            let failure = ViewError::no_majority(recipients, states.into_iter(), error.errors());

            // The member's own explanation would arrive after the deadline.
            let is_late = |error: &NodeError| error.code() == Code::DeadlineExceeded;
            if error.errors().iter().any(is_late) {
                failure.with_advice(WAITING_MEMBER)
            } else {
                failure
            }
        })
    }

    /// Stores `view` at a bare majority that includes the member `id`, and returns those nodes.
    pub(super) async fn store_at_bare_majority(
        self: &Arc<Self>,
        view: &View,
        id: u32,
    ) -> Result<Configuration, ChangeError> {
        if view.entry(id).is_none() {
            return Err(ChangeError::Invalid(format!(
                "there is no member {id} in {view}"
            )));
        }

        let ready = match self.store(view, view, Some(id)).await {
            Err(ViewError::NoMajority { absent, .. }) => {
                return Err(ChangeError::Unreachable(format!(
                    "the copy to member {id} needs that member and a majority of {view}; {absent}"
                )));
            }
            ready => ready?,
        };

        let others = ready.into_iter().filter(|other| *other != id);
        let chosen: Vec<u32> = others.take(view.majority() - 1).chain([id]).collect();
        let left_out = view.ids().filter(|id| !chosen.contains(id));

        // The majorities of a subset are majorities of the whole view.
        let nodes = self.nodes_of(view)?.without(left_out.map(NodeId::new));
        Ok(nodes.expect("the member itself remains"))
    }

    pub(super) fn learn_from(&self, state: &State) {
        if let Some(view) = View::received(state.view.as_ref()) {
            self.learn(&view);
        }
    }
}
