/// An acceptor that has joined a ballot, and may have voted in it.
struct Acceptor {
    joined: u64,
    vote: Option<Vote>,
}

impl PaxosReplica for Acceptor {
    async fn prepare(&self, _: &Context, ballot: Ballot) -> Result<Promise, Status> {
        Ok(Promise {
            joined: self.joined.max(ballot.number),
            vote: self.vote.clone(),
        })
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    use crate::recipes::Script::{Fails, Hangs, Replies};

    let vote = |ballot| Vote {
        ballot,
        value: format!("value {ballot}"),
    };
    let outcome = async |number, scripts| {
        let servers = [7, 3, 0].map(|joined| {
            let vote = (joined > 0).then(|| vote(joined));
            Server::new(PaxosReplicaServer::new(Acceptor { joined, vote }))
        });
        crate::recipes::run(servers, scripts, async |nodes| prepare(nodes, number).await).await
    };
    let down = Fails(Code::Unavailable);

    assert_eq!(
        outcome(8, [Replies(1), Replies(2), Hangs]).await,
        (Ok(Ok(Some(vote(7)))), 2)
    );
    assert_eq!(
        outcome(5, [down, Replies(2), Replies(3)]).await,
        (Ok(Ok(Some(vote(3)))), 3)
    );
    assert_eq!(
        outcome(5, [Replies(1), Hangs, Hangs]).await,
        (Ok(Err(Outbid(7))), 1)
    );
    assert_eq!(
        outcome(8, [down, down, Hangs]).await,
        (Err(QuorumCallErrorKind::Incomplete), 0)
    );
    Ok(())
}
