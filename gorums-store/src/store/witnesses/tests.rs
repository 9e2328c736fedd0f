//! Runs of clusters whose members lose their files, on disks in memory and a paused clock.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::{env, fs};

use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::Server;
use gorums_runtime::server::Router;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::testing::{Systems, systems};
use redb::Database;
use tokio::runtime;
use tokio::task::yield_now;
use tokio::time::timeout;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

use super::*;
use crate::store::test_disk::TestDisk;
use crate::store::{File, Label, schema};
use crate::{Batch, Owner};

const SECOND: Duration = Duration::from_secs(1);

/// The time after which a member counts as waiting.
const PATIENCE: Duration = Duration::from_secs(15);

const PATH: &str = "state.redb";

/// The disks and files of the members from 1, and whether their programs call `require_witnesses`.
struct Cluster {
    disks: Vec<TestDisk>,
    files: Vec<File>,
    requires_witnesses: bool,
}

impl Cluster {
    fn new(size: u32) -> Self {
        let disks: Vec<TestDisk> = (0..size).map(|_| TestDisk::default()).collect();
        let mut cluster = Self {
            files: disks.iter().map(create).collect(),
            disks,
            requires_witnesses: true,
        };
        cluster.wipe_all();
        cluster
    }

    /// Returns a cluster of three members that have all served.
    fn used() -> Self {
        let cluster = Self::new(3);
        assert_eq!(cluster.serving(&[1, 2, 3]), [1, 2, 3]);
        cluster
    }

    fn ids(&self) -> RangeInclusive<u32> {
        1..=self.disks.len() as u32
    }

    fn label(&self, id: u32) -> Vec<u8> {
        let database = self.files[id as usize - 1].database();
        schema::read_label(database).unwrap().unwrap()
    }

    fn set_label(&mut self, id: u32, label: &[u8]) {
        self.files[id as usize - 1].write_label(label).unwrap();
    }

    /// Gives the member the label of a new file. The check ignores the table.
    fn wipe(&mut self, id: u32) {
        self.set_label(id, &Label::new(&owner(id)).encode_to_vec());
    }

    fn wipe_all(&mut self) {
        for id in self.ids() {
            self.wipe(id);
        }
    }

    fn start(&self, id: u32) -> Store {
        let file = self.files[id as usize - 1].reopen();
        let label = Label::load(Some(&self.label(id)), Path::new(PATH), &owner(id)).unwrap();

        let store = Store::new(PATH.into(), owner(id), file, label);
        if self.requires_witnesses {
            store.require_witnesses();
        }
        store.start().unwrap();
        store
    }

    /// Runs `script` with the members in `up`. Its runtime's end closes their files.
    fn run<T>(&self, up: &[u32], script: impl AsyncFnOnce(&Run) -> T) -> T {
        let stores: HashMap<u32, Store> = up.iter().map(|&id| (id, self.start(id))).collect();
        let served = stores.clone();
        let server = move |system: &System| {
            let router = Router::new().add_replica(system.status_service());
            match served.get(&system.id().get()) {
                Some(store) => Server::new(router.add_replica(store.service())),
                None => Server::new(router),
            }
        };

        let runtime = runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .unwrap();
        runtime.block_on(async {
            let systems = systems(*self.ids().end(), server).await.unwrap();
            for id in self.ids().filter(|id| !up.contains(id)) {
                systems.kill(NodeId::new(id));
            }
            script(&Run { stores, systems }).await
        })
    }

    /// Starts the members in `up`, and returns those that pass their check.
    fn serving(&self, up: &[u32]) -> Vec<u32> {
        self.run(up, async |run| {
            let meet = async |&id: &u32| matches!(run.meet(id).await, Some(Ok(()))).then_some(id);
            let served = join_all(up.iter().map(meet)).await;
            served.into_iter().flatten().collect()
        })
    }
}

fn owner(member: u32) -> Owner {
    Owner {
        system: "map",
        member,
        founders: Vec::new(),
        replacement: "replace it",
    }
}

fn create(disk: &TestDisk) -> File {
    let database = Database::builder().create_with_backend(disk.clone());
    drop(database.unwrap());

    let (file, _) = File::verify(Path::new(PATH), disk.clone()).unwrap();
    file
}

/// The running members of a cluster.
struct Run {
    stores: HashMap<u32, Store>,
    systems: Systems,
}

impl Run {
    fn system(&self, id: u32) -> System {
        self.systems.system(NodeId::new(id))
    }

    /// Returns the result of the member's check, or `None` if the member keeps waiting.
    async fn meet(&self, id: u32) -> Option<Result<(), StoreError>> {
        let system = self.system(id);
        let check = timeout(PATIENCE, self.stores[&id].meet(&system));
        self.paced(check).await.ok()
    }

