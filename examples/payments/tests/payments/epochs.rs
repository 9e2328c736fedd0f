//! Changes of the committee, and the certificates of retired committees.

use std::error::Error;
use std::sync::Arc;

use fastrand::Rng;
use gorums_runtime::tonic::Code;
use gorums_runtime::{NodeId, testing};
use payments::proto::validator_gorums::ValidatorConfiguration;
use payments::proto::{Certificate, Order, Vote};
use payments::{Committee, INITIAL_BALANCE, Member, OverlapError, Validator};

use crate::faulty::{key, service};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const OWNER: u64 = 1000;

/// Creates a committee with ids from 1 on. A validator without stake is not a member.
fn committee(epoch: u64, stakes: &[u64]) -> Arc<Committee> {
    let members = (1..).zip(stakes).map(|(id, &stake)| Member {
        id: NodeId::new(id),
        stake,
        address: String::new(),
        vote_key: key(id.into()).verifying_key(),
        network_key: Vec::new(),
    });
    let members = members.filter(|member| member.stake > 0).collect();
    Arc::new(Committee::new(epoch, members).unwrap())
}

/// Certifies `order` in epoch 0 with the key of validator 1.
fn certify(order: Order) -> Certificate {
    let vote = Vote::new(&key(1), 0, &order, 7);
    Certificate {
        epoch: 0,
        order: Some(order),
        balance: vote.balance,
        signatures: [(1, vote.signature)].into(),
    }
}

/// Serves `validator`, and returns a handle for calling it.
async fn serve(validator: Validator) -> Result<(ValidatorConfiguration, testing::Replicas)> {
    let validator = Arc::new(validator);
    let replicas = testing::replicas(1, |_| service(1, Arc::clone(&validator), None)).await?;
    Ok((
        ValidatorConfiguration::new(replicas.configuration()),
        replicas,
    ))
}

#[tokio::test(start_paused = true)]
async fn retired_committee_certifies_only_orders_of_the_owner() -> Result {
    let validator = Validator::new(key(2), committee(0, &[1]));
    validator.enter(committee(1, &[0, 1]));
    let (client, _replicas) = serve(validator).await?;

    let signed = Order::new(&key(OWNER), 0, 1);
    let forged = Order {
        amount: 2,
        ..signed.clone()
    };
    let error = client.confirm(certify(forged)).first().await.unwrap_err();
    assert_eq!(error.errors()[0].code(), Code::Unauthenticated);

    let vote = client.sign(signed.clone()).first().await?;
    assert_eq!(vote.balance, INITIAL_BALANCE - 1);
    client.confirm(certify(signed)).first().await?;
    Ok(())
}

#[test]
fn certificate_with_another_epoch_is_refused() {
    let mut certificate = certify(Order::new(&key(OWNER), 0, 1));
    certificate.epoch = 1;
    for epoch in [0, 1] {
        let error = committee(epoch, &[1]).check(&certificate).unwrap_err();
        assert_eq!(error.code(), Code::Unauthenticated);
    }
}

#[tokio::test(start_paused = true)]
async fn certificate_with_the_last_sequence_number_is_refused() -> Result {
    let (client, _replicas) = serve(Validator::new(key(1), committee(0, &[1]))).await?;
    let last = Order::new(&key(OWNER), u64::MAX, 1);
    let error = client.confirm(certify(last)).first().await.unwrap_err();
    assert_eq!(error.errors()[0].code(), Code::InvalidArgument);
    Ok(())
}

/// Tries all pairs of quorums, as bit sets.
fn quorums_share_an_honest_validator(earlier: &[u64], next: &[u64]) -> bool {
    let all = (1_u32 << earlier.len()) - 1;
    let stake = |stakes: &[u64], set: u32| -> u64 {
        let members = (0..stakes.len()).filter(|index| set >> index & 1 == 1);
        members.map(|index| stakes[index]).sum()
    };
    let may_lie = |stakes, set| 3 * stake(stakes, set) < stake(stakes, all);
    let quorums =
        |stakes| (0..=all).filter(move |&set| 3 * stake(stakes, set) > 2 * stake(stakes, all));

    let mut shared = quorums(earlier).flat_map(|one| quorums(next).map(move |other| one & other));
    !shared.any(|set| may_lie(earlier, set) && may_lie(next, set))
}

