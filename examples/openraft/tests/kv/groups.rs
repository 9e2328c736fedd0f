//! In-memory tests of groups whose processes fail, join, or have the wrong identity.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_openraft::Encoding;
use gorums_runtime::server::Groups;
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::{CallOptions, NodeId};
use openraft::{BasicNode, RaftMetrics};
use openraft_kv::proto::store::store_gorums::{StoreConfiguration, StoreNode};
use openraft_kv::proto::store::{Key, Pair};
use openraft_kv::{Log, Member, StateMachine, Types, config, services};
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

/// The group of tests that need only one.
const GROUP: u64 = 7;

/// A process's members and their storage, which survives restarts.
#[derive(Default)]
struct Process {
    groups: Groups<Member>,
    stored: Mutex<HashMap<u64, (Log, StateMachine)>>,
}

impl Process {
    fn stored(&self, group: u64) -> (Log, StateMachine) {
        let mut stored = self.stored.lock().expect("nobody panics with it");
        stored.entry(group).or_default().clone()
    }
}

struct Cluster {
    systems: Systems,
    processes: Arc<[Process]>,
    store: StoreConfiguration,
}

impl Cluster {
    /// Starts `n` processes, which do not know each other.
    async fn start(n: u32) -> Self {
        let processes: Arc<[Process]> = (0..n).map(|_| Process::default()).collect();
        let started = Arc::clone(&processes);
        let systems = testing::systems(n, move |system| {
            let own = system.manager().node(system.id()).expect("it is a member");
            let alone = system.set_members([(own.id(), own.address())]);
            alone.expect("they are valid");
            services(&started[system.id().get() as usize - 1].groups)
        });
        let systems = systems.await.expect("they start");
        let manager = systems.client(NodeId::new(100)).connect_lazy().await;
        Self {
            store: StoreConfiguration::new(manager.expect("a manager").configuration()),
            systems,
            processes,
        }
    }

    fn process(&self, id: u64) -> &Process {
        &self.processes[id as usize - 1]
    }

    fn node(&self, id: u64) -> BasicNode {
        let id = NodeId::new(id as u32);
        let system = self.systems.system(id);
        let node = system.manager().node(id).expect("it is a member");
        BasicNode::new(node.address())
    }

    /// Starts the member of a group at a process, from its stored state.
    async fn join(&self, id: u64, group: u64) -> Arc<Member> {
        let process = self.process(id);
        let (log, machine) = process.stored(group);
        let system = self.systems.system(NodeId::new(id as u32));
        let builder = Member::builder(&system, group, config(), Encoding::MessagePack);
        let member = builder.start(log, machine).await;
        let member = Arc::new(member.expect("it starts"));
        process.groups.insert(group, Arc::clone(&member));
        member
    }

    /// Initializes a group of these processes.
    async fn found(&self, group: u64, ids: &[u64]) {
        let nodes: BTreeMap<u64, BasicNode> = ids.iter().map(|&id| (id, self.node(id))).collect();
        for &id in ids {
            self.join(id, group).await;
        }
        let first = self.member(ids[0], group);
        first.raft.initialize(nodes).await.expect("a new group");
    }

    fn member(&self, id: u64, group: u64) -> Arc<Member> {
        let member = self.process(id).groups.get(group);
        member.expect("it is in the group")
    }

    /// Waits for a group's leader, as the process `id` knows it.
    async fn leader(&self, id: u64, group: u64) -> Arc<Member> {
        self.get(id, group, "").await;
        let leader = self.member(id, group).raft.current_leader().await;
        self.member(leader.expect("it has answered"), group)
    }

    async fn kill(&self, id: u64, group: u64) {
        self.systems.kill(NodeId::new(id as u32));
        let member = self.process(id).groups.remove(group);
        let stopped = member.expect("it ran").raft.shutdown().await;
        stopped.expect("it has not failed");
    }

    async fn restart(&self, id: u64, group: u64) {
        let started = self.systems.start(NodeId::new(id as u32)).await;
        started.expect("it starts");
        self.join(id, group).await;
    }

