//! The greetings that a member sends. Each other member has a loop of its own, so that a silent one
//! delays no other.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use gorums_runtime::errors::NodeError;
use gorums_runtime::{Node, NodeId};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::label::Runs;
use super::proto::members_gorums::MembersNode;
use super::refusals::Refusals;
use super::run::Run;
use super::witnesses::Answer;
use crate::Durable;

pub(super) const GREETING_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout of a greeting that announces a run. Its reply waits for the other member's disk.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay before the first repetition of a greeting. It doubles with each further one.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(25);

pub(super) const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The longest delay before a serving member greets a disconnected member again. A member is
/// greeted as soon as it connects, so more attempts would only count as failed calls.
const MAX_DISCONNECTED_RETRY_DELAY: Duration = Duration::from_secs(30);

/// The time between two raises of the run's counter.
const COUNTER_INTERVAL: Duration = Duration::from_secs(1);

/// The time that a stopping member spends on its last announcement.
const MAX_FAREWELL_TIME: Duration = Duration::from_secs(1);

impl Run {
    /// Returns the other members that the system lists now.
    pub(super) fn others(&self) -> Vec<NodeId> {
        let members = self.system.configuration();
        members
            .node_ids()
            .filter(|id| *id != self.system.id())
            .collect()
    }

    /// Raises the run's counter after commits that change data, and announces each durable value.
    /// Returns once a write has failed.
    pub(super) async fn count_changes(&self) {
        loop {
            sleep(COUNTER_INTERVAL).await;
            let Some((counter, durable)) = self.raise_counter() else {
                continue;
            };

            // A witness of a value that a crash can undo would reject the member's own file.
            if durable.await.is_err() {
                return;
            }
            self.announced.send_replace(Some(counter));
        }
    }

    /// Starts to store the next value of the counter, if commits have changed data since the last.
    fn raise_counter(&self) -> Option<(u64, Durable)> {
        let mut label = self.store.label();
        let has_changes = self.writer().take_has_changes();
        has_changes.then(|| (label.raise_counter(), self.save(&label)))
    }

    /// Tells the connected members the last value of the counter, so that they reject an earlier
    /// copy of the file. Call this after the last handler.
    pub(super) async fn say_farewell(&self) {
        if self.announced.borrow().is_none() || self.witness().is_some() {
            return;
        }

        drop(self.raise_counter());
        // An earlier value may not have been announced yet.
        let counter = self.store.label().counters.last().copied();
        let Some(counter @ 1..) = counter else {
            return;
        };

        let announce = async {
            if self.writer().sync_label().await.is_err() {
                return;
            }

            let connectivity = self.system.connectivity();
            let members = self.system.manager().nodes();
            let others = members.filter(|node| node.id() != self.system.id());
            let connected = others.filter(|node| connectivity.is_connected(node.id()));
            join_all(connected.map(|node| self.greet(node, Some(counter), Runs::All))).await;
        };
        let _ = timeout(MAX_FAREWELL_TIME, announce).await;
    }

    /// Greets all other members, including those that are added later.
    pub(super) async fn greet_members(&self) -> ! {
        let mut events = self.system.connectivity().events();
        let mut reconnections: HashMap<NodeId, Arc<Notify>> = HashMap::new();
        let mut loops = FuturesUnordered::new();

        loop {
            for member in self.others() {
                reconnections.entry(member).or_insert_with(|| {
                    let reconnection = Arc::new(Notify::new());
                    loops.push(self.keep_informed(member, Arc::clone(&reconnection)));
                    reconnection
                });
            }

            tokio::select! {
                biased;
                Some(removed) = loops.next() => drop(reconnections.remove(&removed)),
                Some(event) = events.next() => {
                    if let Some(reconnection) = reconnections.get(&event.node_id())
                        && event.is_connected()
                    {
                        reconnection.notify_one();
                    }
                }
                // A member that is added while it is down causes no event.
                () = sleep(MAX_RETRY_DELAY) => {}
            }
        }
    }

    /// Greets `member` until it has the latest announcement, and again after each `reconnection`.
    /// Returns the id once the system no longer lists it.
    ///
    /// A restarted member may not list this one, and then depends on being greeted.
    async fn keep_informed(&self, member: NodeId, reconnection: Arc<Notify>) -> NodeId {
        let mut announcements = self.announced.subscribe();
        let mut refusals = Refusals::default();
        let mut delay = MIN_RETRY_DELAY;
        let mut runs = Runs::All;

        while let Ok(node) = self.system.manager().node(member) {
            let announced = *announcements.borrow_and_update();
            let answer = self.greet(node, announced, runs).await;
            refusals.record(self, member, answer.as_ref().err());

            runs = match answer {
                Ok(Answer::Recorded) => Runs::Current,
                _ => Runs::All,
            };
            let is_informed = match answer {
                Ok(Answer::Accepted) => announced.is_none(),
                Ok(_) => true,
                Err(_) => false,
            };
            self.witnesses
                .send_modify(|witnesses| witnesses.count(member, answer));

            delay = tokio::select! {
                biased;
                () = reconnection.notified() => {
                    // The member may have restarted on another file.
                    runs = Runs::All;
                    MIN_RETRY_DELAY
                }
                _ = announcements.changed(), if is_informed => MIN_RETRY_DELAY,
                () = sleep(delay), if !is_informed => self.max_retry_delay(member).min(delay * 2),
            };
        }
        member
    }

    fn max_retry_delay(&self, member: NodeId) -> Duration {
        if self.is_serving() && !self.system.connectivity().is_connected(member) {
            MAX_DISCONNECTED_RETRY_DELAY
        } else {
            MAX_RETRY_DELAY
        }
    }

    /// Greets `node` once, and checks this member's state against the reply.
    async fn greet(
        &self,
        node: Node,
        announced: Option<u64>,
        runs: Runs,
    ) -> Result<Answer, NodeError> {
        let member = node.id();
        let greeting = self.greeting(&self.store.label(), announced, runs);
        let call = MembersNode::new(node).meet(greeting);
        let limit = announced.map_or(GREETING_TIMEOUT, |_| ANNOUNCEMENT_TIMEOUT);
        let reply = call.with_timeout(limit).never_shed().await?;

        if self.receive(member, &reply).is_err() {
            // The run has ended.
            return std::future::pending().await;
        }

        // A member replies to an announcement only once its record is durable.
        if announced.is_some() && self.store.label().is_recorded_by(&reply) {
            Ok(Answer::Recorded)
        } else {
            Ok(Answer::Accepted)
        }
    }
}
