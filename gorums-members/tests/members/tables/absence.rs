//! The members that count as absent from a copy, and the callers that may make one.

use gorums_faults::Failure;
use gorums_members::Operator;

use crate::lab::Protocol::{Abd, OwnAbd};
use crate::lab::{
    COPY, DIGEST, LIST, Lab, MERGE, Note, Program, SCAN, assert_fails, founded, ids, ms, note, run,
};
use crate::{own_storage, proposer};

const NEEDS_COPY: &str = "use `Operator::with_copy`";

#[test]
fn member_with_its_own_storage_refuses_an_operator_without_a_copy() {
    founded(OwnAbd, 3, async |lab| {
        let client = lab.client(1).await;
        let operator = Operator::new(client.clone());

        assert_fails(operator.remove(3).await, NEEDS_COPY);
        assert_fails(operator.add(4, Some(lab.address(4))).await, NEEDS_COPY);
        assert_fails(operator.replace(2, None).await, NEEDS_COPY);
        assert_fails(operator.repair(2).await, NEEDS_COPY);
        assert_eq!(client.view().await?.number(), 1);
        Ok(())
    });
}

#[test]
fn operator_without_a_copy_founds_no_members_with_their_own_storage() {
    run(OwnAbd, 3, 0, async |lab| {
        let founders = proposer::connect(lab.manager(1..=3).await);
        assert_fails(Operator::new(founders.clone()).init().await, NEEDS_COPY);
        assert_fails(founders.view().await, "run `init`");
        Ok(())
    });
}

#[test]
fn members_with_tables_accept_an_operator_with_its_own_copy() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.write(&client, 1).await?;
        lab.wipe(2).await;
        lab.block(&[(1, COPY), (2, COPY), (3, COPY)]);

        let operator = Operator::with_copy(client.clone(), own_storage::copy);
        operator.replace(2, None).await?;
        assert_eq!(lab.value_at(&client, 2).await?, 1);
        Ok(())
    });
}

#[test]
fn member_that_names_no_tables_counts_as_absent() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.rules().without_copy_service = vec![1, 2];
        let error = lab.add(&client, 4).await.unwrap_err().to_string();
        for id in [1, 2] {
            let reason = format!("member {id}: it names no tables");
            assert!(error.contains(&reason), "{error}");
        }
        assert_eq!(client.view().await?.number(), 1);

        lab.rules().without_copy_service = vec![1];
        assert_eq!(ids(&lab.add(&client, 4).await?), [1, 2, 3, 4]);
        Ok(())
    });
}

#[test]
fn member_that_lacks_a_table_counts_as_absent() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        for id in [2, 3] {
            lab.restart_as(id, Program::WithoutNotes).await;
        }
        lab.block(&[(3, LIST)]);

        let error = lab.add(&client, 4).await.unwrap_err().to_string();
        assert!(error.contains("the table \"notes/\""), "{error}");
        assert_eq!(error.matches("it lacks that table").count(), 2, "{error}");
        Ok(())
    });
}

#[test]
fn table_is_copied_if_any_member_of_the_first_majority_names_it() {
    founded(Abd, 5, async |lab| {
        for id in [1, 3] {
            lab.restart_as(id, Program::WithoutNotes).await;
        }
        lab.notes_at(4).await?.put("key", note(1, "text")).await?;
        lab.block(&[(4, LIST), (5, LIST)]);

        Operator::new(lab.client(1).await).repair(2).await?;
        assert_eq!(lab.notes_at(2).await?.get("key").await?.text, "text");
        Ok(())
    });
}

/// Gives member 1 a note with an author, and member 2 a program that does not know that field.
async fn sign_beside_an_earlier_program(lab: &Lab) -> Result<Note, Failure> {
    let signed = Note {
        author: "a".to_owned(),
        ..note(2, "text")
    };
    lab.notes_at(1).await?.put("key", signed.clone()).await?;
    lab.restart_as(2, Program::EarlierNotes).await;
    Ok(signed)
}

#[test]
fn member_that_does_not_know_a_field_counts_as_absent() {
    founded(Abd, 3, async |lab| {
        let signed = sign_beside_an_earlier_program(lab).await?;
        lab.rules().delayed.insert((3, DIGEST), ms(100));

        lab.remove(&lab.client(1).await, 9).await?;
        assert_eq!(lab.notes_at(3).await?.get("key").await?, signed);
        Ok(())
    });
}

#[test]
fn command_that_needs_such_a_member_names_it() {
    founded(Abd, 3, async |lab| {
        sign_beside_an_earlier_program(lab).await?;
        lab.isolate(&[3]);

        let operator = Operator::new(lab.client(1).await);
        assert_fails(operator.repair(2).await, "member 2: a state has fields");
        Ok(())
    });
}

#[test]
fn member_that_has_rolled_back_passes_on_the_fields_that_it_does_not_know() {
    founded(Abd, 3, async |lab| {
        let signed = sign_beside_an_earlier_program(lab).await?;
        lab.restart_as(1, Program::EarlierNotes).await;
        lab.notes_at(3).await?.put("key", note(1, "older")).await?;

        lab.isolate(&[2]);
        Operator::new(lab.client(1).await).repair(3).await?;
        assert_eq!(lab.notes_at(3).await?.get("key").await?, signed);
        Ok(())
    });
}

#[test]
fn member_that_has_rolled_back_merges_nothing_into_a_state_with_unknown_fields() {
    founded(Abd, 3, async |lab| {
        sign_beside_an_earlier_program(lab).await?;
        lab.restart_as(1, Program::EarlierNotes).await;
        lab.notes_at(3).await?.put("key", note(3, "newer")).await?;

        lab.isolate(&[2]);
        let operator = Operator::new(lab.client(1).await);
        assert_fails(operator.repair(3).await, "member 1: a state has fields");
        Ok(())
    });
}

#[test]
fn removed_field_stops_a_copy_until_the_program_drops_it() {
    founded(Abd, 3, async |lab| {
        sign_beside_an_earlier_program(lab).await?;
        lab.restart_as(1, Program::EarlierNotes).await;
        lab.isolate(&[3]);
        let operator = Operator::new(lab.client(1).await);
        assert_fails(operator.repair(2).await, "`Tables::drop_unknown_fields`");

        for id in [1, 2] {
            lab.restart_as(id, Program::NotesWithoutAuthor).await;
        }
        operator.repair(2).await?;
        for id in [1, 2] {
            lab.restart_as(id, Program::Current).await;
            assert_eq!(lab.notes_at(id).await?.get("key").await?, note(2, "text"));
        }
        Ok(())
    });
}

#[test]
fn only_an_operator_may_make_each_call_of_a_copy() {
    founded(Abd, 3, async |lab| {
        lab.notes_at(1).await?.put("key", note(1, "text")).await?;
        lab.isolate(&[3]);
        let operator = Operator::new(lab.client(1).await);

        for method in [LIST, DIGEST, SCAN, MERGE] {
            lab.rules().has_no_operator = Some(method);
            assert_fails(operator.repair(2).await, "only an operator");
        }
        assert_eq!(lab.notes_at(2).await?.all().await?, []);
        Ok(())
    });
}
