//! Calls that observe their progress or yield their rest, for the code that this release generated
//! and for the code of the current generator. Node `n` acts after `n` seconds, and node 1 fails.

macro_rules! program {
    ($generated:ident) => {
        mod $generated {
            use std::sync::{Arc, Mutex};
            use std::time::Duration;

            use futures::StreamExt;
            use gorums_runtime::errors::QuorumCallErrorKind;
            use gorums_runtime::testing::{Link, Servers};
            use gorums_runtime::tonic::Status;
            use gorums_runtime::{CallOptions, Context, NodeId, Replies, Transport};
            use tokio::time::{Instant, sleep};

            use crate::$generated::Vote;
            use crate::$generated::ballot_gorums::{BallotConfiguration, BallotQuorumSpec, BallotReplica, BallotReplicaServer};
            use crate::majority_of;

            const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

            struct Voter(u32);

            impl BallotReplica for Voter {
                async fn decide(&self, _: &Context, vote: Vote) -> Result<Vote, Status> {
                    sleep(Duration::from_secs(self.0.into())).await;
                    if self.0 == 1 { Err(Status::aborted("as planned")) } else { Ok(vote) }
                }

                async fn collect(&self, ctx: &Context, vote: Vote) -> Result<Vote, Status> {
                    self.decide(ctx, vote).await
                }
            }

            async fn connect(transport: Transport, nodes: u32) -> BallotConfiguration {
                let voters = (1..=nodes).map(|id| (BallotReplicaServer::new(Voter(id)), Link::new()));
                let manager = Servers::start(voters).client().transport(transport).connect().await.unwrap();
                BallotConfiguration::new(manager.configuration())
            }

            /// A spec that records the second of each run, and the number of its replies.
            #[derive(Clone)]
            struct Spec {
                observes: bool,
                start: Instant,
                runs: Arc<Mutex<Vec<(u64, usize)>>>,
            }

            impl BallotQuorumSpec for Spec {
                fn decide_qf(&self, replies: &mut Replies<Vote>) -> Option<Vote> {
                    self.runs.lock().unwrap().push((self.start.elapsed().as_secs(), replies.len()));
                    replies.find_agreed(&majority_of(3), |vote| *vote)
                }

                fn observes_progress(&self) -> bool {
                    self.observes
                }
            }

            #[tokio::test(start_paused = true)]
            async fn spec_or_option_adds_runs_at_the_start_and_after_a_failure() {
                for transport in TRANSPORTS {
                    for (by_spec, by_option) in [(false, false), (true, false), (false, true)] {
                        let voters = connect(transport, 3).await;
                        let options = if by_option { CallOptions::new().observe_progress() } else { CallOptions::new() };
                        let spec = Spec { observes: by_spec, start: Instant::now(), runs: Arc::default() };
                        let vote = voters.with_options(options).with_spec(spec.clone()).decide(Vote { number: 7 }).await;
                        assert_eq!(vote.unwrap().number, 7);

                        let all = [(0, 0), (1, 0), (2, 1), (3, 2)];
                        let expected = if by_spec || by_option { &all[..] } else { &all[2..] };
                        assert_eq!(*spec.runs.lock().unwrap(), expected);
                    }
                }
            }

            #[tokio::test(start_paused = true)]
            async fn closure_gives_up_at_once_if_too_many_nodes_are_skipped() {
                for transport in TRANSPORTS {
                    let voters = connect(transport, 3).await;
                    let start = Instant::now();
                    let call = voters.collect(Vote { number: 7 }, |vote, node| (node == NodeId::new(3)).then_some(*vote));
                    let function = |replies: &mut Replies<Vote>| if replies.can_form(&majority_of(3), |_| true) { None::<()> } else { replies.give_up() };
                    let error = call.observe_progress().quorum(function).await.unwrap_err();
                    assert_eq!((error.kind(), start.elapsed().as_secs()), (QuorumCallErrorKind::Incomplete, 0));
                }
            }

            #[tokio::test(start_paused = true)]
            async fn started_call_yields_its_rest() {
                for transport in TRANSPORTS {
                    let voters = connect(transport, 5).await;
                    let start = Instant::now();
                    let call = voters.collect(Vote { number: 7 }, |vote, _| Some(*vote)).majority().start_with_rest();
                    sleep(Duration::from_secs(2)).await;

                    let (replies, rest) = call.await.unwrap();
                    assert_eq!((replies.len(), start.elapsed().as_secs()), (3, 4));
                    let rest: Vec<_> = rest.map(|(node, response)| (node.get(), response.is_ok())).collect().await;
                    assert_eq!(rest, [(1, false), (5, true)]);
                }
            }
        }
    };
}

program!(ballot);
program!(regenerated_ballot);
