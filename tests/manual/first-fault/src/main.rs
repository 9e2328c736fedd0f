use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use gorums_faults::history::{History, Returned};
use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Rng, Simulation};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, Manager};

mod register {
    gorums_runtime::include_proto!("register");
}
use register::register_gorums::{RegisterConfiguration, RegisterReplica, RegisterReplicaServer};
use register::{ReadRequest, State, WriteResponse};

/// Keeps the newest value in memory. This is the bug: a crash loses it.
#[derive(Default)]
struct Replica(Mutex<State>);

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        Ok(*self.0.lock().unwrap())
    }

    async fn write(&self, _: &Context, written: State) -> Result<WriteResponse, Status> {
        let mut current = self.0.lock().unwrap();
        current.value = current.value.max(written.value);
        Ok(WriteResponse {})
    }
}

struct User(RegisterConfiguration);

impl User {
    fn new(manager: Manager) -> Self {
        Self(RegisterConfiguration::new(manager.configuration()))
    }

    async fn write(&self, state: State) -> Option<()> {
        let call = self.0.write(state).with_timeout(Duration::from_secs(1));
        call.majority().await.ok().map(drop)
    }

    async fn read(&self) -> Option<u64> {
        let call = self.0.read(ReadRequest {}).with_timeout(Duration::from_secs(1));
        let newest = call.majority().await.ok()?.take_max_by_key(|state| state.value)?;
        // Write back, so that no later read returns an older value.
        self.write(newest).await?;
        Some(newest.value)
    }
}

impl Client for User {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        if rng.bool() { Operation::Read(()) } else { Operation::Write((), number) }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        match operation {
            Operation::Write((), value) => {
                self.write(State { value: *value }).await.map(|()| Outcome::Written)
            }
            _ => self.read().await.map(Outcome::Read),
        }
    }
}

/// An invariant: no client reads an older value than before.
fn reads_grow(history: &History<Operation<(), u64>, Outcome<u64>>) -> Result<(), String> {
    let mut last = HashMap::new();
    for entry in history.entries() {
        if let Some(Returned { outcome: Outcome::Read(value), .. }) = entry.returned {
            let before = last.insert(entry.client, value).unwrap_or(0);
            if value < before {
                return Err(format!("client {} read {before}, then {value}", entry.client));
            }
        }
    }
    Ok(())
}

fn main() {
    Simulation::seeds(0..1000, |_| {
        let replica = |_: &_, _| RegisterReplicaServer::new(Replica::default());
        let clients = Clients::new(4, User::new).model(Registers::new(0)).invariant(reads_grow);
        // The register must stay available while any one replica is down.
        Simulation::new(3, replica, clients).tolerates(1)
    });
}
