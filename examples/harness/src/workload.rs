//! Clients that read and write registers at random.

use gorums_faults::models::registers::{self, Registers};
use gorums_faults::{Clients, Rng};
use gorums_runtime::Manager;

/// An operation on a register. Written values are unique, so a read identifies the write that it
/// saw.
pub type Operation = registers::Operation<u32, u64>;

/// The result of an operation. A register that was never written has the value 0.
pub type Outcome = registers::Outcome<u64>;

/// A client of replicated registers.
pub trait Client: 'static {
    /// Performs an operation. Returns `None` if its outcome is unknown, for example after a
    /// timeout.
    fn perform(&self, operation: Operation) -> impl Future<Output = Option<Outcome>>;
}

/// The parameters of a random workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The number of clients.
    pub clients: u32,
    /// The number of registers.
    pub keys: u32,
    /// Whether clients also use compare-and-swap.
    pub swaps: bool,
}

impl Default for Workload {
    /// Returns 4 clients and 2 registers, without compare-and-swap.
    fn default() -> Self {
        Self {
            clients: 4,
            keys: 2,
            swaps: false,
        }
    }
}

impl Workload {
    /// Returns clients whose history is checked for linearizability. `client` builds each from its
    /// manager.
    pub fn clients<C: Client>(
        self,
        client: impl Fn(Manager) -> C + 'static,
    ) -> Clients<impl gorums_faults::Client> {
        let user = move |manager| User {
            client: client(manager),
            workload: self,
            seen: vec![0; self.keys as usize],
        };
        Clients::new(self.clients, user).model(Registers::new(0))
    }
}

/// A client that chooses its operations.
struct User<C> {
    client: C,
    workload: Workload,
    /// The last value read from each register.
    seen: Vec<u64>,
}

impl<C: Client> gorums_faults::Client for User<C> {
    type Operation = Operation;
    type Outcome = Outcome;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Operation {
        let key = rng.u32(..self.workload.keys);
        match rng.u32(..if self.workload.swaps { 4 } else { 3 }) {
            0 | 1 => Operation::Read(key),
            2 => Operation::Write(key, number),
            _ => Operation::CompareAndSwap {
                key,
                expected: self.seen[key as usize],
                new: number,
            },
        }
    }

    async fn perform(&mut self, operation: &Operation) -> Option<Outcome> {
        let outcome = self.client.perform(operation.clone()).await;
        if let (Operation::Read(key), Some(Outcome::Read(value))) = (operation, &outcome) {
            self.seen[*key as usize] = *value;
        }
        outcome
    }

    fn last(&mut self) -> Vec<Operation> {
        (0..self.workload.keys).map(Operation::Read).collect()
    }
}
