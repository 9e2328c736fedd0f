//! Clients that make no calls while the members change.

use std::sync::Arc;

use gorums_members::Views;
use gorums_runtime::{NodeId, Transport};
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::{has_search, manager_with};
use crate::lab::Protocol::Abd;
use crate::lab::{GET, TIMEOUT, founded, ms};
use crate::proposer;

const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

#[test]
fn idle_client_follows_the_replacement_of_all_members() {
    for transport in TRANSPORTS {
        for is_killed in [true, false] {
            founded(Abd, 2, async |lab| {
                let manager = manager_with(lab, |builder| builder.transport(transport)).await;
                manager.set_nodes([(NodeId::new(1), lab.address(1))])?;
                let client = proposer::connect(manager);
                lab.write(&client, 1).await?;

                let operator = lab.client(1).await;
                for (old, new) in [(1, 3), (2, 4), (3, 5)] {
                    lab.add(&operator, new).await?;
                    lab.remove(&operator, old).await?;
                    sleep(TIMEOUT).await;

                    if is_killed {
                        lab.cluster.kill(NodeId::new(old));
                    } else {
                        lab.cluster.systems().stop(NodeId::new(old)).await?;
                    }
                    sleep(TIMEOUT).await;
                }

                let view = operator.view().await?;
                assert_eq!(client.known_view(), Some(view), "{transport:?}");
                assert_eq!(lab.read(&client).await?, 1);
                Ok(())
            });
        }
    }
}

#[test]
fn idle_client_asks_once_for_each_lost_connection() {
    for transport in TRANSPORTS {
        founded(Abd, 3, async |lab| {
            let manager = manager_with(lab, |builder| builder.transport(transport)).await;
            manager.set_nodes([(NodeId::new(1), lab.address(1))])?;
            let client = proposer::connect(manager);
            lab.write(&client, 1).await?;
            assert!(!has_search(lab, async {}).await, "{transport:?}");

            let kill = async { lab.cluster.kill(NodeId::new(3)) };
            assert!(has_search(lab, kill).await, "{transport:?}");
            assert!(!has_search(lab, async {}).await, "{transport:?}");
            Ok(())
        });
    }
}

#[test]
fn shutdown_starts_no_search() {
    founded(Abd, 3, async |lab| {
        let manager = lab.manager(1..=3).await;
        let client = proposer::connect(manager.clone());
        lab.write(&client, 1).await?;

        let shutdown = async { manager.shutdown(TIMEOUT).await.unwrap() };
        assert!(!has_search(lab, shutdown).await);
        Ok(())
    });
}

#[test]
fn dropped_client_leaves_no_task() {
    founded(Abd, 3, async |lab| {
        let manager = lab.manager(1..=3).await;
        let tasks = Handle::current().metrics();
        let before = tasks.num_alive_tasks();

        drop(proposer::connect(manager.clone()));
        sleep(ms(1)).await;
        assert!(tasks.num_alive_tasks() <= before);
        Ok(())
    });
}

#[test]
fn dropped_client_ends_its_search() {
    founded(Abd, 3, async |lab| {
        let handle = Arc::new(());
        let alive = Arc::downgrade(&handle);
        let client = Views::new(lab.manager([1]).await, move |_, _| Arc::clone(&handle));
        client.view().await?;
        sleep(ms(100)).await;

        lab.rules().delayed = [((1, GET), TIMEOUT), ((2, GET), TIMEOUT)].into();
        lab.cluster.kill(NodeId::new(3));
        sleep(ms(100)).await;

        drop(client);
        sleep(ms(1)).await;
        assert_eq!(alive.strong_count(), 0);
        Ok(())
    });
}
