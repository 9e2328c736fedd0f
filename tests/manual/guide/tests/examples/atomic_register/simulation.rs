// Runs the chapter's `read` and `write` in the fault simulator. The chapter includes this file.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Rng, Simulation, seeds};
use gorums_runtime::interceptors::Faults;

/// The seeds that the chapter's rule must pass. They must also suffice to catch each broken rule.
const SEEDS: Range<u64> = 0..30;

const CLIENTS: u32 = 4;

/// The writers of a run. Each is shared by two clients, whose writes are concurrent.
const WRITERS: u32 = 2;

/// The sizes of the cluster, and of its read and write quorums. Three replicas reveal a reused
/// version most often.
const SHAPES: [(u32, usize, usize); 6] =
    [(3, 2, 2), (3, 2, 2), (3, 2, 2), (3, 2, 2), (5, 2, 4), (5, 4, 2)];

/// The way in which the writers follow the chapter's rule for versions.
#[derive(Clone, Copy, PartialEq)]
enum Rule {
    Followed,
    /// The counter exceeds only the version that was read.
    ForgetsLastCounter,
    KeepsIdAfterRestart,
}

/// A process with a writer, which loses that writer when it restarts.
struct Process {
    writer: RefCell<Rc<Writer>>,
    rule: Rule,
}

impl Process {
    fn restart(&self) {
        let old_id = self.writer.borrow().id;
        let id = match self.rule {
            Rule::KeepsIdAfterRestart => old_id,
            _ => fastrand::u32(..),
        };
        self.writer.replace(Rc::new(Writer::new(id)));
    }

    fn writer(&self) -> Rc<Writer> {
        let writer = self.writer.borrow();
        match self.rule {
            Rule::ForgetsLastCounter => Rc::new(Writer::new(writer.id)),
            _ => Rc::clone(&writer),
        }
    }
}

struct User {
    nodes: Configuration,
    quorums: ReadWrite<NodeId>,
    process: Rc<Process>,
    has_failed_write: bool,
}

impl Client for User {
    type Operation = Operation<(), String>;
    type Outcome = Outcome<String>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        // A write is most likely to reuse a version right after a failed one, before a read has
        // completed that.
        if self.has_failed_write || rng.u8(..4) == 0 {
            Operation::Write((), number.to_string())
        } else {
            Operation::Read(())
        }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        let Operation::Write((), value) = operation else {
            let entry = read(&self.nodes, &self.quorums, key()).await.ok()?;
            return Some(Outcome::Read(entry.value));
        };

        let writer = self.process.writer();
        let written = write(&self.nodes, &self.quorums, &writer, key(), value.clone()).await;

        // The writer of a failed write may have crashed.
        self.has_failed_write = written.is_err();
        if self.has_failed_write && fastrand::bool() {
            self.process.restart();
        }
        written.ok().map(|()| Outcome::Written)
    }
}

fn simulation(seed: u64, rule: Rule) -> Simulation<User> {
    let (size, read_size, write_size) = SHAPES[seed as usize % SHAPES.len()];

    // The entries outlast a crash of their replica, as they would on a disk.
    let replicas: Vec<Arc<Replica>> = (0..size).map(|_| Arc::default()).collect();
    let replica = move |system: &System, _| {
        let index = system.id().get() as usize - 1;
        let service = StorageReplicaServer::shared(Arc::clone(&replicas[index]));

        // With these refusals, many writes reach only a few replicas.
        let faults = Faults::with_seed(fastrand::u64(..));
        faults.fail(1.0 / 3.0, Status::unavailable("refused"));
        Server::new(service).intercept(faults)
    };

    let process = |id| Process { writer: RefCell::new(Rc::new(Writer::new(id))), rule };
    let processes: Vec<Rc<Process>> = (0..WRITERS).map(process).map(Rc::new).collect();
    let created = Cell::new(0);
    let user = move |manager: Manager| {
        let nodes = manager.configuration();
        let of_size = |size| Quorums::at_least(size, nodes.node_ids()).expect("enough nodes");
        let quorums = ReadWrite::new(of_size(read_size), of_size(write_size));

        let index = created.replace(created.get() + 1) % processes.len();
        let process = Rc::clone(&processes[index]);
        let quorums = quorums.expect("the quorums intersect");
        User { nodes, quorums, process, has_failed_write: false }
    };

    let clients = Clients::new(CLIENTS, user).model(Registers::new(String::new()));
    let simulation = Simulation::new(size, replica, clients);
    simulation.client_managers(|manager| manager.default_timeout(Duration::from_millis(200)))
}

/// Asserts that the simulation finds a history that `rule` makes non-linearizable.
fn assert_is_caught(rule: Rule) {
    let found = seeds::find(SEEDS, |seed| simulation(seed, rule).run(seed).map(drop));
    let (seed, failure) = found.expect("a seed fails");
    println!("SEED={seed}: {failure}");
    assert!(failure.to_string().contains("not linearizable"));
}

#[test]
fn version_that_exceeds_only_the_one_read_is_caught() {
    assert_is_caught(Rule::ForgetsLastCounter);
}

#[test]
fn id_that_survives_a_restart_is_caught() {
    assert_is_caught(Rule::KeepsIdAfterRestart);
}

#[test]
fn exhausted_counter_does_not_wrap_around() {
    let writer = Writer::new(7);
    let last = u64::from(u32::MAX) << 32 | 7;
    assert_eq!(writer.next_version(last - (1 << 32)), Some(last));
    assert_eq!(writer.next_version(0), None);
}

fn test() -> crate::Result {
    Simulation::seeds(SEEDS, |seed| simulation(seed, Rule::Followed));
    Ok(())
}
