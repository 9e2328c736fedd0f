use std::collections::HashSet;

use crate::recipes::{Seen, Verdict, check_all_orders};

const BALLOT: u64 = 5;

struct Acceptor;

impl PaxosReplica for Acceptor {
    async fn prepare(&self, _: &Context, _: Ballot) -> Result<Promise, Status> {
        Err(Status::unimplemented("the script responds instead"))
    }
}

fn promise(joined: u64, voted_in: Option<u64>) -> Promise {
    let vote = voted_in.map(|ballot| Vote {
        ballot,
        value: format!("value {ballot}"),
    });
    Promise { joined, vote }
}

fn model(seen: &Seen<Promise>) -> Verdict<Result<Option<Vote>, Outbid>> {
    let mut latest_vote: Option<Vote> = None;
    for promise in &seen.replies {
        if promise.joined != BALLOT {
            return Verdict::Decide(Err(Outbid(promise.joined)));
        }
        let ballot_of = |vote: &Option<Vote>| vote.as_ref().map(|vote| vote.ballot);
        if ballot_of(&promise.vote) > ballot_of(&latest_vote) {
            latest_vote = promise.vote.clone();
        }
    }

    if seen.replies.len() >= seen.majority() {
        Verdict::Decide(Ok(latest_vote))
    } else if seen.replies.len() + seen.pending() < seen.majority() {
        Verdict::GiveUp
    } else {
        Verdict::Wait
    }
}

/// Lets proposers answer the same refusals, round after round.
fn check_that_no_ballot_is_used_twice() {
    let mut used = HashSet::new();
    let mut highest = 7;
    for _ in 0..100 {
        let proposers = [u32::MAX, 0, 1, 2];
        let ballots = proposers.map(|proposer| next_ballot(highest, proposer).number);
        for ballot in ballots {
            assert!(ballot > highest, "{ballot} cannot beat {highest}");
            assert!(used.insert(ballot), "{ballot} is used twice");
        }
        highest = ballots[used.len() / proposers.len() % proposers.len()];
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    check_that_no_ballot_is_used_twice();

    let responses = [
        Ok(promise(BALLOT, None)),
        Ok(promise(BALLOT, Some(4))),
        Ok(promise(BALLOT, Some(2))),
        Ok(promise(7, Some(6))),
        Err(Code::Unavailable),
    ];
    let server = || Server::new(PaxosReplicaServer::new(Acceptor));
    let call = async |nodes| prepare(nodes, Ballot { number: BALLOT }).await;
    for nodes in 3..=5 {
        check_all_orders(nodes, server, &responses, call, model).await;
    }
    Ok(())
}
