//! The members that take part in a copy, and the calls to them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use futures::{StreamExt, stream};
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{AggregateCall, CallOptions, Configuration, Method, NodeId};

use crate::chunks::{self, Received};
use crate::proto::tables_gorums::TablesConfiguration;
use crate::proto::{Digests, PageRequest, Pairs};
use crate::ticket::{Purpose, Ticket};
use crate::{View, refusal};

/// The reason why a member of a release without tables is absent from a copy.
pub(in crate::operator) const NAMES_NO_TABLES: &str =
    "it names no tables; upgrade its program, or use the operator of that program";

/// A reply of each member of one majority.
pub(super) type ByMember<T> = BTreeMap<NodeId, T>;

/// The members of a copy's view.
pub(super) struct Members {
    view: View,
    nodes: Configuration,
    options: CallOptions,
    /// The member that each majority must include.
    needed: Option<NodeId>,
    /// The members that have failed after they had joined a page's majority. They may well be the
    /// first to answer again, and cost a timeout for each page.
    left_out: ByMember<Status>,
}

/// The reason why an attempt has failed.
pub(super) enum Failure {
    /// Too few members have answered.
    NoMajority(Vec<NodeError>),
    /// A member of the page's majority has failed a later call.
    Member(NodeId, Status),
}

impl Members {
    pub(super) fn new(
        view: View,
        nodes: Configuration,
        needed: Option<NodeId>,
        timeout: Duration,
    ) -> Self {
        let options = Ticket::options(&view, Purpose::Copy);
        Self {
            options: options.with_timeout(timeout).never_shed(),
            view,
            nodes,
            needed,
            left_out: BTreeMap::new(),
        }
    }

    pub(super) fn view(&self) -> &View {
        &self.view
    }

    pub(super) fn needed(&self) -> Option<u32> {
        self.needed.map(NodeId::get)
    }

    /// Returns the members from which an attempt takes its majority.
    pub(super) fn candidates(&self) -> Result<TablesConfiguration, Failure> {
        self.only(|id| !self.left_out.contains_key(&id))
    }

    /// Returns the first replies to `call` that make a majority with the needed member.
    pub(super) async fn first_majority<M: Method>(
        &self,
        call: AggregateCall<M>,
    ) -> Result<ByMember<M::Reply>, Failure> {
        let other_places = self.view.majority() - usize::from(self.needed.is_some());
        let mut others = 0;
        let mut replies = BTreeMap::new();
        let mut errors = Vec::new();

        let mut responses = call.cancel_rest().responses();
        while let Some((id, response)) = responses.next().await {
            match response {
                Ok(reply) if Some(id) == self.needed => drop(replies.insert(id, reply)),
                Ok(reply) if others < other_places => {
                    others += 1;
                    replies.insert(id, reply);
                }
                Ok(_) => {}
                Err(error) => errors.push(error),
            }

            if replies.len() == self.view.majority() {
                return Ok(replies);
            }
        }
        Err(Failure::NoMajority(errors))
    }

    /// Returns the digests of `page` at each member of `majority`.
    pub(super) async fn digest(
        &self,
        majority: &[NodeId],
        page: PageRequest,
    ) -> Result<ByMember<Digests>, Failure> {
        let members = self.only(|id| majority.contains(&id))?;
        let mut responses = members.digest(page).cancel_rest().responses();

        let mut digests = BTreeMap::new();
        while let Some((id, response)) = responses.next().await {
            digests.insert(id, response?);
        }
        Ok(digests)
    }

    /// Returns the pairs of `page` at each member of `majority`.
    pub(super) async fn scan(
        &self,
        majority: &[NodeId],
        page: PageRequest,
    ) -> Result<ByMember<Pairs>, Failure> {
        let members = self.only(|id| majority.contains(&id))?;
        let mut responses = members.scan(page).responses();

        let mut partial: ByMember<Received> = BTreeMap::new();
        let mut complete = BTreeMap::new();
        while let Some((id, response)) = responses.next().await {
            let pushed = partial.entry(id).or_default().push(&response?);
            if let Some(pairs) = pushed.map_err(|status| Failure::Member(id, status))? {
                complete.insert(id, pairs);
            }
        }

        match majority.iter().find(|id| !complete.contains_key(id)) {
            Some(id) => Err(Failure::Member(*id, chunks::truncated())),
            None => Ok(complete),
        }
    }

    /// Sends members the pairs that they lack, and waits until all have merged them durably.
    pub(super) async fn merge(&self, lacking: ByMember<Pairs>) -> Result<(), Failure> {
        let members = TablesConfiguration::new(self.nodes.clone());
        let members = members.with_options(self.options.clone());

        let mut merges = Vec::new();
        for (id, pairs) in lacking {
            let member = members.node(id).expect("the member has replied");
            merges.push(member.merge(stream::iter(chunks::split(&pairs))).send());
        }
        try_join_all(merges).await?;
        Ok(())
    }

    /// Leaves the member that has caused `failure` out of later attempts, unless they need it.
    pub(super) fn leave_out(&mut self, failure: Failure) {
        if let Failure::Member(id, status) = failure
            && Some(id) != self.needed
        {
            self.left_out.insert(id, status);
        }
    }

    /// Lets the members that were left out take part again, apart from those that cannot merge the
    /// states. Returns whether there were any.
    pub(super) fn readmit(&mut self) -> bool {
        let before = self.left_out.len();
        self.left_out
            .retain(|_, status| status.code() == Code::Unimplemented);
        self.left_out.len() < before
    }

    /// Names each member that was absent from the attempt that has ended with `failure`.
    pub(super) fn explain(&self, failure: &Failure) -> String {
        let describe = |(id, status): (&NodeId, &Status)| {
            format!("member {id}: {}", status.message().escape_debug())
        };
        let mut reasons: Vec<String> = self.left_out.iter().map(describe).collect();

        match failure {
            Failure::Member(id, status) => reasons.push(describe((id, status))),
            Failure::NoMajority(errors) => reasons.extend(errors.iter().map(describe_absence)),
        }
        reasons.join("; ")
    }

    fn only(&self, includes: impl Fn(NodeId) -> bool) -> Result<TablesConfiguration, Failure> {
        let excluded = self.nodes.node_ids().filter(|id| !includes(*id));
        let nodes = self.nodes.without(excluded);
        let nodes = nodes.map_err(|_| Failure::NoMajority(Vec::new()))?;
        Ok(TablesConfiguration::new(nodes).with_options(self.options.clone()))
    }
}

fn describe_absence(error: &NodeError) -> String {
    match error.code() {
        Code::Unimplemented => format!("member {}: {NAMES_NO_TABLES}", error.node_id()),
        _ => error.to_string(),
    }
}

impl Failure {
    /// Returns the views with which members have refused the attempt.
    pub(super) fn views(&self) -> Vec<View> {
        match self {
            Self::NoMajority(errors) => {
                let statuses = errors.iter().map(NodeError::status);
                statuses.filter_map(refusal::view_in).collect()
            }
            Self::Member(_, status) => Vec::from_iter(refusal::view_in(status)),
        }
    }
}

impl From<NodeError> for Failure {
    fn from(error: NodeError) -> Self {
        Self::Member(error.node_id(), error.into_status())
    }
}
