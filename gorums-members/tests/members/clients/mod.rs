//! Clients with an old view or a wrong list.

mod endings;
mod epochs;
mod idle;
mod values;

use futures::StreamExt;
use gorums_faults::Failure;
use gorums_runtime::{Backoff, Manager, ManagerBuilder, NodeId};
use tokio::time::{Instant, sleep};

use crate::lab::Protocol::Abd;
use crate::lab::{GET, KEY, Lab, TIMEOUT, assert_fails, founded, ids, ms};
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::{abd, proposer};

/// Returns a manager like those of the lab, with the settings of `configure`.
async fn manager_with(
    lab: &Lab,
    configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
) -> Manager {
    // The lab numbers the hosts of its managers.
    drop(lab.manager([]).await);
    let builder = lab.cluster.systems().client(lab.latest_client());
    let builder = builder
        .default_timeout(TIMEOUT)
        .backoff(Backoff::new(ms(5), ms(20)));
    configure(builder).connect_lazy().await.unwrap()
}

/// Returns whether a client asks any member for its view, during `step` or soon after it.
async fn has_search(lab: &Lab, step: impl Future<Output = ()>) -> bool {
    // The requests of an earlier search may be on their way.
    sleep(ms(100)).await;
    let blocked = lab.rules().blocked.clone();
    lab.rules().blocked_after = Some((GET, blocked));

    step.await;
    sleep(3 * TIMEOUT).await;
    lab.rules().blocked_after.take().is_none()
}

/// A client of view 1 writes after a growth to five, and member 3 is down for it.
async fn write_after_a_growth(lab: &Lab, between: impl AsyncFnOnce()) -> Result<(), Failure> {
    let old = lab.client(1).await;
    let operator = lab.client(1).await;
    lab.write(&old, 1).await?;
    lab.add(&operator, 4).await?;
    lab.add(&operator, 5).await?;
    sleep(ms(200)).await;
    between().await;

    lab.isolate(&[3]);
    lab.write(&old, 2).await?;
    lab.isolate(&[1, 2]);
    assert_eq!(lab.read(&operator).await?, 2);
    Ok(())
}

#[test]
fn client_from_before_a_growth_loses_no_write() {
    founded(Abd, 3, async |lab| {
        write_after_a_growth(lab, async || {}).await
    });
}

#[test]
fn restarted_members_still_refuse_an_old_view() {
    founded(Abd, 3, async |lab| {
        let restart = async || {
            lab.restart(1).await;
            lab.restart(2).await;
        };
        write_after_a_growth(lab, restart).await
    });
}

#[test]
fn call_without_a_view_starts_no_handler() {
    founded(Abd, 3, async |lab| {
        let acceptors = AcceptorsConfiguration::new(lab.manager([1]).await.configuration());
        let write = acceptors.accept(abd::slot(KEY, 1, 1)).majority();
        assert_fails(write.await, "names no view");
        assert_eq!(lab.rules().handled, 0);
        Ok(())
    });
}

#[test]
fn removed_members_that_keep_running_serve_no_stale_value() {
    founded(Abd, 3, async |lab| {
        let sleeper = lab.client(1).await;
        let operator = lab.client(2).await;
        lab.write(&sleeper, 1).await?;

        // Member 1 misses all changes.
        lab.isolate(&[1]);
        lab.add(&operator, 4).await?;
        lab.add(&operator, 5).await?;
        for id in 1..=3 {
            lab.remove(&operator, id).await?;
        }
        lab.write(&operator, 2).await?;

        lab.isolate(&[]);
        assert_eq!(lab.read(&sleeper).await?, 2);
        assert_eq!(lab.read(&lab.client(1).await).await?, 2);
        Ok(())
    });
}

