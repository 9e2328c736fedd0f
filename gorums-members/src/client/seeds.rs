//! The cluster that each seed belongs to, according to its answer in a search.

use std::collections::BTreeSet;
use std::fmt;

use gorums_runtime::Node;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;

use crate::View;
use crate::member::DISK_WITHOUT_VIEWS;
use crate::proto::State;

/// A node of a search, and its answer.
pub(super) struct Asked {
    pub(super) node: Node,
    /// `None` while the answer is pending.
    pub(super) answer: Option<Result<State, NodeError>>,
}

impl Asked {
    pub(super) fn state(&self) -> Option<&State> {
        self.answer.as_ref()?.as_ref().ok()
    }

    pub(super) fn error(&self) -> Option<&NodeError> {
        self.answer.as_ref()?.as_ref().err()
    }

    /// Returns whether both nodes lead to one member, as two names of a host do.
    fn is_alias_of(&self, other: &Self) -> bool {
        let identity = |state: &State| {
            let epoch = state.view.as_ref().map(|view| view.epoch);
            (state.id, state.disk_id, epoch)
        };
        let states = self.state().zip(other.state());
        states.is_some_and(|(own, other)| identity(own) == identity(other))
    }

    /// Returns the node's claim, given the `views` that the search has found.
    fn claim(&self, views: &[&View]) -> Option<Claim> {
        let state = match self.answer.as_ref()? {
            Ok(state) => state,
            Err(error) if error.code() == Code::Unimplemented => {
                let listing = listing(views, self.node.id().get(), &self.node.address(), None);
                return Some(Claim::Member(listing.unwrap_or(Cluster::Unfounded)));
            }
            Err(_) => return None,
        };
        if let Some(view) = &state.view {
            return Some(Claim::Member(Cluster::Epoch(view.epoch)));
        }

        // A member may have missed its first view.
        if let Some(cluster) = listing(views, state.id, state.address(), Some(state.disk_id)) {
            return Some(Claim::Member(cluster));
        }
        if state.disk_id == DISK_WITHOUT_VIEWS {
            return Some(Claim::Member(Cluster::Unfounded));
        }

        let heard = state.heard.as_ref()?;
        Some(Claim::Heard(Cluster::Epoch(heard.epoch)))
    }
}

/// Returns the cluster whose view lists a member, with its `disk_id` if that is known. All files
/// from before views have one disk id, so only the address tells those of two clusters apart.
fn listing(views: &[&View], id: u32, address: &str, disk_id: Option<u64>) -> Option<Cluster> {
    views.iter().find_map(|view| {
        let entry = view.entry(id)?;
        let has_disk = disk_id.is_none_or(|disk_id| disk_id == entry.disk_id);
        (has_disk && entry.address == address).then(|| Cluster::Epoch(view.epoch()))
    })
}

/// One of the clusters that can share a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cluster {
    /// A cluster with data, but without a view.
    Unfounded,
    Epoch(u64),
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unfounded => f.write_str("data without a view"),
            Self::Epoch(epoch) => write!(f, "epoch {epoch:016x}"),
        }
    }
}

/// A seed's relation to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    /// The seed's file belongs to the cluster.
    Member(Cluster),
    /// The seed has a new file, and knows the cluster from another member. That is no second
    /// witness.
    Heard(Cluster),
}

impl Claim {
    fn cluster(self) -> Cluster {
        let (Self::Member(cluster) | Self::Heard(cluster)) = self;
        cluster
    }
}

/// The seeds of a search, with their claims so far.
pub(super) struct Seeds<'a>(Vec<(&'a Asked, Option<Claim>)>);

impl<'a> Seeds<'a> {
    /// Judges the answers of `seeds`, given the `views` that the search has found.
    pub(super) fn new(seeds: &'a [Asked], views: &[&View]) -> Self {
        Self(seeds.iter().map(|seed| (seed, seed.claim(views))).collect())
    }

    /// Returns the cluster of a majority of all seeds. The aliases of a member count as one seed.
    pub(super) fn majority(&self) -> Option<Cluster> {
        let mut claims = Vec::new();
        for (index, (seed, claim)) in self.0.iter().enumerate() {
            let mut earlier = self.0[..index].iter();
            if !earlier.any(|(other, _)| seed.is_alias_of(other)) {
                claims.push(*claim);
            }
        }

        self.clusters().into_iter().find(|cluster| {
            let vote = Some(Claim::Member(*cluster));
            let votes = claims.iter().filter(|claim| **claim == vote);
            votes.count() > claims.len() / 2
        })
    }

    /// Returns the clusters that any seed has named.
    pub(super) fn clusters(&self) -> BTreeSet<Cluster> {
        let claims = self.0.iter().filter_map(|(_, claim)| *claim);
        claims.map(Claim::cluster).collect()
    }

    /// Returns the seeds that have data without a view.
    pub(super) fn unfounded(&self) -> Vec<&'a Asked> {
        let unfounded = Some(Claim::Member(Cluster::Unfounded));
        let seeds = self.0.iter().filter(|(_, claim)| *claim == unfounded);
        seeds.map(|(seed, _)| *seed).collect()
    }

    pub(super) fn have_all_answered(&self) -> bool {
        self.0.iter().all(|(seed, _)| seed.answer.is_some())
    }
}

/// Lists each seed's epoch.
impl fmt::Display for Seeds<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(seed, claim): &(&Asked, Option<Claim>)| {
            let node = &seed.node;
            match (claim, &seed.answer) {
                (Some(Claim::Member(cluster)), _) => format!("{node} has {cluster}"),
                (Some(Claim::Heard(cluster)), _) => format!("{node} has heard of {cluster}"),
                (None, Some(Ok(_))) => format!("{node} has no view"),
                (None, Some(Err(error))) => error.to_string(),
                (None, None) => format!("{node} has not answered"),
            }
        };

        let seeds: Vec<String> = self.0.iter().map(describe).collect();
        f.write_str(&seeds.join("; "))
    }
}
