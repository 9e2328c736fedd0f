//! A seeded life of a cluster with several groups: outages, failing disks, moves, replacements and
//! upgrades, all under writes.
//!
//! `SEEDS=1000` runs more seeds, and `SEED=7` one. A seed fixes the steps, but openraft draws its
//! own election timeouts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::time::Duration;

use fastrand::Rng;
use futures::future::{join_all, try_join_all};
use futures::{StreamExt, stream};
use gorums_openraft::Encoding;
use gorums_runtime::tonic::Code;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Cluster, ENCODINGS, GROUP, Setup};
use crate::network::{Host, Network};
use crate::storage::Health;
use crate::types::{Account, Command};
use crate::{Result, SECOND};

/// A life has each step once, and this many of them twice.
const REPEATED_STEPS: usize = 2;

const WRITE_INTERVAL: Duration = Duration::from_millis(200);
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);

/// Longer than a few elections, but shorter than the detection of a silent connection.
const MAX_FAILOVER_TIME: Duration = Duration::from_secs(7);

/// The entries that a member keeps by its policy, and those of a few seconds.
const MAX_LOG_ENTRIES: usize = 50;

/// Longer than the detection of a silent connection, and than a log of the maximum length.
const OUTAGE: Duration = Duration::from_secs(20);

/// Longer than a connection attempt, its backoff, and an election.
const SETTLING_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Step {
    Crash,
    Partition,
    FullDisk,
    HungDisk,
    RestartWithOldList,
    Move,
    Replace,
    Snapshot,
    SwitchEncoding,
    AddField,
}

impl Step {
    const ALL: [Self; 10] = [
        Self::Crash,
        Self::Partition,
        Self::FullDisk,
        Self::HungDisk,
        Self::RestartWithOldList,
        Self::Move,
        Self::Replace,
        Self::Snapshot,
        Self::SwitchEncoding,
        Self::AddField,
    ];
}

/// A client that writes at random members of one group, and remembers the outcomes.
struct Writer {
    group: Cluster,
    /// The code of each write, by its record. `DeadlineExceeded` until the write ends.
    outcomes: RefCell<BTreeMap<String, Code>>,
    /// For each member, the start of the latest write that outlasted a failover.
    slow_writes: RefCell<BTreeMap<u64, Instant>>,
    note: RefCell<Option<String>>,
}

impl Writer {
    fn new(group: Cluster) -> Self {
        Self {
            group,
            outcomes: RefCell::default(),
            slow_writes: RefCell::default(),
            note: RefCell::default(),
        }
    }

    /// Starts writes at a steady rate, even while earlier ones hang.
    async fn run(&self, mut rng: Rng) {
        let ticks = stream::repeat(WRITE_INTERVAL).then(sleep);
        let rngs = ticks.map(|()| rng.fork());
        let writes = rngs.for_each_concurrent(None, async |mut rng| {
            let id = rng.choice(self.group.running()).expect("a majority runs");
            let start = Instant::now();
            self.write(id, WRITE_TIMEOUT).await;
            if start.elapsed() > MAX_FAILOVER_TIME {
                self.slow_writes.borrow_mut().insert(id, start);
            }
        });
        writes.await;
    }

    /// Writes a unique deposit, and returns its record.
    async fn write(&self, id: u64, limit: Duration) -> String {
        let note = self.note.borrow().clone();
        let amount = self.outcomes.borrow().len() as u64 + 500;
        let command = Command::Deposit {
            account: Account { note },
            amount,
        };

        let record = command.to_string();
        let set_outcome = |code| self.outcomes.borrow_mut().insert(record.clone(), code);
        set_outcome(Code::DeadlineExceeded);
        if let Ok(written) = timeout(limit, self.group.write(id, command)).await {
            set_outcome(written.map_or_else(|error| error.code(), |_| Code::Ok));
        }
        record
    }
}

struct Operator<'a> {
    cluster: &'a Cluster,
    /// One for each group.
    writers: &'a [Writer],
    rng: Rng,
    /// The settings of each member. Only its own move updates a member's list.
    setups: BTreeMap<u64, Setup>,
    last_host: Host,
}

