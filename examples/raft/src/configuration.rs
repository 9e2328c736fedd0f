//! Cluster membership and its quorums (section 6).

use std::collections::{BTreeMap, BTreeSet};

use gorums_runtime::NodeId;
use gorums_runtime::quorum::Quorums;

use crate::flaw::Flaw;
use crate::proto::{Configuration, Member};

/// Member addresses by id.
type Addresses = BTreeMap<NodeId, String>;

/// The members of one configuration, or of two while a change is under way. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    members: Addresses,
    /// "C_new" of a joint configuration.
    next: Option<Addresses>,
}

impl Members {
    /// Creates a configuration from ids and addresses (`host:port`).
    pub fn new(members: impl IntoIterator<Item = (NodeId, String)>) -> Self {
        Self {
            members: members.into_iter().collect(),
            next: None,
        }
    }

    /// Returns whether a change is under way: "C_old,new".
    pub fn is_joint(&self) -> bool {
        self.next.is_some()
    }

    /// Returns whether there are no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns the joint configuration of these members and the `next` ones.
    pub(crate) fn joint_with(&self, next: Self) -> Self {
        Self {
            members: self.members.clone(),
            next: Some(next.members),
        }
    }

    /// Returns "C_new" of a joint configuration.
    pub(crate) fn next(&self) -> Option<Self> {
        let members = self.next.clone()?;
        Some(Self {
            members,
            next: None,
        })
    }

    /// Returns whether `id` is a member, of either set.
    pub fn contains(&self, id: NodeId) -> bool {
        let next = self.next.as_ref();
        self.members.contains_key(&id) || next.is_some_and(|members| members.contains_key(&id))
    }

    /// Returns the members of both sets with their addresses. Omits an old member whose address a
    /// new member has taken over.
    pub fn addresses(&self) -> BTreeMap<NodeId, String> {
        let Some(next) = &self.next else {
            return self.members.clone();
        };
        let mut all = next.clone();
        for (id, address) in &self.members {
            if !next.values().any(|other| other == address) {
                all.entry(*id).or_insert_with(|| address.clone());
            }
        }
        all
    }

    /// Returns the ids of all members of both sets.
    pub(crate) fn ids(&self) -> BTreeSet<NodeId> {
        let all = self
            .members
            .keys()
            .chain(self.next.iter().flatten().map(|(id, _)| id));
        all.copied().collect()
    }

    /// Returns the quorums for elections and commitment: a majority, or separate majorities of the
    /// old and the new members.
    pub fn quorums(&self) -> Quorums<NodeId> {
        self.quorums_with(None)
    }

    /// Implements [`quorums`](Self::quorums). Only tests pass a flaw.
    pub(crate) fn quorums_with(&self, flaw: Option<Flaw>) -> Quorums<NodeId> {
        let majority = |members: &Addresses| {
            let ids = members.keys().copied();
            if flaw == Some(Flaw::SmallQuorum) {
                let small = Quorums::at_least(members.len() / 2, ids.clone());
                return small.unwrap_or_else(|_| Quorums::majority(ids));
            }
            Quorums::majority(ids)
        };

        match &self.next {
            Some(next) => majority(&self.members).and(majority(next)),
            None => majority(&self.members),
        }
    }
}

impl From<Configuration> for Members {
    fn from(configuration: Configuration) -> Self {
        let addresses = |members: Vec<Member>| {
            members
                .into_iter()
                .map(|member| (NodeId::new(member.id), member.address))
                .collect()
        };
        let next = configuration.next;
        Self {
            members: addresses(configuration.members),
            next: (!next.is_empty()).then(|| addresses(next)),
        }
    }
}

impl From<&Members> for Configuration {
    fn from(members: &Members) -> Self {
        let list = |addresses: &Addresses| {
            let members = addresses.iter().map(|(id, address)| Member {
                id: id.get(),
                address: address.clone(),
            });
            members.collect()
        };
        Self {
            members: list(&members.members),
            next: members.next.as_ref().map(list).unwrap_or_default(),
        }
    }
}
