//! Clients whose seeds lead to two clusters with the same name.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_faults::{Cluster, Failure};
use gorums_members::View;
use gorums_runtime::NodeId;
use tokio::time::{Instant, sleep};

use super::manager_with;
use crate::abd;
use crate::lab::Protocol::Abd;
use crate::lab::{EARLIER_DATA, GET, KEY, Lab, TIMEOUT, assert_fails, founded, ms, run};
use crate::proposer::{self, Acceptors};

const OUR_VALUE: u64 = 1;
const THEIR_VALUE: u64 = 7;

/// Gives the hosts 3 to 5 to another cluster, and returns its view. Members 1 and 2 then run in
/// `our_directory` again. No client can search meanwhile.
async fn found_neighbour(lab: &Lab, our_directory: u64) -> Result<View, Failure> {
    let earlier_hosts = (0..).map(Cluster::client_id);
    let next_host = NodeId::new(lab.latest_client().get() + 1);
    for host in earlier_hosts.take_while(|host| *host != next_host) {
        for id in 1..=5 {
            lab.cluster.systems().cut(host, NodeId::new(id));
        }
    }

    for id in 1..=5 {
        lab.wipe(id).await;
    }
    lab.init(1..=3).await?;
    let operator = lab.client(3).await;
    abd::write(&operator, KEY, THEIR_VALUE).await?;
    lab.add(&operator, 4).await?;
    lab.add(&operator, 5).await?;
    lab.remove(&operator, 1).await?;
    let view = lab.remove(&operator, 2).await?;
    drop(operator);

    lab.restart_in(1, our_directory).await;
    lab.restart_in(2, our_directory).await;
    sleep(2 * TIMEOUT).await;
    lab.cluster.systems().heal();
    sleep(ms(100)).await;
    Ok(view)
}

async fn client_of(lab: &Lab, seeds: impl IntoIterator<Item = u32>) -> Acceptors {
    proposer::connect(lab.manager(seeds).await)
}

/// Makes `members` answer a search after all others.
fn delay_answers(lab: &Lab, members: &[u32]) {
    let delays = members.iter().map(|id| ((*id, GET), ms(300)));
    lab.rules().delayed = delays.collect();
}

async fn their_value(lab: &Lab) -> Result<u64, Failure> {
    Ok(abd::read(&lab.client(4).await, KEY).await?)
}

#[test]
fn client_without_its_majority_does_not_follow_a_minority_of_its_seeds() {
    founded(Abd, 3, async |lab| {
        let client = client_of(lab, 1..=3).await;
        lab.write(&client, OUR_VALUE).await?;
        let theirs = found_neighbour(lab, 0).await?;

        lab.isolate(&[2]);
        for _ in 0..3 {
            assert!(abd::write(&client, KEY, 2).await.is_err());
        }
        assert_fails(client.view().await, &format!("{:016x}", theirs.epoch()));
        assert_eq!(their_value(lab).await?, THEIR_VALUE);

        lab.isolate(&[]);
        assert_eq!(lab.read(&client).await?, OUR_VALUE);
        Ok(())
    });
}

#[test]
fn new_client_fails_if_its_seeds_show_two_epochs() {
    founded(Abd, 3, async |lab| {
        let ours = lab.client(1).await.view().await?;
        let theirs = found_neighbour(lab, 0).await?;
        lab.isolate(&[2]);
        delay_answers(lab, &[1]);

        let client = client_of(lab, 1..=3).await;
        let error = abd::write(&client, KEY, 2).await.unwrap_err().to_string();
        for (id, view) in [(1, ours), (3, theirs)] {
            let seed = format!("({}) has epoch {:016x}", lab.address(id), view.epoch());
            assert!(error.contains(&seed), "{error}");
        }
        assert!(error.contains(lab.address(2)), "{error}");
        assert_eq!(their_value(lab).await?, THEIR_VALUE);
        Ok(())
    });
}

