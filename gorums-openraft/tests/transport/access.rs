//! A group on systems with TLS, a cluster name, status and metrics.

use std::time::Duration;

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
        let operator = client().cluster("prod").connect().await?;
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
