//! The first view, in a new cluster and in one that has served without views.

use futures::join;
use gorums_runtime::{Manager, NodeId};
use tokio::time::sleep;

use crate::lab::Protocol::Abd;
use crate::lab::{
    ACCEPT, ACCEPT_VIEW, EARLIER_DATA, KEY, Lab, STORE_VIEW, assert_fails, founded, ids, ms, run,
};
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::{abd, proposer};

#[test]
fn error_before_init_says_so() {
    run(Abd, 3, 0, async |lab| {
        let client = lab.client(1).await;
        assert_fails(lab.read(&client).await, "run `init` once");

        lab.init(1..=3).await?;
        lab.write(&client, 1).await
    });
}

#[test]
fn init_with_another_list_is_refused() {
    run(Abd, 3, 0, async |lab| {
        for founders in [1..=1, 2..=3, 1..=4] {
            assert_fails(lab.init(founders).await, "give all the same list");
        }
        assert_eq!(ids(&lab.init(1..=3).await?), [1, 2, 3]);
        Ok(())
    });
}

#[test]
fn init_needs_the_vote_of_every_founder() {
    run(Abd, 3, 0, async |lab| {
        lab.block(&[(3, ACCEPT_VIEW)]);
        assert_fails(lab.init(1..=3).await, "node 3");

        lab.isolate(&[3]);
        assert_fails(lab.init(1..=3).await, "needs every founder");
        assert_fails(lab.client(1).await.view().await, "run `init` once");
        Ok(())
    });
}

#[test]
fn concurrent_and_repeated_inits_return_one_view() {
    run(Abd, 3, 0, async |lab| {
        let (first, second) = join!(lab.init(1..=3), lab.init(1..=3));
        let view = first?;
        assert_eq!(second?, view);
        assert_eq!(lab.init(1..=3).await?, view);
        Ok(())
    });
}

#[test]
fn second_init_after_the_loss_of_a_majority_founds_nothing() {
    founded(Abd, 3, async |lab| {
        lab.write(&lab.client(1).await, 1).await?;
        lab.wipe(2).await;
        lab.wipe(3).await;

        assert_fails(lab.init(1..=3).await, "member 2 runs on another disk");
        lab.isolate(&[1]);
        assert!(lab.init(1..=3).await.is_err());
        assert!(lab.init(2..=3).await.is_err());
        assert!(lab.read(&lab.client(2).await).await.is_err());
        Ok(())
    });
}

#[test]
fn second_init_after_the_loss_of_one_disk_names_replace() {
    founded(Abd, 3, async |lab| {
        lab.wipe(3).await;
        assert_fails(lab.init(1..=3).await, "`replace`");
        Ok(())
    });
}

#[test]
fn init_that_died_is_completed_although_a_disk_is_lost() {
    run(Abd, 3, 0, async |lab| {
        lab.block(&[(1, STORE_VIEW), (2, STORE_VIEW), (3, STORE_VIEW)]);
        assert!(lab.init(1..=3).await.is_err());
        lab.block(&[]);
        lab.wipe(3).await;

        assert_fails(lab.init(1..=3).await, "`replace`");
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        assert_eq!(lab.replace(&client, 3).await?.number(), 3);
        Ok(())
    });
}

#[test]
fn client_fails_a_call_in_another_epoch_and_then_follows_it() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        let first = client.view().await?;
        for id in 1..=3 {
            lab.wipe(id).await;
        }
        let second = lab.init(1..=3).await?;
        assert_ne!(second.epoch(), first.epoch());

        assert_fails(
            abd::write(&client, KEY, 1).await,
            "another `init` or `restore`",
        );
        assert_eq!(lab.rules().handled, 0);
        lab.write(&client, 2).await?;

        // A file of the first epoch neither counts nor joins.
        lab.restart_in(3, 0).await;
        assert_eq!(lab.read(&lab.client(1).await).await?, 2);
        assert_fails(lab.replace(&client, 3).await, "empty directory");
        Ok(())
    });
}