#[test]
fn client_whose_members_are_all_gone_asks_its_seeds() {
    founded(Abd, 1, async |lab| {
        let refused = proposer::connect(lab.manager([1, 2]).await);
        let silenced = proposer::connect(lab.manager([1, 2]).await);
        let silenced_host = lab.latest_client();
        lab.write(&refused, 1).await?;
        lab.read(&silenced).await?;

        let operator = lab.client(1).await;
        lab.add(&operator, 2).await?;
        lab.remove(&operator, 1).await?;

        // The timeout ends this call, and the search helps the next.
        lab.cluster.systems().cut(silenced_host, NodeId::new(1));
        let start = Instant::now();
        assert!(lab.read(&silenced).await.is_err());
        assert!(start.elapsed() < TIMEOUT + ms(50));
        sleep(ms(50)).await;
        assert_eq!(lab.read(&silenced).await?, 1);

        lab.cluster.kill(NodeId::new(1));
        assert_eq!(lab.read(&refused).await?, 1);
        Ok(())
    });
}

#[test]
fn one_refusal_beside_a_silent_member_costs_no_timeout() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        let host = lab.latest_client();
        lab.write(&client, 1).await?;
        lab.isolate(&[2]);
        lab.add(&lab.client(1).await, 4).await?;

        // Member 2 replies in view 1, member 1 refuses, and member 3 could decide the call.
        lab.isolate(&[]);
        lab.cluster.systems().cut(host, NodeId::new(3));
        let start = Instant::now();
        lab.write(&client, 2).await?;
        assert!(start.elapsed() < TIMEOUT / 2);
        Ok(())
    });
}

#[test]
fn repeated_call_may_be_handled_if_an_earlier_attempt_may_be() {
    founded(Abd, 2, async |lab| {
        let client = lab.client(1).await;
        client.view().await?;
        lab.remove(&lab.client(1).await, 1).await?;

        // Member 2 refuses the first attempt, and the second cannot be encoded.
        let attempts = std::cell::Cell::new(0);
        let write = client.call(|all| {
            let key_bytes = attempts.replace(attempts.get() + 1) * (8 << 20);
            all.accept(abd::slot(&"k".repeat(key_bytes), 1, 1))
                .majority()
        });
        let error = write.await.unwrap_err();
        let gorums_members::CallError::Call { last, .. } = &error else {
            panic!("{error}");
        };
        assert_eq!(attempts.get(), 2);
        assert!(!last.may_be_handled());
        assert!(error.may_be_handled());

        lab.isolate(&[1]);
        let unsent = abd::write(&lab.client(1).await, KEY, 1).await.unwrap_err();
        assert!(!unsent.may_be_handled());
        Ok(())
    });
}

#[test]
fn seed_needs_no_id_and_stays_the_managers_only_node() {
    founded(Abd, 3, async |lab| {
        let manager: Manager = lab.manager([]).await;
        manager.add_address(lab.address(2)).await?;
        let mut errors = manager.node_errors();
        let client = proposer::connect(manager.clone());

        lab.write(&client, 1).await?;
        assert_eq!(ids(&client.view().await?), [1, 2, 3]);
        assert_eq!(manager.nodes().len(), 1);
        assert!(futures::poll!(errors.next()).is_pending());
        Ok(())
    });
}

#[test]
fn shutdown_waits_for_the_members_that_are_no_seeds() {
    founded(Abd, 3, async |lab| {
        let manager = lab.manager([1]).await;
        let client = proposer::connect(manager.clone());
        lab.read(&client).await?;

        lab.cluster
            .systems()
            .slow(lab.latest_client(), NodeId::new(3), ms(300));
        lab.write(&client, 1).await?;
        manager.shutdown(TIMEOUT).await?;
        assert_eq!(lab.value_at(&lab.client(1).await, 3).await?, 1);
        Ok(())
    });
}

#[test]
fn client_outlives_the_removal_of_its_seeds_from_the_manager() {
    founded(Abd, 3, async |lab| {
        let manager = lab.manager(1..=3).await;
        let client = proposer::connect(manager.clone());
        lab.write(&client, 1).await?;

        manager.set_nodes([(NodeId::new(3), lab.address(3))])?;
        assert_eq!(lab.read(&client).await?, 1);
        Ok(())
    });
}
