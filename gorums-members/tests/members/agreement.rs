//! Operators that compete, die, or ask for a change that would stop the cluster.

use futures::join;
use gorums_faults::Failure;
use gorums_runtime::NodeId;
use tokio::time::{sleep, timeout};

use crate::lab::Protocol::Abd;
use crate::lab::{ACCEPT_VIEW, Lab, STORE_VIEW, assert_fails, founded, ids, ms};

/// One operator adds 5, and only 1 and 5 hear the result. Another removes 1 without reaching those.
/// {1, 2, 3, 4, 5} and {2, 3, 4} would have the disjoint majorities {1, 2, 5} and {3, 4}.
async fn try_to_fork(lab: &Lab, between: impl AsyncFnOnce()) -> Result<(), Failure> {
    let first = lab.client(1).await;
    let second = lab.client(3).await;
    lab.rules().blocked_after = Some((ACCEPT_VIEW, [2, 3, 4].map(|id| (id, STORE_VIEW)).into()));
    assert!(lab.add(&first, 5).await.is_err());
    between().await;

    lab.isolate(&[1, 5]);
    assert_eq!(ids(&lab.remove(&second, 1).await?), [2, 3, 4, 5]);

    lab.isolate(&[3, 4]);
    assert!(lab.write(&first, 1).await.is_err());
    Ok(())
}

#[test]
fn operator_adopts_a_view_that_may_have_been_chosen() {
    founded(Abd, 4, async |lab| try_to_fork(lab, async || {}).await);
}

#[test]
fn votes_survive_a_restart() {
    founded(Abd, 4, async |lab| {
        let restart = async || {
            for id in 2..=4 {
                lab.restart(id).await;
            }
        };
        try_to_fork(lab, restart).await
    });
}

#[test]
fn vote_counts_only_once_it_is_durable() {
    founded(Abd, 3, async |lab| {
        lab.isolate(&[3]);
        lab.rules().blocked_after = Some((ACCEPT_VIEW, vec![(3, "")]));
        let client = lab.client(1).await;
        let stall = async {
            lab.rules().delayed.insert((2, ACCEPT_VIEW), ms(100));
            while lab.rules().blocked_after.is_some() {
                sleep(ms(1)).await;
            }
            lab.rules().stalled = Some(2);
        };
        assert!(join!(lab.add(&client, 4), stall).0.is_err());

        lab.restart(2).await;
        lab.isolate(&[1]);
        assert_eq!(ids(&lab.add(&lab.client(2).await, 5).await?), [1, 2, 3, 5]);
        Ok(())
    });
}

#[test]
fn late_proposal_of_an_outbid_operator_is_refused() {
    founded(Abd, 3, async |lab| {
        let slow = lab.client(1).await;
        let fast = lab.client(1).await;
        lab.rules().delayed = (1..=3).map(|id| ((id, ACCEPT_VIEW), ms(700))).collect();
        lab.rules().blocked_after = Some((ACCEPT_VIEW, Vec::new()));

        let overtake = async {
            while lab.rules().blocked_after.is_some() {
                sleep(ms(1)).await;
            }
            sleep(ms(10)).await;
            lab.rules().delayed.clear();

            // The members do not hear the result, so only their promises stop the slow operator.
            lab.rules().blocked_after =
                Some((ACCEPT_VIEW, [1, 2, 3].map(|id| (id, STORE_VIEW)).into()));
            assert!(lab.add(&fast, 5).await.is_err());
            lab.block(&[]);
        };
        let (added, ()) = join!(lab.add(&slow, 4), overtake);
        assert_eq!(ids(&added?), [1, 2, 3, 4, 5]);
        Ok(())
    });
}

#[test]
fn concurrent_commands_all_take_effect() {
    founded(Abd, 3, async |lab| {
        let clients = [
            lab.client(1).await,
            lab.client(2).await,
            lab.client(3).await,
        ];
        lab.write(&clients[0], 1).await?;

        let outcomes = join!(
            lab.add(&clients[0], 4),
            lab.add(&clients[1], 5),
            lab.remove(&clients[2], 1)
        );
        for outcome in <[_; 3]>::from(outcomes) {
            outcome?;
        }
        assert_eq!(ids(&clients[0].view().await?), [2, 3, 4, 5]);
        assert_eq!(lab.read(&clients[0]).await?, 1);
        Ok(())
    });
}

#[test]
fn removal_that_would_leave_no_majority_is_refused() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.wipe(3).await;
        assert_fails(lab.remove(&client, 2).await, "would stop the cluster");

        lab.write(&client, 1).await?;
        lab.replace(&client, 3).await?;
        Ok(())
    });
}

/// Leaves a proposal to add member 4 at member 1 alone.
async fn abandon_a_proposal(lab: &Lab) {
    lab.block(&[(2, ACCEPT_VIEW), (3, ACCEPT_VIEW)]);
    assert!(lab.add(&lab.client(1).await, 4).await.is_err());
    lab.block(&[]);
}

#[test]
fn command_with_nothing_to_change_settles_an_abandoned_proposal() {
    founded(Abd, 3, async |lab| {
        abandon_a_proposal(lab).await;
        lab.remove(&lab.client(1).await, 4).await?;

        lab.cluster.kill(NodeId::new(4));
        lab.cluster.kill(NodeId::new(2));
        assert_eq!(ids(&lab.remove(&lab.client(1).await, 2).await?), [1, 3]);
        lab.write(&lab.client(1).await, 1).await
    });
}

#[test]
fn abandoned_proposal_without_a_majority_is_not_adopted() {
    founded(Abd, 3, async |lab| {
        abandon_a_proposal(lab).await;
        lab.cluster.kill(NodeId::new(4));
        lab.cluster.kill(NodeId::new(2));

        assert_fails(
            lab.remove(&lab.client(1).await, 2).await,
            "would stop the cluster",
        );
        lab.write(&lab.client(1).await, 1).await
    });
}

#[derive(Clone, Copy, Debug)]
enum Command {
    Add(u32),
    Remove(u32),
    Replace(u32),
}

#[test]
fn cluster_serves_whenever_the_operator_dies_and_a_repeat_completes_the_command() {
    use Command::{Add, Remove, Replace};

    founded(Abd, 1, async |lab| {
        let client = lab.client(1).await;
        let mut value = 0;
        let mut deaths = 0;

        for life in 0..40 {
            for command in [Add(2), Add(3), Replace(3), Remove(3), Remove(2)] {
                let run = async |operator| match command {
                    Add(id) => lab.add(&operator, id).await,
                    Remove(id) => lab.remove(&operator, id).await,
                    Replace(id) => lab.replace(&operator, id).await,
                };
                if let Replace(id) = command {
                    lab.wipe(id).await;
                }

                let operator = lab.client(1).await;
                let host = lab.latest_client();
                for id in 1..=3 {
                    let delay = ms((u64::from(id) + life) % 3 + 1);
                    lab.cluster.systems().slow(host, NodeId::new(id), delay);
                }
                deaths += u32::from(timeout(ms(3 * life), run(operator)).await.is_err());
                lab.cluster.systems().cut_off(host);

                assert_eq!(lab.read(&client).await?, value, "{command:?}, {life}");
                value += 1;
                lab.write(&client, value).await?;
                run(lab.client(1).await).await?;
            }
        }

        assert!(
            (50..200).contains(&deaths),
            "{deaths} of 200 operators died"
        );
        Ok(())
    });
}