/// Writes `value` as a client without views does.
async fn write_without_view(manager: &Manager, value: u64) -> Result<(), gorums_faults::Failure> {
    let acceptors = AcceptorsConfiguration::new(manager.configuration());
    acceptors
        .accept(abd::slot(KEY, value, value))
        .majority()
        .await?;
    Ok(())
}

async fn read_with_list(
    lab: &Lab,
    list: impl IntoIterator<Item = u32>,
) -> Result<u64, gorums_members::CallError> {
    abd::read(&proposer::connect(lab.manager(list).await), KEY).await
}

#[test]
fn files_with_earlier_data_serve_calls_without_a_view_until_the_first_change() {
    run(Abd, 3, EARLIER_DATA, async |lab| {
        let old_client = lab.manager(1..=3).await;
        let new_client = proposer::connect(lab.manager(1..=3).await);
        write_without_view(&old_client, 1).await?;
        assert_eq!(abd::read(&new_client, KEY).await?, 1);
        assert_fails(read_with_list(lab, [1, 2]).await, "leaves out 3");
        assert_fails(lab.remove(&new_client, 3).await, "run `init`");

        lab.init(1..=3).await?;
        write_without_view(&old_client, 2).await?;
        assert_eq!(read_with_list(lab, [1]).await?, 2);

        lab.wipe(4).await;
        lab.add(&lab.client(1).await, 4).await?;
        sleep(ms(100)).await;
        assert_fails(write_without_view(&old_client, 3).await, "names no view");
        assert_eq!(abd::read(&new_client, KEY).await?, 2);
        Ok(())
    });
}

#[test]
fn disk_that_is_lost_before_init_stays_out_until_it_is_replaced() {
    run(Abd, 3, EARLIER_DATA, async |lab| {
        lab.block(&[(3, ACCEPT)]);
        write_without_view(&lab.manager(1..=3).await, 1).await?;
        lab.wipe(2).await;
        lab.isolate(&[1]);
        assert!(read_with_list(lab, 1..=3).await.is_err());

        lab.isolate(&[]);
        assert_fails(lab.init(1..=3).await, "`replace`");
        lab.isolate(&[1]);
        assert_fails(read_with_list(lab, 1..=3).await, "only after `replace`");

        lab.isolate(&[]);
        let client = lab.client(1).await;
        lab.replace(&client, 2).await?;
        assert_eq!(lab.value_at(&client, 2).await?, 1);
        Ok(())
    });
}

#[test]
fn rollout_with_a_wrong_directory_loses_nothing() {
    run(Abd, 3, EARLIER_DATA, async |lab| {
        lab.block(&[(3, ACCEPT)]);
        write_without_view(&lab.manager(1..=3).await, 1).await?;
        lab.wipe(1).await;
        lab.wipe(2).await;

        assert!(read_with_list(lab, 1..=3).await.is_err());
        assert_fails(lab.init(1..=3).await, "would stop the cluster");

        for id in [1, 2] {
            lab.restart_in(id, EARLIER_DATA).await;
        }
        lab.init(1..=3).await?;
        lab.cluster.kill(NodeId::new(1));
        lab.block(&[]);
        assert_eq!(read_with_list(lab, [3]).await?, 1);
        Ok(())
    });
}

#[test]
fn used_file_without_views_cannot_join() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.rules().polls = true;

        for id in [2, 4] {
            lab.restart_in(id, EARLIER_DATA).await;
            // The calls of clients make a member poll for the view.
            lab.write(&client, id.into()).await?;
            sleep(ms(2500)).await;

            assert_fails(lab.add(&client, id).await, "empty directory");
            assert_fails(lab.replace(&client, id).await, "empty directory");
        }
        assert_eq!(client.view().await?.number(), 1);
        Ok(())
    });
}

#[test]
fn removed_founder_with_earlier_data_can_return() {
    run(Abd, 3, EARLIER_DATA, async |lab| {
        lab.init(1..=3).await?;
        let client = lab.client(1).await;
        lab.remove(&client, 3).await?;
        assert_eq!(ids(&lab.add(&client, 3).await?), [1, 2, 3]);
        Ok(())
    });
}
