//! Types that change in an upgrade, or that postcard does not support.

use gorums_openraft::Encoding;
use gorums_runtime::tonic::Code;
use serde_json::json;
use tokio::time::timeout;

use crate::cluster::{Cluster, Setup, TIMEOUT, sites};
use crate::types::{Account, Command, Flat, FlatPatch, Tagged, Untagged, UserId};
use crate::{Result, SECOND};

fn commands_that_need_names() -> [Command; 5] {
    let address = ([10, 0, 0, 1], 80).into();
    [
        Command::Tagged(Tagged::Join { address }),
        Command::Untagged(Untagged::Number(7)),
        Command::Sparse {
            limit: None,
            count: 7,
        },
        Command::Json(json!({"list": [1, -2.5, null]})),
        Command::Flat(Flat::default()),
    ]
}

/// Starts a group whose member 3 has the other version of the types than its leader.
async fn mixed_versions(encoding: Encoding, is_leader_old: bool) -> Result<Cluster> {
    let mut setup = Setup::encoding(encoding);
    setup.has_old_types = is_leader_old;
    let cluster = Cluster::new().one_voter(setup.clone()).await?;

    setup.has_old_types = !is_leader_old;
    cluster.start(3, &setup).await?;
    cluster.grow().await?;
    cluster.get(3).await?;
    Ok(cluster)
}