    /// Returns a client of the process `id`.
    fn client(&self, id: u64, group: u64) -> StoreNode {
        let options = CallOptions::inherit()
            .group(group)
            .with_timeout(60 * SECOND);
        let store = self.store.with_options(options);
        store.node(NodeId::new(id as u32)).expect("a process")
    }

    async fn put(&self, id: u64, group: u64, key: &str, value: &str) {
        let (key, value) = (key.to_owned(), value.to_owned());
        let put = self.client(id, group).put(Pair { key, value }).await;
        put.expect("a majority is up");
    }

    async fn get(&self, id: u64, group: u64, key: &str) -> Option<String> {
        let key = key.to_owned();
        let got = self.client(id, group).get(Key { key }).await;
        got.expect("a majority is up").value
    }
}

#[tokio::test(start_paused = true)]
async fn group_survives_three_leader_crashes() {
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    for round in ["first", "second", "third"] {
        let killed = *cluster.leader(1, GROUP).await.raft.node_id();
        cluster.kill(killed, GROUP).await;
        for id in (1..=3).filter(|id| *id != killed) {
            cluster.put(id, GROUP, round, &format!("by {id}")).await;
        }
        cluster.restart(killed, GROUP).await;
        cluster.put(killed, GROUP, "killed", round).await;
    }
    for id in 1..=3 {
        for round in ["first", "second", "third"] {
            let value = cluster.get(id, GROUP, round).await;
            assert!(value.is_some(), "{round} at {id}");
        }
        assert_eq!(
            cluster.get(id, GROUP, "killed").await.as_deref(),
            Some("third")
        );
    }
}

/// Waits until a member's openraft metrics satisfy a condition.
async fn until(
    member: &Member,
    what: &str,
    expected: impl Fn(&RaftMetrics<Types>) -> bool + Send,
) -> RaftMetrics<Types> {
    let wait = member.raft.wait(Some(60 * SECOND));
    wait.metrics(expected, what).await.expect("it comes about")
}

#[tokio::test(start_paused = true)]
async fn leadership_transfer_is_immediate_and_rejoins_keep_the_term() {
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let old = cluster.leader(1, GROUP).await;
    let id = *old.raft.node_id();
    let (next, away) = (id % 3 + 1, (id + 1) % 3 + 1);
    let start = Instant::now();
    let asked = old.raft.trigger().transfer_leader(next).await;
    asked.expect("it runs");
    let leader = cluster.member(next, GROUP);
    let leads = |metrics: &RaftMetrics<Types>| metrics.current_leader == Some(next);
    let term = until(&leader, "the next leader", leads).await.current_term;
    // Without the transfer, this would take an election timeout.
    let patience = Duration::from_millis(config().election_timeout_min);
    assert!(start.elapsed() < patience, "{:?}", start.elapsed());

    cluster.systems.cut_off(NodeId::new(away as u32));
    tokio::time::sleep(10 * SECOND).await;
    cluster.systems.heal();
    cluster.put(away, GROUP, "key", "value").await;
    assert_eq!(until(&leader, "now", |_| true).await.current_term, term);
}