impl Operator<'_> {
    /// Returns the true host of each member.
    fn hosts(&self) -> BTreeMap<u64, Host> {
        let setups = self.setups.iter();
        setups.map(|(id, setup)| (*id, setup.list[id])).collect()
    }

    async fn restart(&mut self, id: u64, edit: impl FnOnce(&mut Setup)) -> Result {
        let setup = self.setups.get_mut(&id).ok_or("no member")?;
        edit(setup);
        self.cluster.start(id, setup).await
    }

    async fn perform(&mut self, step: Step, id: u64) -> Result {
        match step {
            Step::Crash => {
                self.cluster.kill(id).await?;
                self.endure_outage(id).await?;
                self.restart(id, |_| {}).await
            }
            Step::Partition => {
                self.cluster.network.set_silent(&[self.hosts()[&id]]);
                self.endure_outage(id).await?;
                self.cluster.network.set_silent(&[]);
                Ok(())
            }
            Step::FullDisk => {
                self.endure_disk_fault(id, Health::Full).await?;
                self.restart(id, |_| {}).await
            }
            Step::HungDisk => self.endure_disk_fault(id, Health::Hung).await,
            Step::RestartWithOldList => self.restart(id, |_| {}).await,
            Step::Move => self.move_member(id).await,
            Step::Replace => self.replace(id).await,
            Step::Snapshot => {
                self.in_each_group(async |group| group.compact(id).await)
                    .await
            }
            Step::SwitchEncoding => {
                let other = match self.setups[&id].encoding {
                    Encoding::Postcard => Encoding::MessagePack,
                    _ => Encoding::Postcard,
                };
                self.restart(id, |setup| setup.encoding = other).await
            }
            Step::AddField => self.add_field().await,
        }
    }

    async fn in_each_group(&self, action: impl AsyncFn(&Cluster) -> Result) -> Result {
        for writer in self.writers {
            action(&writer.group).await?;
        }
        Ok(())
    }

    async fn endure_outage(&self, id: u64) -> Result {
        let start = Instant::now();
        sleep(OUTAGE).await;
        assert_eq!(self.check().await?, 2);

        for writer in self.writers {
            for (&other, &slow_start) in writer.slow_writes.borrow().iter() {
                assert!(other == id || slow_start < start, "a write hung at {other}");
            }
        }
        Ok(())
    }

    async fn endure_disk_fault(&self, id: u64, health: Health) -> Result {
        self.cluster.set_health(id, health);
        self.endure_outage(id).await?;
        assert_eq!(self.cluster.impaired().await?, [id]);

        self.cluster.set_health(id, Health::Working);
        Ok(())
    }

    async fn update_voters(&self) -> Result {
        self.in_each_group(async |group| group.set_voters(self.hosts().into_keys()).await)
            .await
    }

    async fn move_member(&mut self, id: u64) -> Result {
        self.last_host += 1;
        let mut list = self.hosts();
        list.insert(id, self.last_host);

        self.restart(id, |setup| setup.list = list).await?;
        self.in_each_group(async |group| group.set_hosts([(id, self.last_host)]).await)
            .await
    }

    async fn replace(&mut self, old: u64) -> Result {
        let new = self.setups.keys().max().ok_or("no member")? + 1;
        let mut setup = self.setups.remove(&old).ok_or("no member")?;
        self.cluster.kill(old).await?;
        if self.rng.bool() {
            self.update_voters().await?;
        }

        let host = setup.list[&old];
        setup.list = self.hosts();
        setup.list.insert(new, host);
        self.cluster.start(new, &setup).await?;
        self.setups.insert(new, setup);

        self.in_each_group(async |group| group.add_learner(new, host).await)
            .await?;
        self.update_voters().await
    }

    /// Upgrades the types in a rolling restart, and then uses the new field.
    async fn add_field(&mut self) -> Result {
        let mut ids = self.cluster.running();
        ids.retain(|id| self.setups[id].has_old_types);
        self.rng.shuffle(&mut ids);

        // With postcard, members may stall until the upgrade is complete.
        let mut encodings = self.setups.values().map(|setup| setup.encoding);
        let may_stall = encodings.any(|encoding| encoding == Encoding::Postcard);
        for id in ids {
            self.restart(id, |setup| setup.has_old_types = false)
                .await?;
            self.settle().await;
            assert!(self.check().await? == 3 || may_stall);
        }

        for writer in self.writers {
            writer.note.replace(Some("new".to_owned()));
        }
        Ok(())
    }

    /// Waits, and removes the former members whose addresses have no successor, as the README asks.
    async fn settle(&self) {
        sleep(SETTLING_TIME).await;

        let hosts = self.hosts();
        for (&id, setup) in &self.setups {
            for (former, host) in &setup.list {
                if !hosts.contains_key(former) && hosts.values().all(|used| used != host) {
                    // The member is gone already, unless this process has restarted.
                    let _ = self.cluster.system(id).remove_member(*former as u32);
                }
            }
        }
    }

    /// Checks all invariants, and returns the lowest number of members that replicate in a group.
    async fn check(&self) -> Result<usize> {
        let checks = self.writers.iter().map(|writer| self.check_group(writer));
        let counts = try_join_all(checks).await?;
        Ok(counts.into_iter().min().ok_or("no group")?)
    }

    async fn check_group(&self, writer: &Writer) -> Result<usize> {
        let mut probes = Vec::new();
        for id in self.cluster.running() {
            probes.push(writer.write(id, SECOND).await);
        }

        // A snapshot ends a stall until the next entry, so one look at the status is not enough.
        let mut problems = String::new();
        for _ in 0..2 {
            sleep(SECOND).await;
            problems += &writer.group.group_problems().await?;
        }
        self.check_records(writer);

        let mut replicating = 0;
        for &id in self.setups.keys() {
            let disk = writer.group.disk(id);
            let disk = disk.state();
            let from_log = &disk.records[disk.installed_records..];
            if probes.iter().any(|probe| from_log.contains(probe)) {
                replicating += 1;
                let len = disk.entries.len();
                assert!(len <= MAX_LOG_ENTRIES, "member {id} keeps {len} entries");
            }
        }

        assert_eq!(
            problems.is_empty(),
            replicating == 3,
            "{replicating} members replicate, and the problems are {problems:?}"
        );
        Ok(replicating)
    }

    fn check_records(&self, writer: &Writer) {
        let disks = self.setups.keys().map(|&id| writer.group.disk(id));
        let replicas = Vec::from_iter(disks.map(|disk| disk.state().records.clone()));
        let longest = replicas.iter().max_by_key(|records| records.len());
        let longest = longest.expect("three members");
        for records in &replicas {
            assert!(longest.starts_with(records), "the replicas diverge");
        }

        // The first record is from the cluster's start.
        let outcomes = writer.outcomes.borrow();
        let mut applied = BTreeSet::new();
        for record in &longest[1..] {
            assert!(outcomes.contains_key(record), "{record} was never sent");
            assert!(applied.insert(record), "{record} was applied twice");
        }

        for (record, code) in outcomes.iter() {
            match code {
                Code::Ok => assert!(applied.contains(record), "{record} was lost"),
                Code::InvalidArgument => assert!(!applied.contains(record), "{record} was refused"),
                _ => {}
            }
        }
    }

    async fn run(&mut self) -> Result {
        // Without the timeout, a hung disk goes unnoticed.
        let has_timeout = self.setups[&1].append_timeout.is_some();
        let mut steps = Step::ALL.to_vec();
        steps.retain(|step| has_timeout || !matches!(step, Step::HungDisk));
        steps.extend(self.rng.choose_multiple(steps.clone(), REPEATED_STEPS));
        self.rng.shuffle(&mut steps);

        self.settle().await;
        for step in steps {
            let id = self.rng.choice(self.cluster.running()).ok_or("no member")?;
            println!("  {step:?} at member {id}");

            self.perform(step, id).await?;
            self.settle().await;
            assert_eq!(self.check().await?, 3, "{}", self.cluster.problems().await?);
        }
        Ok(())
    }
}

