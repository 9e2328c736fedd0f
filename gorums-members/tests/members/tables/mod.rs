//! Tables, and the operator's copy of them.

mod absence;
mod durability;
mod opening;
mod pages;
mod rules;
mod updates;

use gorums_faults::{Failure, simulate};
use gorums_members::{Member, Operator, Operators, Table, Tables};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink, Server, System, testing};
use gorums_store::Disk;
use tokio::sync::mpsc;

use crate::proposer;
use crate::proto::acceptors_gorums::{AcceptorsReplica, AcceptorsReplicaServer};
use crate::proto::{Key, KeysRequest, Slot};

/// A replica that hands the context of each `Prepare` to the test.
struct Lender(mpsc::UnboundedSender<Context>);

impl AcceptorsReplica for Lender {
    async fn prepare(&self, ctx: &Context, slot: Slot) -> Result<Slot, Status> {
        self.0.send(ctx.clone()).expect("the test runs");
        Ok(slot)
    }

    async fn accept(&self, _: &Context, _: Slot) -> Result<Slot, Status> {
        Err(Status::unimplemented("the test uses the table"))
    }

    async fn keys(&self, _: &Context, _: KeysRequest, _: &ReplySink<Key>) -> Result<(), Status> {
        Err(Status::unimplemented("the test uses the table"))
    }
}

/// Runs `script` with the table that `open` returns, at the only member of a cluster. The member's
/// disk is in memory.
fn with_table<V: Send + 'static>(
    open: fn(&mut Tables) -> Table<V>,
    script: impl AsyncFnOnce(&Table<V>, &Context) -> Result<(), Failure>,
) {
    let outcome = simulate(async {
        let (table_sender, mut tables) = mpsc::unbounded_channel();
        let (context_sender, mut contexts) = mpsc::unbounded_channel();
        let start = move |system: &System| {
            let mut tables = Tables::load(Disk::in_memory()).unwrap();
            table_sender.send(open(&mut tables)).unwrap();

            let member = Member::with_tables(system, tables, Operators::anyone()).unwrap();
            let lender = AcceptorsReplicaServer::new(Lender(context_sender.clone()));
            Server::new(member.guard(lender))
        };
        let systems = testing::systems(1, start).await?;

        let client = proposer::connect(systems.client(9.into()).connect_lazy().await?);
        Operator::new(client.clone()).init().await?;
        let lend = client.call(|all| all.prepare(Slot::default()).majority());
        lend.await?;

        script(&tables.try_recv()?, &contexts.try_recv()?).await
    });
    outcome.unwrap_or_else(|failure| panic!("{failure}"));
}
