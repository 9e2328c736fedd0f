//! The checks of a member's view at the start and at the end of a handler.

use futures::StreamExt;
use gorums_faults::Failure;
use gorums_members::{Member, Operators, Views};
use gorums_runtime::server::Router;
use gorums_runtime::tonic::Code;
use gorums_runtime::{NodeId, System};
use gorums_store::Disk;
use tokio::time::Instant;

use crate::lab::Protocol::Abd;
use crate::lab::{KEY, KEYS, Lab, TIMEOUT, assert_fails, founded, ms};
use crate::own_storage::Acceptor;
use crate::proto::KeysRequest;
use crate::proto::acceptors_gorums::AcceptorsReplicaServer;

#[test]
fn service_without_a_guard_refuses_calls_in_a_view() {
    founded(Abd, 3, async |lab| {
        let client = Views::new(lab.manager([1]).await, |nodes, options| (nodes, options));
        let (nodes, options) = client.current().await?;
        let ticket = options.metadata_if_set().unwrap().clone();

        let builder = lab.cluster.systems().client(NodeId::new(99));
        let manager = builder.metadata(ticket).connect_lazy().await?;
        let status =
            gorums_runtime::status::ClusterStatus::query(&manager.configuration(), TIMEOUT).await;
        for id in nodes.node_ids() {
            assert_fails(status.answers()[&id].as_ref(), "is not guarded");
        }
        Ok(())
    });
}

/// Starts a scan of member 1 that has yielded its key and goes on. Then adds a member.
async fn scan_during_a_change(lab: &Lab) -> Result<(), Failure> {
    let client = lab.client(1).await;
    let scan = client.current().await?.keys(KeysRequest {});
    let mut keys = scan.with_timeout(ms(60_000)).responses();
    assert_eq!(keys.next().await.unwrap().1?.name, KEY);

    lab.rules().slow.clear();
    lab.rules().detaches = false;
    lab.add(&lab.client(1).await, 2).await?;

    let start = Instant::now();
    assert_eq!(
        keys.next().await.unwrap().1.unwrap_err().code(),
        Code::FailedPrecondition
    );
    assert!(keys.next().await.is_none());
    assert!(start.elapsed() < TIMEOUT);
    Ok(())
}

#[test]
fn change_fails_a_detached_stream_and_does_not_wait_for_it() {
    founded(Abd, 1, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.rules().detaches = true;
        scan_during_a_change(lab).await?;

        assert_eq!(lab.value_at(&client, 2).await?, 1);
        let sink = lab.rules().sinks.pop().unwrap();
        assert!(sink.send(Default::default()).await.is_err());
        Ok(())
    });
}

#[test]
fn change_fails_a_stream_at_once_and_does_not_wait_for_its_handler() {
    founded(Abd, 1, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.rules().slow.insert((1, KEYS), ms(10_000));
        scan_during_a_change(lab).await?;

        assert_eq!(lab.value_at(&client, 2).await?, 1);
        Ok(())
    });
}

#[tokio::test]
async fn member_does_not_start_with_an_unguarded_replica() -> Result<(), Failure> {
    let system = System::builder(1, [(1, "member-1:4000")]);
    let system = system.listen("127.0.0.1:0").bind().await?;
    let disk = Disk::in_memory();
    let member = Member::open(&system, disk.clone(), Operators::anyone())?;
    let replica = AcceptorsReplicaServer::new(Acceptor::open(disk)?);

    let added_later = member.guard(Router::new()).add_replica(replica.clone());
    let never_guarded = Router::from(replica.clone());
    for services in [added_later, never_guarded] {
        assert_fails(system.serve(services), "register.Acceptors is not guarded");
    }

    let services = member.guard(Router::new()).add_replica(replica.stateless());
    let running = system.serve(services.add_replica(system.status_service()))?;
    Ok(running.stop().await?)
}