/// Replaces a member's log by a snapshot.
async fn compact(member: &Member) -> RaftMetrics<Types> {
    member.raft.trigger().snapshot().await.expect("it runs");
    let made = until(member, "a snapshot", |metrics| metrics.snapshot.is_some()).await;
    let snapshot = made.snapshot.expect("it was waited for");
    let purged = member.raft.trigger().purge_log(snapshot.index).await;
    purged.expect("it runs");
    until(member, "a shorter log", |metrics| {
        metrics.purged == Some(snapshot)
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_committed_write_is_not_retried_when_its_leader_catches_up_by_snapshot() {
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let old = *cluster.leader(1, GROUP).await.raft.node_id();
    let other = old % 3 + 1;
    let [isolated, majority @ ..] = [old, other, other % 3 + 1].map(|id| NodeId::new(id as u32));
    tokio::time::sleep(SECOND).await;

    // This opens the streams for entries, which cannot be opened over a cut link.
    cluster.put(old, GROUP, "key", "first").await;

    // The followers get A, but the leader never learns that.
    for follower in majority {
        cluster.systems.cut(follower, isolated);
    }
    let (key, value) = ("key".to_owned(), "A".to_owned());
    let pending = cluster.client(old, GROUP).put(Pair { key, value }).send();
    tokio::time::sleep(SECOND / 100).await;
    cluster.systems.partition(&[isolated], &majority);
    // Long enough for the streams to fail, so that no entries wait in them.
    tokio::time::sleep(17 * SECOND).await;
    assert_eq!(cluster.get(other, GROUP, "key").await.as_deref(), Some("A"));
    cluster.put(other, GROUP, "key", "B").await;

    // A leader keeps the entries that it is replicating, so its follower compacts and takes over.
    let leader = cluster.leader(other, GROUP).await;
    let next = (1..=3).find(|id| *id != old && id != leader.raft.node_id());
    let next = next.expect("a follower");
    assert_eq!(cluster.get(next, GROUP, "key").await.as_deref(), Some("B"));
    compact(&cluster.member(next, GROUP)).await;
    let asked = leader.raft.trigger().transfer_leader(next).await;
    asked.expect("it runs");
    until(&leader, "a handover", |metrics| {
        metrics.current_leader == Some(next)
    })
    .await;

    cluster.systems.heal();
    let outcome = pending.await;
    assert_eq!(cluster.get(other, GROUP, "key").await.as_deref(), Some("B"));
    let error = outcome.expect_err("the outcome is unknown").to_string();
    assert!(error.contains("discarded"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn an_unknown_process_joins_by_a_snapshot() {
    let cluster = Cluster::start(4).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let large = "x".repeat(100_000);
    cluster.put(1, GROUP, "large", &large).await;
    let leader = cluster.leader(1, GROUP).await;
    let raft = &leader.raft;
    let snapshot = compact(&leader).await.snapshot.expect("a snapshot");

    let fourth = cluster.join(4, GROUP).await;
    let added = raft.add_learner(4, cluster.node(4), true).await;
    added.expect("it answers");
    let members = raft.change_membership(BTreeSet::from([1, 2, 3, 4]), false);
    members.await.expect("it has caught up");
    assert_eq!(cluster.get(4, GROUP, "large").await, Some(large));
    let metrics = until(&fourth, "now", |_| true).await;
    assert_eq!(metrics.snapshot, Some(snapshot));
}

#[tokio::test(start_paused = true)]
async fn an_unknown_process_joins_by_a_log_of_20_megabytes() {
    let cluster = Cluster::start(2).await;
    cluster.found(GROUP, &[1]).await;
    let value = "x".repeat(100_000);
    for key in 0..200 {
        cluster.put(1, GROUP, &key.to_string(), &value).await;
    }
    let second = cluster.join(2, GROUP).await;
    let leader = cluster.member(1, GROUP);
    let added = leader.raft.add_learner(2, cluster.node(2), true).await;
    added.expect("it answers");
    assert!(cluster.get(2, GROUP, "199").await.is_some());
    let (_, machine) = cluster.process(2).stored(GROUP);
    let has_value = |key: u32| machine.get(&key.to_string()).as_ref() == Some(&value);
    assert!((0..200).all(has_value));
    assert_eq!(until(&second, "now", |_| true).await.snapshot, None);
}

/// Returns whether process 1 is elected in a group with member 2, whose address is that of the
/// process `answers`.
async fn is_elected(answers: u64) -> bool {
    let cluster = Cluster::start(3).await;
    for id in 1..=3 {
        cluster.join(id, GROUP).await;
    }
    let candidate = cluster.member(1, GROUP);
    let nodes = BTreeMap::from([(1, cluster.node(1)), (2, cluster.node(answers))]);
    candidate.raft.initialize(nodes).await.expect("a new group");
    let elected = candidate.raft.wait(Some(10 * SECOND));
    elected.current_leader(1, "it leads").await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn vote_from_the_wrong_node_does_not_elect() {
    assert!(is_elected(2).await);
    assert!(!is_elected(3).await);
}

#[tokio::test(start_paused = true)]
async fn ten_groups_share_three_processes() {
    let cluster = Cluster::start(3).await;
    for group in 1..=10 {
        let first = group % 3 + 1;
        cluster
            .found(group, &[first, first % 3 + 1, (first + 1) % 3 + 1])
            .await;
    }
    for group in 1..=10 {
        cluster
            .put(group % 3 + 1, group, "group", &group.to_string())
            .await;
    }
    for group in 1..=10 {
        for id in 1..=3 {
            assert_eq!(
                cluster.get(id, group, "group").await,
                Some(group.to_string())
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn leader_stays_while_a_follower_catches_up_over_a_saturated_link() {
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let member = cluster.leader(1, GROUP).await;
    let leader = *member.raft.node_id();
    let [slow, other] = [0, 1].map(|offset| (leader + offset) % 3 + 1);
    let [from, to] = [leader, slow].map(|id| NodeId::new(id as u32));
    let _ = cluster.systems.link(from, to).with_rate(1_000_000);
    for _ in 0..10 {
        cluster.put(leader, GROUP, "k", &"x".repeat(100_000)).await;
    }
    cluster.kill(other, GROUP).await;
    // Each read needs the slow follower to confirm the leader, while eight seconds of entries are
    // queued.
    for _ in 0..5 {
        tokio::time::sleep(SECOND).await;
        let read = tokio::time::timeout(SECOND / 2, cluster.get(leader, GROUP, ""));
        read.await.expect("the leader has a quorum");
    }
    cluster.put(leader, GROUP, "k", "caught up").await;
    assert_eq!(*cluster.leader(slow, GROUP).await.raft.node_id(), leader);
}

#[tokio::test(start_paused = true)]
async fn replies_to_earlier_appends_do_not_confirm_a_read() {
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let old = *cluster.leader(1, GROUP).await.raft.node_id();
    let other = old % 3 + 1;
    let [deposed, majority @ ..] = [old, other, other % 3 + 1].map(|id| NodeId::new(id as u32));
    tokio::time::sleep(SECOND).await;

    // The reply to A makes the leader announce the commit while the reply to B is still on its way.
    let replies_arrive = Instant::now() + 3 * SECOND;
    for follower in majority {
        cluster.systems.slow(follower, deposed, 3 * SECOND);
    }
    let mut writes = Vec::new();
    for value in ["A", "B"] {
        let (key, value) = ("key".to_owned(), value.to_owned());
        writes.push(cluster.client(old, GROUP).put(Pair { key, value }).send());
        tokio::time::sleep(SECOND / 50).await;
    }
    for follower in majority {
        cluster.systems.cut(deposed, follower);
    }
    tokio::time::sleep(2 * SECOND).await;
    cluster.put(other, GROUP, "key", "C").await;

    tokio::time::sleep_until(replies_arrive - SECOND / 50).await;
    let heal = async {
        tokio::time::sleep(SECOND / 5).await;
        cluster.systems.heal();
    };
    let key = "key".to_owned();
    let (read, ()) = tokio::join!(cluster.client(old, GROUP).get(Key { key }).send(), heal);
    // The read may fail with the change of leader.
    if let Ok(read) = read {
        assert_eq!(read.value.as_deref(), Some("C"));
    }
    assert_eq!(cluster.get(old, GROUP, "key").await.as_deref(), Some("C"));
}

#[tokio::test(start_paused = true)]
async fn overlapping_writes_take_one_round_trip() {
    const ROUND_TRIP: Duration = Duration::from_millis(20);
    let cluster = Cluster::start(3).await;
    cluster.found(GROUP, &[1, 2, 3]).await;
    let leader = *cluster.leader(1, GROUP).await.raft.node_id();
    let from = NodeId::new(leader as u32);
    for follower in cluster.systems.ids().filter(|id| *id != from) {
        cluster.systems.slow(from, follower, ROUND_TRIP);
    }
    tokio::time::sleep(SECOND).await;
    let write = async |offset| {
        tokio::time::sleep(offset).await;
        let mut total = Duration::ZERO;
        for _ in 0..20 {
            let start = Instant::now();
            cluster.put(leader, GROUP, "key", "value").await;
            total += start.elapsed();
            tokio::time::sleep(ROUND_TRIP / 20).await;
        }
        assert!(total / 20 < ROUND_TRIP * 5 / 4, "{:?}", total / 20);
    };
    tokio::join!(write(Duration::ZERO), write(ROUND_TRIP / 6));
}
