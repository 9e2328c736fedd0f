//! The example in the README.

use std::{error::Error, sync::Arc, time::Duration};

use gorums_openraft::{Encoding, Member, TypeConfig};
use gorums_runtime::server::{Groups, Router};
use gorums_runtime::{RunningSystem, System};
use openraft::storage::{RaftLogStorage, RaftStateMachine};

const GROUP: u64 = 1;

async fn start<C: TypeConfig, M: RaftStateMachine<C, SnapshotData = Vec<u8>>>(
    id: u32,
    members: Vec<(u32, &str)>,
    (log, machine): (impl RaftLogStorage<C>, M),
) -> Result<(Arc<Member<C, M>>, RunningSystem), Box<dyn Error>> {
    let system = System::builder(id, members).cluster("prod").bind().await?;
    let config = openraft::Config {
        enable_pre_vote: Some(true),
        ..Default::default()
    };
    let builder = Member::builder(&system, GROUP, config, Encoding::MessagePack)
        .append_timeout(Duration::from_secs(60));
    let member = Arc::new(builder.start(log, machine).await?);

    let groups = Groups::new();
    groups.insert(GROUP, Arc::clone(&member));
    let services = Router::new()
        .add_replica(gorums_openraft::service(&groups))
        .add_replica(system.status_service());
    Ok((member, system.serve(services)?))
}

#[tokio::test]
async fn example_of_the_readme_serves_writes() -> crate::Result {
    use crate::storage::Storage;
    use crate::types::{Command, Site, Types};

    let readme = include_str!("../../README.md");
    let code = readme
        .split("```")
        .find_map(|part| part.strip_prefix("rust"));
    assert!(include_str!("readme.rs").contains(code.ok_or("no example")?));

    let endpoint = std::net::TcpListener::bind("127.0.0.1:0")?
        .local_addr()?
        .to_string();
    let disk = Storage::default();
    let started = start::<Types, _>(1, vec![(1, &endpoint)], (disk.clone(), disk.clone()));
    let (member, running) = started.await?;
    let founders = std::collections::BTreeMap::from([(1, Site { endpoint })]);
    member.raft.initialize(founders).await?;

    member.client_write(Command::Text("value".into())).await?;
    assert_eq!(disk.state().records, ["value"]);

    member.raft.shutdown().await?;
    Ok(running.stop().await?)
}