#[test]
fn overlap_check_agrees_with_all_pairs_of_quorums() {
    let mut changes = vec![
        (vec![33, 17, 17, 33], vec![33, 17, 16, 34]),
        (vec![70, 10, 10, 10], vec![10, 10, 10, 70]),
    ];
    let mut rng = Rng::with_seed(0);
    for _ in 0..300 {
        let validators = rng.usize(1..=6);
        let mut stakes = || {
            let mut stakes: Vec<_> = (0..validators).map(|_| rng.u64(..6)).collect();
            stakes[rng.usize(..validators)] += 1;
            stakes
        };
        changes.push((stakes(), stakes()));
    }

    for (earlier, next) in changes {
        let checked = committee(1, &next).check_overlap(&committee(0, &earlier), &[]);
        let is_safe = quorums_share_an_honest_validator(&earlier, &next);
        assert_eq!(checked.is_ok(), is_safe, "{earlier:?} to {next:?}");
    }
}

#[test]
fn successor_counts_as_its_predecessor() {
    let check = |stakes: &[u64], successors: &[(u32, u32)]| {
        let successors: Vec<_> = successors
            .iter()
            .map(|&(from, to)| (NodeId::new(from), NodeId::new(to)))
            .collect();
        committee(1, stakes).check_overlap(&committee(0, &[1; 4]), &successors)
    };

    assert!(check(&[0, 1, 1, 1, 1], &[]).is_err());
    assert_eq!(check(&[0, 1, 1, 1, 1], &[(1, 5)]), Ok(()));
    assert_eq!(check(&[0, 1, 1, 1, 0, 1], &[(1, 5), (5, 6)]), Ok(()));

    for invalid in [
        check(&[1, 1, 1, 1, 1], &[(1, 5)]),
        check(&[0, 1, 1, 1], &[(1, 2)]),
        check(&[0, 0, 1, 1, 1], &[(1, 5), (2, 5)]),
    ] {
        assert!(matches!(invalid, Err(OverlapError::Successor { .. })));
    }
}

#[test]
fn overlap_check_ends_for_large_committees() {
    let check = |earlier: &[u64], next: &[u64]| {
        committee(1, next).check_overlap(&committee(0, earlier), &[])
    };
    assert_eq!(check(&[u64::MAX; 100], &[u64::MAX; 101]), Ok(()));

    let mut rng = Rng::with_seed(0);
    let stakes: Vec<_> = (0..100).map(|_| rng.u64(1..)).collect();
    assert_eq!(check(&stakes, &stakes), Ok(()));
    let undecided = OverlapError::Undecided { epoch: 0 };
    assert_eq!(check(&stakes, &stakes[..99]), Err(undecided));
}

#[tokio::test(start_paused = true)]
async fn validator_refuses_a_committee_that_conflicts_with_any_earlier_one() -> Result {
    let validator = Validator::new(key(2), committee(0, &[1, 1, 1, 1]));
    let grown = committee(1, &[1, 1, 1, 1, 1]);
    validator.try_enter(Arc::clone(&grown), &[])?;

    let shrunk = committee(2, &[0, 1, 1, 1, 1]);
    shrunk.check_overlap(&grown, &[])?;
    let entered = validator.try_enter(shrunk, &[]);
    assert_eq!(entered, Err(OverlapError::NoHonestValidator { epoch: 0 }));

    for epoch in [0, 1] {
        let replayed = validator.try_enter(committee(epoch, &[1, 1, 1, 1]), &[]);
        assert_eq!(replayed, Err(OverlapError::Outdated { epoch: 1 }));
    }

    let (client, _replicas) = serve(validator).await?;
    let order = Order::new(&key(OWNER), 0, 1);
    let vote = client.sign(order.clone()).first().await?;
    assert_eq!(vote, Vote::new(&key(2), 1, &order, INITIAL_BALANCE - 1));
    Ok(())
}
