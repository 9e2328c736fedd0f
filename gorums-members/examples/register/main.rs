//! A compare-and-set register for each key, whose members change while it serves.
//!
//! The protocol is CASPaxos: Denis Rystsov, "CASPaxos: Replicated State Machines without logs",
//! 2018. This program runs four members on the ports 4101 to 4104, in a temporary directory.
//! `tests/members/simulation/` checks that the registers are linearizable under faults.

mod acceptor;
mod proposer;

mod proto {
    #![allow(unreachable_pub, reason = "generated code in a private module")]
    include!("generated/register.rs");
}

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use gorums_members::{Member, Operator, Operators, Tables};
use gorums_runtime::{Manager, System};
use gorums_store::{Owner, RunningMember, Store};

use crate::acceptor::Acceptor;
use crate::proto::acceptors_gorums::AcceptorsReplicaServer;

type BoxError = Box<dyn Error + Send + Sync>;

const CLUSTER: &str = "register-demo";

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let dir = tempfile::tempdir()?;
    let all: Vec<(u32, String)> = (1..=4)
        .map(|id| (id, format!("127.0.0.1:410{id}")))
        .collect();
    let founders = &all[..3];

    let mut members = Vec::new();
    for (id, _) in founders {
        members.push(serve(*id, founders, dir.path()).await?);
    }

    let manager = Manager::builder()
        .nodes(founders.to_vec())
        .cluster(CLUSTER)
        .default_timeout(Duration::from_secs(5));
    let acceptors = proposer::connect(manager.connect_lazy().await?);
    let operator = Operator::new(acceptors.clone());

    println!("{}", operator.init().await?);
    let is_set = proposer::compare_and_set(&acceptors, "owner", 0, 7).await?;
    println!("set the owner from 0 to 7: {is_set}");

    // A later member lists itself, and some members from which it can learn the view.
    members.push(serve(4, &all, dir.path()).await?);
    println!("{}", operator.add(4, Some(&all[3].1)).await?);
    println!("{}", operator.remove(1).await?);
    members.remove(0).stop().await?;
    println!(
        "the owner is {}",
        proposer::read(&acceptors, "owner").await?
    );

    for member in members {
        member.stop().await?;
    }
    Ok(())
}

async fn serve(id: u32, peers: &[(u32, String)], dir: &Path) -> Result<RunningMember, BoxError> {
    let owner = Owner {
        system: "register",
        member: id,
        founders: Vec::new(),
        replacement: "start this member with an empty directory, and run `replace`",
    };
    let store = Store::open(dir.join(format!("{id}.redb")), owner)?;
    let system = System::builder(id, peers.to_vec())
        .cluster(CLUSTER)
        .bind()
        .await?;

    let mut tables = Tables::load(store.disk())?;
    let acceptor = Acceptor::open(&mut tables)?;

    // Without TLS, the members cannot tell an operator from any other caller.
    let member = Member::with_tables(&system, tables, Operators::anyone())?;
    Ok(store.serve(&system, member.guard(AcceptorsReplicaServer::new(acceptor)))?)
}
