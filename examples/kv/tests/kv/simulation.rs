//! The store under random faults, lost disks and a growing cluster.

use std::time::Duration;

use futures::TryStreamExt;
use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Clients, Rng, Simulation};
use kv::{Client, Error};

const KEYS: u8 = 2;

/// The number that stands for a missing key.
const MISSING: u64 = 0;

struct User {
    client: Client,
    /// The value that this user has last read under each key.
    seen: [u64; KEYS as usize],
}

fn encode(value: u64) -> Option<Vec<u8>> {
    (value != MISSING).then(|| value.to_le_bytes().to_vec())
}

fn decode(value: Option<Vec<u8>>) -> u64 {
    value.map_or(MISSING, |bytes| {
        u64::from_le_bytes(bytes.try_into().unwrap())
    })
}

impl User {
    async fn try_once(&mut self, operation: &Operation<u8, u64>) -> Result<Outcome<u64>, Error> {
        match *operation {
            Operation::Read(key) => {
                // A listing of one key is a read.
                let listed: Vec<_> = if fastrand::bool() {
                    self.client
                        .list(&[key])
                        .map_ok(|(_, value)| value)
                        .try_collect()
                        .await?
                } else {
                    Vec::from_iter(self.client.get(&[key]).await?)
                };
                let value = decode(listed.into_iter().next());
                self.seen[usize::from(key)] = value;
                Ok(Outcome::Read(value))
            }
            Operation::Write(key, value) => {
                match encode(value) {
                    Some(value) => self.client.put(&[key], &value).await?,
                    None => _ = self.client.delete(&[key]).await?,
                }
                Ok(Outcome::Written)
            }
            Operation::CompareAndSwap { key, expected, new } => {
                let expected = encode(expected);
                let new = encode(new);
                let is_set = self
                    .client
                    .cas(&[key], expected.as_deref(), new.as_deref())
                    .await?;
                Ok(Outcome::Swapped(is_set))
            }
        }
    }
}

impl gorums_faults::Client for User {
    type Operation = Operation<u8, u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, new: u64, rng: &mut Rng) -> Self::Operation {
        let key = rng.u8(..KEYS);
        let expected = self.seen[usize::from(key)];
        match rng.u8(..10) {
            0 => Operation::Write(key, MISSING),
            1..3 => Operation::Write(key, new),
            3..6 => Operation::CompareAndSwap { key, expected, new },
            _ => Operation::Read(key),
        }
    }

    /// Retries once after `NotApplied`. If that error were wrong, the model would see two writes.
    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        match self.try_once(operation).await {
            Err(Error::NotApplied(_)) => self.try_once(operation).await.ok(),
            outcome => outcome.ok(),
        }
    }

    fn last(&mut self) -> Vec<Self::Operation> {
        (0..KEYS).map(Operation::Read).collect()
    }
}

#[test]
fn store_is_linearizable() {
    Simulation::seeds(0..30, |_| {
        let user = |manager| User {
            client: Client::with_id(manager, fastrand::u64(..)),
            seen: [MISSING; KEYS as usize],
        };
        let clients = Clients::new(4, user).model(Registers::new(MISSING));

        let simulation = kv::service().simulation(3, 1, clients);
        simulation.client_managers(|manager| manager.default_timeout(Duration::from_millis(300)))
    });
}
