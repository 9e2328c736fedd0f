//! The agreement on the first view.

use std::sync::Arc;

use futures::future::try_join_all;
use gorums_runtime::Node;

use super::agreement::Agreement;
use crate::address::check_new_address;
use crate::client::Known;
use crate::error::list;
use crate::member::DISK_WITHOUT_VIEWS;
use crate::proto::views_gorums::ViewsNode;
use crate::proto::{Entry, GetRequest, State};
use crate::view::draw_epoch;
use crate::{ChangeError, View};

impl<H: Send + Sync + 'static> Known<H> {
    /// Returns the state of each of the manager's nodes.
    pub(super) async fn ask_founders(&self) -> Result<Vec<State>, ChangeError> {
        try_join_all(self.manager.nodes().map(ask_founder)).await
    }

    /// Agrees on the first view of the founders with these `states`, unless there is one, and stores
    /// it at a majority.
    pub(super) async fn found(self: &Arc<Self>, states: &[State]) -> Result<View, ChangeError> {
        let entries = states.iter().map(|state| Entry {
            id: state.id,
            disk_id: state.disk_id,
            address: state.address().to_owned(),
        });
        let voters = View::new(0, 0, entries.collect()).map_err(|reason| {
            ChangeError::Invalid(format!(
                "the founders list themselves at unusable addresses: {reason}"
            ))
        })?;

        let view = self.first_or_current_view(&voters, states).await?;
        // An earlier `init` may have died before it had stored its view at a majority.
        self.store(&view, &view, None).await?;

        if view.entries() != voters.entries() {
            return Err(ChangeError::Invalid(format!(
                "the cluster is founded, but its {view} does not list these members on their present \
                 disks; use `replace` for a member that has lost its disk, or `add` or `remove`"
            )));
        }
        Ok(view)
    }

    async fn first_or_current_view(
        self: &Arc<Self>,
        voters: &View,
        states: &[State],
    ) -> Result<View, ChangeError> {
        let has_view = |state: &State| state.view.is_some() || state.heard.is_some();
        if !states.iter().any(has_view) {
            for founder in voters.entries() {
                check_new_address(founder.id, &founder.address, None)
                    .map_err(ChangeError::Invalid)?;
            }
            require_same_list(voters, states)?;
            if let Agreement::Reached(view) = self.agree(voters, &first_view(voters)?).await? {
                self.adopt(Some(view.clone()), self.nodes_of(&view)?);
                return Ok(view);
            }
        }

        let route = self.search().await?;
        route.view.clone().ok_or(ChangeError::Contended)
    }
}

async fn ask_founder(node: Node) -> Result<State, ChangeError> {
    let state = ViewsNode::new(node).get(GetRequest {}).never_shed().await;
    state.map_err(|error| {
        ChangeError::Unreachable(format!(
            "`init` needs every founder to run with views: {error}"
        ))
    })
}

/// Fails unless each founder lists the `voters`. It would refuse to vote for other ids, and might
/// not reach other addresses.
fn require_same_list(voters: &View, states: &[State]) -> Result<(), ChangeError> {
    let describe = |entries: &[Entry]| {
        let members = entries.iter().map(|entry| {
            let address = entry.address.escape_debug();
            format!("{}={address}", entry.id)
        });
        list(members)
    };

    let wanted = describe(voters.entries());
    for state in states {
        let own = describe(&state.seeds);
        if own != wanted {
            return Err(ChangeError::Invalid(format!(
                "member {} was started with the members {own}, but `init` has found {wanted}; give \
                 all the same list",
                state.id
            )));
        }
    }
    Ok(())
}

fn first_view(voters: &View) -> Result<View, ChangeError> {
    let mut members = voters.entries().to_vec();
    let epoch = draw_epoch(&members);

    // Beside a file with earlier data, a new disk has taken the place of a lost one.
    if members
        .iter()
        .any(|entry| entry.disk_id == DISK_WITHOUT_VIEWS)
    {
        for entry in &mut members {
            entry.disk_id = DISK_WITHOUT_VIEWS;
        }
    }
    View::new(epoch, 1, members).map_err(ChangeError::Invalid)
}