#[tokio::test(start_paused = true)]
async fn postcard_refuses_a_new_field_and_status_shows_the_stall() -> Result {
    for is_leader_old in [true, false] {
        let cluster = mixed_versions(Encoding::Postcard, is_leader_old).await?;
        let forwarded = cluster.write(3, Command::deposit(500)).await;
        let error = forwarded.expect_err("the leader has other types");
        assert_eq!(error.code(), Code::InvalidArgument);
        assert_eq!(cluster.get(1).await?, "first");

        // The old version reads the note as the amount, and this amount as an absent commit.
        cluster.write(1, Command::deposit(0)).await?;
        cluster
            .assert_problem("follow its leader: cannot decode")
            .await?;
        assert!(!cluster.problems().await?.contains("1 cannot serve"));
        assert_eq!(cluster.disk(3).state().records, ["first"]);

        // A snapshot takes the member past the entry.
        cluster.compact(1).await?;
        cluster.assert_healthy().await?;
        assert_eq!(cluster.records(3).await?, cluster.records(1).await?);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_carries_a_new_field_in_both_directions() -> Result {
    for is_leader_old in [true, false] {
        let cluster = mixed_versions(Encoding::MessagePack, is_leader_old).await?;
        for (writer, reader, amount) in [(3, 1, 500), (1, 3, 600)] {
            let deposit = Command::deposit(amount);
            cluster.write(writer, deposit.clone()).await?;
            assert_eq!(cluster.get(reader).await?, deposit.to_string());
        }
        cluster.assert_healthy().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn postcard_leader_refuses_unsupported_types_before_the_log() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    cluster
        .start(3, &Setup::encoding(Encoding::MessagePack))
        .await?;

    for command in commands_that_need_names() {
        for id in 1..=3 {
            let written = cluster.write(id, command.clone()).await;
            let error = written.expect_err("postcard does not support the type");
            assert_eq!(error.code(), Code::InvalidArgument);
            assert!(error.message().contains("MessagePack"), "{error}");
        }
    }

    cluster.put(1, "second").await?;
    assert_eq!(cluster.records(3).await?, ["first", "second"]);
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn status_shows_an_unchecked_write_that_blocks_the_log() -> Result {
    for command in commands_that_need_names() {
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        let leader = cluster.member(1);
        let written = timeout(SECOND, leader.raft.client_write(command.clone())).await;
        assert!(written.is_err());
        cluster
            .assert_problem("select Encoding::MessagePack")
            .await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_carries_all_types() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;
    let tuple_keys = Command::TupleKeys([((1, 2), 3)].into());

    let others = [tuple_keys, Command::Query(1), Command::QueryFlat];
    for command in commands_that_need_names().into_iter().chain(others) {
        for id in [1, 2] {
            cluster.write(id, command.clone()).await?;
            assert_eq!(cluster.get(3).await?, command.to_string());
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn deeply_nested_write_is_replicated_or_refused() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;

    let mut value = json!(1);
    for depth in 1..150 {
        value = json!([value]);
        let written = cluster.write(1, Command::Json(value.clone())).await;
        let expected = (depth >= 128).then_some(Code::InvalidArgument);
        assert_eq!(written.err().map(|error| error.code()), expected, "{depth}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn group_of_one_takes_undecodable_types_even_before_its_election() -> Result {
    let [tagged, untagged, sparse, json, flat] = commands_that_need_names();
    for command in [tagged, untagged, sparse, json, Command::Query(1)] {
        let cluster = Cluster::new();
        cluster.start(1, &Setup::default()).await?;
        let member = cluster.member(1);

        let early = cluster.write(1, command.clone());
        let (early, founded) = tokio::join!(early, member.raft.initialize(sites([(1, 1)])));
        founded?;
        early?;

        cluster.write(1, command.clone()).await?;
        assert!(cluster.write(1, flat.clone()).await.is_err());
        assert_eq!(cluster.records(1).await?, vec![command.to_string(); 2]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn postcard_keeps_a_nested_option() -> Result {
    let setup = Setup::encoding(Encoding::Postcard);
    let cluster = Cluster::new().three_voters(setup).await?;

    let patch = Command::Patch(Some(None));
    for id in 1..=3 {
        cluster.write(id, patch.clone()).await?;
        assert_eq!(cluster.get(3).await?, patch.to_string());
    }
    cluster.write(2, Command::QueryPatch).await?;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_refuses_a_write_that_it_would_change() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;

    let flat_patch = FlatPatch {
        account: Account::default(),
        limits: vec![None, Some(json!(null))],
    };
    for command in [
        Command::Patch(Some(None)),
        Command::FlatPatch(flat_patch),
        Command::Owned {
            id: 7,
            name: String::new(),
        },
        Command::Owned {
            id: 0,
            name: "owner".to_owned(),
        },
        Command::Untagged(Untagged::Large(7)),
        Command::Untagged(Untagged::User(UserId(7))),
        Command::Untagged(Untagged::Tall { x: 1, y: 2, z: 3 }),
    ] {
        for id in [1, 2] {
            let written = cluster.write(id, command.clone()).await;
            let error = written.expect_err("the value would change");
            assert_eq!(error.code(), Code::InvalidArgument);
            assert!(error.message().contains("another value"), "{error}");
        }
    }

    cluster.put(1, "second").await?;
    assert_eq!(cluster.records(3).await?, ["first", "second"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_leader_refuses_a_changed_value_from_a_postcard_follower() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;
    cluster
        .start(2, &Setup::encoding(Encoding::Postcard))
        .await?;

    let written = cluster.write(2, Command::Patch(Some(None))).await;
    let error = written.expect_err("the value would change");
    assert_eq!(error.code(), Code::InvalidArgument);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_reports_a_response_that_it_would_change() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;
    cluster.write(1, Command::QueryPatch).await?;

    let forwarded = cluster.write(2, Command::QueryPatch).await;
    let error = forwarded.expect_err("the response would change");
    assert_eq!(error.code(), Code::Internal);
    assert!(error.message().contains("took effect"), "{error}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn message_pack_accepts_values_that_are_unordered_or_unequal_to_themselves() -> Result {
    let setup = Setup::encoding(Encoding::MessagePack);
    let cluster = Cluster::new().three_voters(setup).await?;

    let names = |count| (0..count).map(|number: u8| number.to_string()).collect();
    let sets = (0..50).map(|count| (count, names(count)));
    for command in [
        Command::Unordered(sets.collect()),
        Command::Numbers(f64::NAN, i128::MIN),
        Command::Patch(None),
        Command::Patch(Some(Some(0))),
        Command::Untagged(Untagged::Large(256)),
        Command::Untagged(Untagged::Wide { x: 1, y: 2 }),
    ] {
        cluster.write(2, command).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn entries_from_before_a_switch_arrive_unchanged() -> Result {
    const MAX_BYTES: usize = 10_000;
    let message_pack = Setup::encoding(Encoding::MessagePack);

    for leader in [1, 2] {
        let cluster = Cluster::new().max_message_size(MAX_BYTES);
        let cluster = cluster.one_voter(Setup::default()).await?;
        cluster.start(2, &message_pack).await?;
        cluster.add_learner(2, 2).await?;

        // MessagePack would double the size of the first, and change the value of the second.
        let bytes = vec![0xff; MAX_BYTES * 3 / 4];
        cluster.write(1, Command::Bytes(bytes)).await?;
        cluster.write(1, Command::Patch(Some(None))).await?;

        cluster.start(1, &message_pack).await?;
        cluster.set_voters([leader]).await?;
        let wait = cluster.member(leader).raft.wait(Some(TIMEOUT));
        wait.current_leader(leader, "the handover").await?;
        cluster.write(leader, Command::Json(json!(1))).await?;

        cluster.add_learner(3, 3).await?;
        assert_eq!(cluster.records(3).await?, cluster.records(leader).await?);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn error_for_a_lost_response_says_that_the_write_took_effect() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    // The responses fail to decode, to encode, and to fit in a message.
    for query in [
        Command::Query(1),
        Command::QueryFlat,
        Command::Query(5 << 20),
    ] {
        let written = cluster.write(2, query.clone()).await;
        let error = written.expect_err("the response cannot arrive");
        assert_eq!(error.code(), Code::Internal);
        assert!(error.message().contains("took effect"), "{error}");
        assert_eq!(cluster.get(3).await?, query.to_string());
    }
    Ok(())
}
