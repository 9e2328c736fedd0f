//! The callers that may change the view.

use gorums_faults::Failure;
use gorums_members::{Member, Operator, Operators, Tables};
use gorums_runtime::System;
use gorums_runtime::server::Router;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_store::Disk;
use tokio::time::timeout;

use super::site::{CLUSTER, Site, TIMEOUT};
use crate::lab::{KEY, Note, assert_fails, ids};
use crate::{abd, proposer};

#[tokio::test(flavor = "multi_thread")]
async fn programs_own_rule_decides_who_is_an_operator() -> Result<(), Failure> {
    let site = Site::new(1);
    let system = System::builder(1, site.peers.clone()).cluster(CLUSTER);
    let system = system.bind().await?;
    let operators = Operators::matching(|context| context.metadata().contains_key("operator"));
    let mut tables = Tables::load(Disk::in_memory())?;
    tables.open::<Note, _>("")?;
    let member = Member::with_tables(&system, tables, operators)?;
    let _running = system.serve(member.guard(Router::new()))?;
    assert_fails(site.init().await, "only an operator");

    let mut metadata = MetadataMap::new();
    metadata.insert("operator", "yes".parse()?);
    let manager = site.manager().metadata(metadata).connect_lazy().await?;
    let operator = Operator::new(proposer::connect(manager));
    assert_eq!(operator.init().await?.number(), 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_members_certificate_without_an_id_makes_an_operator() -> Result<(), Failure> {
    let mut site = Site::with_tls(3);
    site.start(1..=3).await?;

    for name in ["gorums://client", "gorums://node/9"] {
        let init = Operator::new(site.client_named(name).await).init().await;
        assert_fails(init, "only an operator");
    }

    let operator = Operator::new(site.client_named("gorums://node/1").await);
    operator.init().await?;
    abd::write(&site.client_named("gorums://client").await, KEY, 1).await?;

    // The process of a member claims its id.
    let system = System::builder(2, site.peers.clone())
        .cluster(CLUSTER)
        .listen(format!("unix:{}/other.sock", site.dir.path().display()));
    let system = system
        .tls(site.credentials("gorums://node/2").unwrap())
        .bind()
        .await?;
    let as_member = Operator::new(proposer::connect(system.manager().clone()));
    assert_fails(as_member.repair(1).await, "only an operator");
    operator.repair(1).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_of_a_removed_member_changes_nothing() -> Result<(), Failure> {
    let mut site = Site::with_tls(3);
    site.start(1..=3).await?;
    let first = Operator::new(site.client_named("gorums://node/1").await);
    first.init().await?;
    first.remove(3).await?;
    timeout(TIMEOUT, site.members[&3].member.unlisted()).await?;

    // The members' lists still have its id.
    let removed = Operator::new(site.client_named("gorums://node/3").await);
    assert_fails(removed.remove(2).await, "only an operator");
    assert_eq!(ids(&first.add(3, None).await?), [1, 2, 3]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn command_that_would_lock_out_its_operator_changes_nothing() -> Result<(), Failure> {
    let mut site = Site::with_tls(3);
    site.start(1..=3).await?;
    let founder = site.client_named("gorums://node/2").await;
    let view = Operator::new(founder).init().await?;
    site.listed().await;

    site.stop([2]).await;
    std::fs::remove_file(site.path(2))?;
    site.start([2]).await?;

    let client = site.client_named("gorums://node/2").await;
    let second = Operator::new(client.clone());
    assert_fails(
        second.replace(2, None).await,
        "another member's certificate",
    );
    assert_eq!(client.view().await?, view);

    let first = Operator::new(site.client_named("gorums://node/1").await);
    assert_eq!(ids(&first.replace(2, None).await?), [1, 2, 3]);
    Ok(())
}