    /// Runs `future`, and keeps the paused clock from running ahead of the writer threads.
    async fn paced<T>(&self, future: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            output = future => output,
            never = self.pace() => match never {},
        }
    }

    async fn pace(&self) -> Infallible {
        loop {
            for store in self.stores.values() {
                while store.0.file.writer().is_busy() {
                    yield_now().await;
                }
            }
            sleep(Duration::from_millis(10)).await;
        }
    }
}

#[test]
fn first_start_needs_more_than_half_of_the_others() {
    for (size, needed) in [(1, 1), (2, 2), (3, 3), (4, 3), (5, 4)] {
        let cluster = Cluster::new(size);
        let up: Vec<u32> = (1..=needed).collect();
        assert_eq!(cluster.serving(&up[1..]), [], "{size} members");
        assert_eq!(cluster.serving(&up), up, "{size} members");
    }
}

#[test]
fn file_that_has_served_never_waits() {
    assert_eq!(Cluster::used().serving(&[1]), [1]);

    let mut cluster = Cluster::new(3);
    cluster.requires_witnesses = false;
    assert_eq!(cluster.serving(&[1]), [1]);
    cluster.requires_witnesses = true;
    assert_eq!(cluster.serving(&[1]), [1]);
}

#[test]
fn only_a_start_that_serves_ends_the_wait() {
    let mut cluster = Cluster::new(3);
    cluster.run(&[1], async |run| {
        let commit = run.stores[&1].disk().commit(Batch::new().put("a", "1"));
        assert!(run.meet(1).await.is_none());
        run.stores[&1].flush(Duration::MAX).await.unwrap();
        assert_eq!(commit.now_or_never(), None);
    });
    assert_eq!(cluster.serving(&[1]), []);

    cluster.requires_witnesses = false;
    drop(cluster.start(1));
    cluster.requires_witnesses = true;
    assert_eq!(cluster.serving(&[1]), []);

    cluster.requires_witnesses = false;
    assert_eq!(cluster.serving(&[1]), [1]);
    cluster.requires_witnesses = true;
    assert_eq!(cluster.serving(&[1]), [1]);
}

#[test]
fn call_after_start_is_remembered_too() {
    let mut cluster = Cluster::new(3);
    cluster.requires_witnesses = false;
    cluster.start(1).require_witnesses();

    cluster.requires_witnesses = true;
    assert_eq!(cluster.serving(&[1]), []);
}

#[test]
fn waiting_file_is_marked_in_a_later_run() {
    for requires_witnesses in [true, false] {
        let mut cluster = Cluster::used();
        cluster.wipe(1);
        assert_eq!(cluster.serving(&[1]), []);

        cluster.requires_witnesses = requires_witnesses;
        assert_eq!(cluster.serving(&[1, 2]), [2]);

        cluster.requires_witnesses = false;
        let result = cluster.run(&[1], async |run| run.meet(1).await);
        assert!(matches!(result, Some(Err(StoreError::Lost { .. }))));
    }
}

#[test]
fn second_start_keeps_a_file_new() {
    let mut cluster = Cluster::used();
    cluster.requires_witnesses = false;
    cluster.wipe(1);
    cluster.run(&[1, 2], async |run| {
        run.stores[&1].start().unwrap();
        run.meet(1).await.unwrap().unwrap_err();
    });

    assert_eq!(cluster.serving(&[1]), []);
}

/// Otherwise, the members that have no record would later reject the right file.
#[test]
fn waiting_file_is_not_recorded_before_it_is_accepted() {
    let mut cluster = Cluster::used();
    let right = cluster.label(1);
    cluster.wipe(1);
    cluster.wipe(2);
    assert_eq!(cluster.serving(&[1, 2]), []);

    cluster.set_label(1, &right);
    assert_eq!(cluster.serving(&[1, 2]), [1]);
}

#[test]
fn member_counts_only_once_its_record_is_durable() {
    let cluster = Cluster::new(2);
    cluster.run(&[1, 2], async |run| {
        let stall = cluster.disks[1].stall().await;
        let system = run.system(1);
        let check = timeout(PATIENCE, run.stores[&1].meet(&system));
        assert!(check.await.is_err());

        drop(stall);
        run.meet(1).await.unwrap().unwrap();
    });
}

#[test]
fn check_passes_only_once_the_end_of_the_wait_is_durable() {
    let cluster = Cluster::new(1);
    cluster.run(&[1], async |run| {
        let _stall = cluster.disks[0].stall().await;
        let system = run.system(1);
        let check = timeout(PATIENCE, run.stores[&1].meet(&system));
        assert!(check.await.is_err());
    });
}

