//! Learns the views that a member has missed. Safety does not depend on this.

use std::sync::Weak;
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{Configuration, Node, System, members};
use tokio::time::{Instant, sleep_until};

use super::standing::Standing;
use super::{DISK_WITHOUT_VIEWS, Shared};
use crate::View;
use crate::proto::views_gorums::ViewsNode;
use crate::proto::{GetRequest, State};

/// The time between two polls, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(1);

/// Polls until the member is dropped. It holds the member only briefly, because that keeps the
/// member's file open.
pub(super) async fn poll_views(member: Weak<Shared>) {
    let mut seeds = None;
    // The first poll finds no connection yet, and so causes no warning.
    let mut warned_of = None;
    while let Some(system) = member.upgrade().map(|member| member.system.clone()) {
        let next_poll = Instant::now() + INTERVAL;
        if member.upgrade().is_some_and(|member| member.awaits_views()) {
            sleep_until(next_poll).await;
            continue;
        }

        let mut states = ask(connected_members(&system)).await;

        // All members that this one knows may have been replaced while it was down.
        seeds = member
            .upgrade()
            .filter(|member| !member.is_confirmed_by(&states))
            .and_then(|member| member.unlisted_seeds(seeds.as_ref()));
        states.extend(
            ask(seeds
                .iter()
                .flat_map(Configuration::nodes)
                .cloned()
                .collect())
            .await,
        );

        if let Some(member) = member.upgrade() {
            member.learn_from(&states);

            let standing = *member.standing.borrow();
            match warned_of {
                None => warned_of = Some(Standing::Counts),
                Some(earlier) if earlier == standing => {}
                Some(_) => {
                    standing.warn(system.id());
                    warned_of = Some(standing);
                }
            }
        }
        sleep_until(next_poll).await;
    }
}

/// Leaves out the members that are down, because their calls would only count as failures.
fn connected_members(system: &System) -> Vec<Node> {
    let connected = system.connectivity().connected();
    let members = system.manager().nodes();
    members
        .filter(|node| connected.contains(&node.id()))
        .collect()
}

async fn ask(nodes: Vec<Node>) -> Vec<State> {
    let calls = nodes.into_iter().map(|node| {
        let call = ViewsNode::new(node).get(GetRequest {});
        call.with_timeout(INTERVAL).never_shed().into_future()
    });
    join_all(calls).await.into_iter().flatten().collect()
}

/// Returns whether the members with files of another epoch leave `view` no majority.
fn is_outnumbered(view: &View, states: &[State]) -> bool {
    let has_other_epoch = |id: &u32| {
        let states = states.iter().filter(|state| state.id == *id);
        let mut stored = states.flat_map(|state| &state.view);
        stored.any(|stored| stored.epoch != view.epoch())
    };
    view.ids().filter(|id| !has_other_epoch(id)).count() < view.majority()
}

impl Shared {
    /// Asks the connected members once, apart from the periodic polls.
    pub(super) async fn poll_members(&self) {
        self.learn_from(&ask(connected_members(&self.system)).await);
    }

    /// Returns whether the file has served without views, and the member has no sign of `init`.
    /// The others may then lack the service, and the status would show each poll as a failure.
    fn awaits_views(&self) -> bool {
        let locked = self.lock();
        let acceptor = &locked.acceptor;
        let has_sign_of_init =
            acceptor.view.is_some() || acceptor.ballots.promised > 0 || locked.has_seen_ticket;
        acceptor.disk_id == DISK_WITHOUT_VIEWS && !has_sign_of_init
    }

    fn is_confirmed_by(&self, states: &[State]) -> bool {
        let view = self.lock().acceptor.view.clone();
        view.is_some_and(|view| view.has_majority(states.iter()))
    }

    /// Returns the nodes of the system's first list that it no longer has at those addresses.
    fn unlisted_seeds(&self, reusable: Option<&Configuration>) -> Option<Configuration> {
        let listed = self.system.configuration();
        let seeds = self.seeds.iter().map(|(id, address)| (*id, &**address));
        let is_listed = |id, address| listed.node(id).is_ok_and(|node| node.address() == address);
        let others = seeds.filter(|(id, _)| *id != self.system.id());
        let unlisted = others.filter(|&(id, address)| !is_listed(id, address));
        members::configuration(self.system.manager(), unlisted, reusable).ok()
    }

    fn learn_from(&self, states: &[State]) {
        let mut views: Vec<View> = states
            .iter()
            .filter_map(|state| View::received(state.view.as_ref()))
            .collect();
        views.sort_by_key(View::number);

        for view in views.iter().rev() {
            // A member of another epoch has nothing to teach.
            let _ = self.learn(view);
        }

        let mut locked = self.lock();
        locked.heard = views.pop();
        if let Some(view) = locked.acceptor.view.clone() {
            // The verdict lasts while the others are silent.
            locked.is_outnumbered &= !view.has_majority(states.iter());
            locked.is_outnumbered |= is_outnumbered(&view, states);
        }
        self.update_standing(&mut locked);
    }
}