async fn live(seed: u64) -> Result {
    let mut rng = Rng::with_seed(seed);
    let mut setup = Setup::encoding(rng.choice(ENCODINGS).ok_or("no encoding")?);
    setup.has_old_types = true;
    setup.append_timeout = (seed % 4 != 1).then_some(APPEND_TIMEOUT);
    println!("SEED={seed} starts with {setup:?}");

    let mut cluster = Cluster::new().short_logs().rare_heartbeats();
    let group_count = [3, 1, 2][seed as usize % 3];
    cluster.group_ids = Vec::from_iter(GROUP..GROUP + group_count);
    cluster.network = Network::with_round_trip(Duration::from_millis(rng.u64(..40)));
    let cluster = cluster.three_voters(setup.clone()).await?;

    let mut writers = vec![Writer::new(cluster.clone())];
    for (leader, &group) in (2..).zip(&cluster.group_ids[1..]) {
        let group = cluster.group(group);
        group.found(leader).await?;
        group.grow().await?;
        writers.push(Writer::new(group));
    }
    let writes = join_all(writers.iter().map(|writer| writer.run(rng.fork())));

    let mut operator = Operator {
        cluster: &cluster,
        writers: &writers,
        rng: rng.fork(),
        setups: (1..=3).map(|id| (id, setup.clone())).collect(),
        last_host: 3,
    };
    tokio::select! {
        result = operator.run() => result,
        _ = writes => unreachable!("the writers never stop"),
    }
}

#[test]
fn cluster_keeps_its_invariants_through_its_life() -> Result {
    let seeds = match (env::var("SEED"), env::var("SEEDS")) {
        (Ok(seed), _) => vec![seed.parse()?],
        (_, Ok(count)) => (0..count.parse()?).collect(),
        _ => (0..2).collect(),
    };

    for seed in seeds {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build()?;
        runtime.block_on(live(seed))?;
    }
    Ok(())
}