#[test]
fn wait_is_shown_and_logged_with_the_missing_members() {
    let (log, log_path) = tempfile::NamedTempFile::new().unwrap().into_parts();
    let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log));
    // Log queries rely on this name.
    let name = filter_fn(|event| event.name() == "new_file_waits");
    let _logging = tracing::subscriber::set_default(subscriber.finish().with(name));
    // With a lone subscriber, a thread without one could disable the event.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());

    let expected = "has 1 of 3 required witnesses; missing members: 3, 4, 5";
    let logged = || {
        fs::read_to_string(&log_path)
            .unwrap()
            .matches(expected)
            .count()
    };

    Cluster::new(5).run(&[1, 2], async |run| {
        let system = run.system(1);
        let observe = async {
            for (seconds, warnings) in [(4, 0), (4, 1), (60, 2)] {
                sleep(seconds * SECOND).await;
                assert_eq!(logged(), warnings);

                let status = ClusterStatus::query(&system.configuration(), SECOND).await;
                assert!(status.problems().concat().contains(expected), "{status}");
            }
        };
        tokio::select! {
            () = observe => {}
            result = run.stores[&1].meet(&system) => panic!("{result:?}"),
        }
    });
}

/// Starts random members on random links, and kills some of them early. Returns the members that
/// have completed a commit, and those that were not killed early.
fn random_run(cluster: &Cluster, rng: &mut fastrand::Rng) -> (BTreeSet<u32>, BTreeSet<u32>) {
    let up: Vec<u32> = cluster.ids().filter(|_| rng.u32(..10) < 8).collect();
    let survivors: BTreeSet<u32> = up.iter().copied().filter(|_| rng.u32(..4) > 0).collect();

    let commits = cluster.run(&up, async |run| {
        for &from in &up {
            for &to in up.iter().filter(|&&to| to != from) {
                let delay = Duration::from_millis(rng.u64(..100));
                run.systems.slow(NodeId::new(from), NodeId::new(to), delay);
            }
        }

        let lives = up.iter().map(|&id| {
            let early = Duration::from_millis(rng.u64(..800));
            let life = if survivors.contains(&id) {
                PATIENCE
            } else {
                early
            };
            let store = &run.stores[&id];
            let system = run.system(id);
            async move {
                let commit = store.disk().commit(Batch::new().put("a", "1"));
                let serve = async {
                    store.meet(&system).await?;
                    Err::<(), _>(store.watch(&system).await)
                };
                let _ = timeout(life, serve).await;
                run.systems.kill(NodeId::new(id));
                (id, commit)
            }
        });
        run.paced(join_all(lives)).await
    });

    let completed = commits
        .into_iter()
        .filter_map(|(id, commit)| commit.now_or_never().unwrap().is_ok().then_some(id));
    (completed.collect(), survivors)
}

/// Returns whether an empty file has replaced one that had served, in the history of `seed`.
fn loses_state(clusters: &mut [Cluster], seed: u64, requires_witnesses: bool) -> bool {
    let mut rng = fastrand::Rng::with_seed(seed);
    let cluster = &mut clusters[rng.usize(..clusters.len())];
    cluster.wipe_all();
    cluster.requires_witnesses = requires_witnesses;

    // Two sets of witnesses have this many members in common. With the file's own member among the
    // wiped ones, one of them keeps its record.
    let others = cluster.files.len() - 1;
    let max_wiped = 2 * (others / 2 + 1) - others;

    let mut served = BTreeSet::new();
    let mut wiped = BTreeSet::new();
    let mut lost = BTreeSet::new();
    for _ in 0..6 {
        let (serving, survivors) = random_run(cluster, &mut rng);
        if !serving.is_disjoint(&lost) {
            return true;
        }
        for id in survivors.intersection(&served) {
            let may_fail = wiped.contains(id);
            assert!(may_fail || serving.contains(id), "seed {seed}: {id} waits");
        }
        served.extend(serving);

        for victim in cluster.ids().filter(|_| rng.u32(..3) == 0) {
            if !wiped.contains(&victim) && wiped.len() == max_wiped {
                continue;
            }
            cluster.wipe(victim);
            wiped.insert(victim);
            if served.contains(&victim) {
                lost.insert(victim);
            }
        }
    }
    false
}

#[test]
fn empty_file_never_replaces_one_that_has_served() {
    const SEEDS: u64 = 18;

    let seeds = match env::var("SEED") {
        Ok(seed) => vec![seed.parse().expect("SEED is a number")],
        Err(_) => Vec::from_iter(0..SEEDS),
    };

    // Creating a file is slow, so the seeds share them.
    let mut clusters = [2, 3, 4, 5].map(Cluster::new);
    for seed in seeds {
        assert!(!loses_state(&mut clusters, seed, true), "seed {seed}");
    }

    assert!((0..SEEDS).any(|seed| loses_state(&mut clusters, seed, false)));
}
