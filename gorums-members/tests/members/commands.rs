//! The results and errors of commands.

use gorums_faults::Failure;
use gorums_members::Operator;
use gorums_runtime::NodeId;
use tokio::time::sleep;

use crate::lab::Protocol::{Abd, OwnAbd};
use crate::lab::{ACCEPT, ACCEPT_VIEW, KEYS, assert_fails, founded, ids, ms};
use crate::own_storage;

#[test]
fn wiped_member_counts_for_nothing_until_it_is_replaced() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.block(&[(3, ACCEPT)]);
        lab.write(&client, 1).await?;
        lab.wipe(2).await;

        lab.isolate(&[1]);
        assert_fails(lab.read(&client).await, "run `replace`");
        assert_fails(lab.read(&lab.client(3).await).await, "only after `replace`");

        lab.isolate(&[]);
        assert_fails(lab.add(&client, 2).await, "use `replace`");
        assert_eq!(lab.replace(&lab.client(3).await, 2).await?.number(), 3);
        assert_eq!(lab.value_at(&client, 2).await?, 1);
        Ok(())
    });
}

/// {1, 2, 3} and {1, 2 on another disk, 3} have disjoint majorities.
#[test]
fn replacement_keeps_a_write_that_the_old_disk_takes_after_the_first_copy() {
    founded(OwnAbd, 3, async |lab| {
        let writer = lab.client(1).await;
        writer.view().await?;
        let new_directory = lab.wipe(2).await;

        let copy = async |client| {
            own_storage::copy(client).await?;
            if lab.history.history().entries().is_empty() {
                lab.restart_in(2, 0).await;
                lab.block(&[(3, ACCEPT)]);
                lab.write(&writer, 1).await?;
                lab.restart_in(2, new_directory).await;

                // No further copy succeeds.
                lab.block(&[(1, KEYS), (2, KEYS), (3, KEYS)]);
            }
            Ok::<_, Failure>(())
        };
        let operator = Operator::with_copy(lab.client(1).await, copy);
        assert!(operator.replace(2, Some(lab.address(2))).await.is_err());

        lab.isolate(&[1]);
        assert!(lab.read(&lab.client(3).await).await.is_err());
        lab.isolate(&[]);
        lab.replace(&writer, 2).await?;
        assert_eq!(lab.value_at(&writer, 2).await?, 1);
        Ok(())
    });
}

#[test]
fn added_member_holds_the_data_also_after_a_repeated_command() {
    founded(Abd, 4, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.rules().blocked_after = Some((ACCEPT_VIEW, vec![(5, "")]));
        assert_fails(lab.add(&client, 5).await, "node 5");

        // The other members would answer a copy first.
        lab.block(&[]);
        lab.rules().delayed.insert((5, ""), ms(100));
        assert_eq!(lab.value_at(&client, 5).await?, 0);
        lab.add(&client, 5).await?;
        assert_eq!(lab.value_at(&client, 5).await?, 1);
        Ok(())
    });
}

#[test]
fn repair_brings_a_member_up_to_date() {
    founded(Abd, 5, async |lab| {
        let client = lab.client(1).await;
        lab.isolate(&[3]);
        lab.write(&client, 1).await?;
        let view = lab.remove(&client, 5).await?;
        sleep(ms(100)).await;

        lab.isolate(&[]);
        let operator = Operator::new(client.clone());
        assert_eq!(operator.repair(3).await?, view);
        assert_eq!(lab.value_at(&client, 3).await?, 1);
        assert_fails(operator.repair(5).await, "there is no member 5");
        Ok(())
    });
}

#[test]
fn wrong_arguments_change_nothing() {
    founded(Abd, 1, async |lab| {
        let client = lab.client(1).await;
        let operator = Operator::new(client.clone());
        lab.cluster.kill(NodeId::new(3));

        assert_fails(operator.remove(1).await, "at least one member");
        assert_fails(operator.add(2, Some("no address")).await, "no address");
        assert_fails(
            operator.add(2, Some(lab.address(4))).await,
            "node 4 answers",
        );
        assert_fails(
            operator.add(3, Some(lab.address(3))).await,
            "start that member first",
        );
        assert_eq!(client.view().await?.number(), 1);
        Ok(())
    });
}

#[test]
fn cluster_of_two_cannot_replace_a_lost_disk() {
    founded(Abd, 2, async |lab| {
        lab.wipe(2).await;
        assert_fails(
            lab.replace(&lab.client(1).await, 2).await,
            "no majority answers",
        );
        Ok(())
    });
}

#[test]
fn error_names_a_restore_only_if_no_majority_of_the_disks_is_left() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.wipe(2).await;
        lab.isolate(&[3]);
        let error = lab.replace(&client, 2).await.unwrap_err();
        assert!(!error.to_string().contains("restore"), "{error}");

        lab.isolate(&[]);
        lab.wipe(3).await;
        assert_fails(lab.replace(&client, 2).await, "restore a backup");
        Ok(())
    });
}

#[test]
fn systems_follow_the_views_that_they_have_missed() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.isolate(&[3]);
        lab.add(&client, 4).await?;
        lab.remove(&client, 3).await?;
        let members_at = |id| {
            let members = lab
                .cluster
                .systems()
                .system(NodeId::new(id))
                .configuration();
            members.node_ids().map(NodeId::get).collect::<Vec<_>>()
        };
        assert_eq!(members_at(3), [1, 2, 3]);

        lab.isolate(&[]);
        lab.rules().polls = true;
        sleep(ms(2500)).await;
        assert_eq!(members_at(3), [1, 2, 4]);

        lab.rules().polls = false;
        lab.restart(1).await;
        assert_eq!(members_at(1), [1, 2, 4]);
        Ok(())
    });
}

#[test]
fn wiped_seed_passes_on_the_view_that_it_has_heard() {
    founded(Abd, 3, async |lab| {
        lab.rules().polls = true;
        lab.wipe(2).await;
        sleep(ms(1500)).await;

        let view = lab.replace(&lab.client(2).await, 2).await?;
        assert_eq!(ids(&view), [1, 2, 3]);
        Ok(())
    });
}

#[test]
fn failed_copy_to_a_bare_majority_gives_no_advice_for_programmers() {
    founded(OwnAbd, 5, async |lab| {
        lab.block(&[(3, KEYS)]);
        let operator = Operator::with_copy(lab.client(1).await, own_storage::copy);
        let error = operator.repair(3).await.unwrap_err().to_string();
        assert!(error.contains("the copy has failed"), "{error}");
        assert!(!error.contains("configuration_of"), "{error}");
        Ok(())
    });
}
