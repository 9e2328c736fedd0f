//! Programs that use the features added since 1741eba.

mod counter;
mod public_items;

use std::time::Duration;

use counter::Number;
use counter::counter_gorums::{CounterConfiguration, CounterReplica, CounterReplicaServer};
use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Rng, Simulation};
use gorums_runtime::server::Groups;
use gorums_runtime::tonic::{Status, Streaming};
use gorums_runtime::{CallOptions, Context, Manager, Server, Thrifty};

struct Replica(u64);

impl CounterReplica for Replica {
    async fn read(&self, _: &Context, _: Number) -> Result<Number, Status> {
        Ok(Number { value: self.0 })
    }

    async fn sum(&self, _: &Context, mut numbers: Streaming<Number>) -> Result<Number, Status> {
        let mut value = self.0;
        while let Some(number) = numbers.message().await? {
            value += number.value;
        }
        Ok(Number { value })
    }
}

#[tokio::test]
async fn thrifty_calls_and_uploads_reach_their_group() -> Result<(), Box<dyn std::error::Error>> {
    let groups = Groups::<Replica>::new();
    groups.insert(1, Replica(10));
    groups.insert(2, Replica(20));
    let server = Server::new(CounterReplicaServer::groups(&groups)).bind("127.0.0.1:0").await?.start();
    let manager = Manager::builder().nodes([(1, server.address().to_string())]).connect().await?;
    let options = CallOptions::new().group(2).with_timeout(Duration::from_secs(60));
    let counter = CounterConfiguration::new(manager.configuration()).with_options(options);

    let thrifty = Thrifty::uniform(&manager.configuration().majority());
    let mut replies = counter.read(Number::default()).with_thrifty(&thrifty).majority().await?;
    assert_eq!(replies.take_first(), Some(Number { value: 20 }));

    let numbers = futures::stream::iter([1, 2].map(|value| Number { value }));
    assert_eq!(counter.nodes().next().unwrap().sum(numbers).await?.value, 23);
    Ok(())
}

struct Reader(CounterConfiguration);

impl Client for Reader {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, _: u64, _: &mut Rng) -> Self::Operation {
        Operation::Read(())
    }

    async fn perform(&mut self, _: &Self::Operation) -> Option<Self::Outcome> {
        let call = self.0.read(Number::default()).with_timeout(Duration::from_secs(1));
        Some(Outcome::Read(call.majority().await.ok()?.take_first()?.value))
    }
}

/// Simulates replicas that hold `value`, and checks them against a register that holds 0.
fn simulate(value: u64) {
    Simulation::seeds(0..1, move |_| {
        let replica = move |_: &_, _| CounterReplicaServer::new(Replica(value));
        let reader = |manager: Manager| Reader(CounterConfiguration::new(manager.configuration()));
        Simulation::new(3, replica, Clients::new(1, reader).model(Registers::new(0)))
    });
}

#[test]
fn the_simulator_accepts_correct_reads_and_rejects_wrong_ones() {
    simulate(0);
    assert!(std::panic::catch_unwind(|| simulate(1)).is_err());
}