#[test]
fn new_client_follows_the_slower_majority_of_its_seeds() {
    founded(Abd, 3, async |lab| {
        lab.write(&lab.client(1).await, OUR_VALUE).await?;
        found_neighbour(lab, 0).await?;

        delay_answers(lab, &[1, 2]);
        assert_eq!(lab.read(&client_of(lab, 1..=3).await).await?, OUR_VALUE);
        Ok(())
    });
}

#[test]
fn new_client_waits_a_second_for_silent_seeds_and_only_without_a_majority() {
    founded(Abd, 3, async |lab| {
        let cases: [(&[u32], u64); 4] = [(&[1], 0), (&[1, 2, 4], 0), (&[1, 5], 0), (&[1, 4], 1)];
        lab.cluster.kill(NodeId::new(5));
        lab.rules().delayed = [((4, GET), Duration::from_secs(60))].into();

        for (seeds, seconds) in cases {
            let patient = Duration::from_secs(30);
            let manager = manager_with(lab, |builder| builder.default_timeout(patient)).await;
            manager.set_nodes(seeds.iter().map(|id| (NodeId::new(*id), lab.address(*id))))?;

            let start = Instant::now();
            proposer::connect(manager).view().await?;
            assert_eq!(start.elapsed().as_secs(), seconds, "{seeds:?}");
        }
        Ok(())
    });
}

#[test]
fn client_follows_a_majority_of_its_seeds_and_does_not_return() {
    founded(Abd, 3, async |lab| {
        let manager = lab.manager([1]).await;
        let client = proposer::connect(manager.clone());
        lab.write(&client, OUR_VALUE).await?;
        let theirs = found_neighbour(lab, 0).await?;

        lab.isolate(&[1, 2]);
        manager.set_nodes([1, 4, 5].map(|id| (NodeId::new(id), lab.address(id))))?;
        assert_eq!(client.view().await?, theirs);

        lab.isolate(&[]);
        delay_answers(lab, &[3, 4, 5]);
        assert_eq!(client.view().await?, theirs);

        lab.isolate(&[3, 4, 5]);
        assert_fails(client.view().await, "no majority");
        assert_eq!(client.known_view(), Some(theirs));
        Ok(())
    });
}

#[test]
fn client_stays_with_its_members_if_its_only_seed_changes_hands() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(3).await;
        let ours = client.view().await?;
        found_neighbour(lab, 0).await?;

        delay_answers(lab, &[1, 2]);
        assert_eq!(client.view().await?, ours);
        Ok(())
    });
}

#[test]
fn two_seeds_that_lead_to_one_member_count_once() {
    founded(Abd, 3, async |lab| {
        found_neighbour(lab, 0).await?;

        // The manager derives the ids from the first answers, so those must differ.
        let record = Arc::new(Mutex::new(SocketAddr::from(([10, 9, 9, 9], 1))));
        let dns = Arc::clone(&record);
        let resolve = move |_| std::future::ready(Ok(vec![*dns.lock().unwrap()]));
        let manager = manager_with(lab, |builder| builder.resolver(resolve)).await;
        manager.set_nodes([1, 3].map(|id| (NodeId::new(id), lab.address(id))))?;
        manager.add_address("alias:1").await?;
        *record.lock().unwrap() = lab.address(3).parse()?;

        delay_answers(lab, &[1]);
        assert_fails(
            proposer::connect(manager).view().await,
            "(alias:1) has epoch",
        );
        Ok(())
    });
}

#[test]
fn client_of_a_cluster_without_a_view_does_not_take_that_of_another() {
    run(Abd, 3, EARLIER_DATA, async |lab| {
        let old = client_of(lab, 1..=3).await;
        lab.write(&old, OUR_VALUE).await?;
        found_neighbour(lab, EARLIER_DATA).await?;

        delay_answers(lab, &[1, 2]);
        let new = client_of(lab, 1..=3).await;
        assert_eq!(lab.read(&new).await?, OUR_VALUE);

        lab.isolate(&[2]);
        for client in [old, new, client_of(lab, 1..=3).await] {
            for _ in 0..3 {
                assert!(abd::write(&client, KEY, 2).await.is_err());
            }
        }
        assert_eq!(their_value(lab).await?, THEIR_VALUE);
        Ok(())
    });
}
