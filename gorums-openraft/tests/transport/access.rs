//! A group on systems with TLS, a cluster name, status and metrics.

use std::time::Duration;

use gorums_runtime::interceptors::AllowedPeers;
use gorums_runtime::metrics::Metrics;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::Code;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{Credentials, NodeId};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, PublicKeyData, SanType,
};

use crate::Result;
use crate::cluster::{Cluster, Setup, TIMEOUT, call_each_method, raw_client};
use crate::types::Command;

const CLIENT: u32 = 5;

/// Returns the credentials of four members and a client.
pub(crate) fn credentials(has_node_keys: bool) -> Result<Vec<Credentials>> {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let keys = (1..=CLIENT).map(|id| Ok((id, KeyPair::generate()?)));
    let keys = keys.collect::<Result<Vec<_>>>()?;
    let issue = |(id, key): &(u32, KeyPair)| {
        let mut names = CertificateParams::new(["store.test".to_owned()])?;
        if *id != CLIENT || has_node_keys {
            let uri = format!("gorums://node/{id}").try_into()?;
            names.subject_alt_names.push(SanType::URI(uri));
        }
        let builder = Credentials::builder().server_name("store.test");
        let (builder, certificate) = if has_node_keys {
            let keys = keys
                .iter()
                .map(|(id, key)| (NodeId::new(*id), key.subject_public_key_info()));
            (builder.node_keys(keys), names.self_signed(key)?)
        } else {
            (
                builder.authorities(authority.pem()),
                names.signed_by(key, &authority)?,
            )
        };
        Ok(builder
            .certificate(certificate.pem(), key.serialize_pem())
            .build()?)
    };
    keys.iter().map(issue).collect()
}

#[tokio::test(start_paused = true)]
async fn members_replicate_over_tls_and_clients_cannot_take_part() -> Result {
    for has_node_keys in [false, true] {
        let mut members = credentials(has_node_keys)?;
        let client = members.pop().ok_or("no client")?;
        let metrics = Metrics::new();
        let shared = metrics.clone();
        let cluster = Cluster::new()
            .configure(move |id, builder| {
                let builder = builder.tls(members[id as usize - 1].clone());
                builder
                    .cluster("prod")
                    .manager(|manager| manager.metrics(&shared))
            })
            .one_voter(Setup::default())
            .await?;
        // The older members learn of the third from the log.
        cluster.system(1).remove_member(3)?;
        cluster.system(2).remove_member(3)?;
        cluster.compact(1).await?;
        cluster.grow().await?;
        cluster.put(2, "second").await?;
        assert_eq!(cluster.get(3).await?, "second");
        assert!(format!("{:?}", metrics.snapshot()).contains("Append"));

        let client = || cluster.client().tls(client.clone());
        for claimed in [None, Some(2), Some(CLIENT)] {
            let mut metadata = MetadataMap::new();
            if let Some(id) = claimed {
                metadata.insert("gorums-node-id", id.into());
            }
            let manager = client().metadata(metadata).connect_lazy().await?;
            let codes = call_each_method(&raw_client(&manager, 1)?, &[]).await;
            assert_eq!(codes, [Code::PermissionDenied; 3], "as {claimed:?}");
        }

        tokio::time::sleep(Duration::from_secs(1)).await;
        let operator = client().connect().await?;
        let status = ClusterStatus::query(&operator.configuration(), TIMEOUT).await;
        assert!(status.is_healthy(), "{:?}", status.problems());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn member_follows_an_unknown_leader_that_proves_its_id() -> Result {
    let members = credentials(false)?;
    let cluster = Cluster::new()
        .configure(move |id, builder| builder.tls(members[id as usize - 1].clone()))
        .one_voter(Setup::default())
        .await?;
    cluster.system(2).remove_member(1)?;
    cluster.add_learner(2, 2).await?;
    assert_eq!(cluster.get(2).await?, "first");
    Ok(())
}

/// Starts a group under a CA, and removes member 3, whose process keeps running.
async fn remove_third_member(cluster: Cluster) -> Result<Cluster> {
    let members = credentials(false)?;
    let cluster = cluster
        .rare_heartbeats()
        .configure(move |id, builder| builder.tls(members[id as usize - 1].clone()))
        .three_voters(Setup::default())
        .await?;
    cluster.put(3, "as a member").await?;

    cluster.set_voters([1, 2]).await?;
    cluster.put(2, "without 3").await?;
    cluster.system(1).remove_member(3)?;
    cluster.system(2).remove_member(3)?;
    Ok(cluster)
}

#[tokio::test(start_paused = true)]
async fn allowed_peers_stops_the_writes_of_a_removed_member() -> Result {
    let unguarded = remove_third_member(Cluster::new()).await?;
    unguarded.put(3, "after the removal").await?;
    assert_eq!(unguarded.get(2).await?, "after the removal");
    for id in unguarded.running() {
        unguarded.kill(id).await?;
    }

    let guarded = Cluster::new()
        .configure_router(|router| router.intercept(AllowedPeers::members().of("raft.Raft")));
    let guarded = remove_third_member(guarded).await?;
    let command = Command::Text("after the removal".to_owned());
    let refusal = guarded.write(3, command).await.err().ok_or("no refusal")?;
    assert_eq!(refusal.code(), Code::PermissionDenied);
    assert_eq!(guarded.get(2).await?, "without 3");

    // A new member can still join.
    let setup = Setup::listing([(1, 1), (2, 2), (4, 4)]);
    guarded.start(4, &setup).await?;
    guarded.add_learner(4, 4).await?;
    guarded.set_voters([1, 2, 4]).await?;
    guarded.put(4, "as a new member").await
}
