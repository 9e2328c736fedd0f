//! A durable majority register, whose newest value is the greatest.

use std::sync::Mutex;
use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Disk, Failure, Rng, Simulation};
use gorums_runtime::codegen::{Caller, Handlers, Serve};
use gorums_runtime::server::{ReplicaServer, ServiceName};
use gorums_runtime::tonic::Status;
use gorums_runtime::{AggregateCall, Context, Manager, Method, System};

const KEY: &[u8] = b"value";

pub(crate) struct Register;

impl ServiceName for Register {
    const NAME: &'static str = "test.Register";
}

impl Serve<Replica> for Register {
    fn add_handlers(handlers: &mut Handlers<Replica>) {
        handlers.unary(Raise, Replica::raise);
    }
}

/// Raises a replica's value to at least the request, and returns the value.
struct Raise;

impl Method for Raise {
    type Request = u64;
    type Reply = u64;
    const PATH: &'static str = "/test.Register/Raise";
}

struct Replica {
    value: Mutex<u64>,
    disk: Disk,
}

impl Replica {
    async fn raise(&self, _: &Context, min: u64) -> Result<u64, Status> {
        let (value, durable) = {
            let mut value = self.value.lock().unwrap();
            *value = min.max(*value);
            (*value, self.disk.commit([(KEY, Some(value.to_le_bytes()))]))
        };

        match durable.await {
            Ok(()) => Ok(value),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }
}

pub(crate) fn replica(_: &System, disk: Disk) -> ReplicaServer<Register> {
    let value = match disk.load().remove(KEY) {
        Some(bytes) => u64::from_le_bytes(bytes.try_into().unwrap()),
        None => 0,
    };
    ReplicaServer::new(Replica {
        value: Mutex::new(value),
        disk,
    })
}

/// Raises a majority to at least `min`, and returns its greatest value.
pub(crate) async fn raise(manager: &Manager, min: u64) -> Result<u64, Failure> {
    let caller = Caller::new(manager.configuration(), ());
    let mut replies = AggregateCall::<Raise>::new(&caller, min).majority().await?;
    Ok(replies.take_max_by_key(|value| *value).unwrap())
}

/// Makes one call with its own timeout, and ignores the result.
pub(crate) async fn call_within(manager: &Manager, timeout: Duration) {
    let caller = Caller::new(manager.configuration(), ());
    let call = AggregateCall::<Raise>::new(&caller, 0).with_timeout(timeout);
    let _ = call.majority().await;
}

pub(crate) struct User(Manager);

impl Client for User {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        if rng.u8(..4) == 0 {
            Operation::Write((), number)
        } else {
            Operation::Read(())
        }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        if let Operation::Write((), value) = operation {
            raise(&self.0, *value).await.ok()?;
            return Some(Outcome::Written);
        }

        let newest = raise(&self.0, 0).await.ok()?;
        // Write back, so that no later read returns an older value.
        raise(&self.0, newest).await.ok()?;
        Some(Outcome::Read(newest))
    }
}

pub(crate) fn clients() -> Clients<User> {
    Clients::new(2, User)
}

/// Returns a simulation that checks linearizability.
pub(crate) fn simulation() -> Simulation<User> {
    Simulation::new(3, replica, clients().model(Registers::new(0)))
        .client_managers(|manager| manager.default_timeout(Duration::from_millis(200)))
}
