//! One program with `Self::Name` results, for the code that this release generated and for the
//! code of the current generator.

macro_rules! program {
    ($generated:ident) => {
        mod $generated {
            use std::cell::Cell;

            use gorums_runtime::errors::QuorumCallErrorKind;
            use gorums_runtime::server::Router;
            use gorums_runtime::testing::{Link, Servers};
            use gorums_runtime::tonic::Status;
            use gorums_runtime::{Context, Correctable, Correction, Replies, ReplySink, Transport};
            use tokio::time::sleep;

            use crate::$generated::Term;
            use crate::$generated::lease_gorums::{LeaseConfiguration, LeaseQuorumSpec, LeaseReplica, LeaseReplicaServer};
            use crate::{SECOND, TRANSPORTS};

            /// A replica that is in this term, and responds after as many seconds.
            struct Grantor(u32);

            impl LeaseReplica for Grantor {
                async fn acquire(&self, _: &Context, _: Term) -> Result<Term, Status> {
                    sleep(self.0 * SECOND).await;
                    Ok(Term { number: self.0 })
                }

                async fn watch(&self, _: &Context, _: Term, terms: ReplySink<Term>) -> Result<(), Status> {
                    for number in [self.0, self.0 + 10] {
                        sleep(number * SECOND).await;
                        terms.send(Term { number }).await?;
                    }
                    Ok(())
                }
            }

            #[derive(Debug, PartialEq)]
            struct Outbid(u32);

            struct Holder {
                /// The number of terms after which a watch gives up.
                max_terms: usize,
            }

            impl LeaseQuorumSpec for Holder {
                // Only the result of a correctable must be `Sync`.
                type Acquired = Result<Cell<usize>, Outbid>;
                type Terms = Vec<u32>;

                fn acquire_qf(&self, request: &Term, replies: &mut Replies<Term>) -> Option<Self::Acquired> {
                    if let Some(later) = replies.messages().find(|term| term.number > request.number) {
                        return Some(Err(Outbid(later.number)));
                    }
                    replies.is_majority().then(|| Ok(Cell::new(replies.len())))
                }

                fn watch_qf(&self, replies: &mut Replies<Term>) -> Option<Correction<Vec<u32>>> {
                    let terms: Vec<u32> = replies.messages().map(|term| term.number).collect();
                    let level = terms.len() as i32;
                    if terms.len() == self.max_terms {
                        replies.give_up::<()>();
                    }
                    Some(if level < 5 { Correction::preliminary(terms, level) } else { Correction::last(terms, level) })
                }
            }

            async fn connect(transport: Transport, max_terms: usize) -> LeaseConfiguration<Holder> {
                let replicas = (1..=3).map(|term| (Router::new().add_replica(LeaseReplicaServer::new(Grantor(term))), Link::new()));
                let manager = Servers::start(replicas).client().transport(transport).connect().await.unwrap();
                LeaseConfiguration::new(manager.configuration()).with_spec(Holder { max_terms })
            }

            fn watch<Q: LeaseQuorumSpec>(lease: &LeaseConfiguration<Q>) -> Correctable<Q::Terms> {
                lease.watch(Term::default())
            }

            #[tokio::test(start_paused = true)]
            async fn quorum_call_returns_the_specs_type() {
                for transport in TRANSPORTS {
                    let lease = connect(transport, usize::MAX).await;
                    assert_eq!(lease.acquire(Term { number: 1 }).await.unwrap(), Err(Outbid(2)));

                    let lease = connect(transport, usize::MAX).await;
                    assert_eq!(lease.acquire(Term { number: 2 }).await.unwrap(), Ok(Cell::new(2)));
                }
            }

            #[tokio::test(start_paused = true)]
            async fn correctable_stream_publishes_the_specs_type() {
                for transport in TRANSPORTS {
                    let terms = watch(&connect(transport, usize::MAX).await);
                    assert!(terms.reached(2).await);
                    assert_eq!(terms.latest(), Some((vec![1, 2].into(), 2)));
                    assert_eq!(terms.done().await.unwrap(), (vec![1, 2, 3, 11, 12].into(), 5));
                }
            }

            #[tokio::test(start_paused = true)]
            async fn correctable_that_gives_up_publishes_its_value_and_fails() {
                for transport in TRANSPORTS {
                    let terms = watch(&connect(transport, 2).await);
                    assert_eq!(terms.done().await.unwrap_err().kind(), QuorumCallErrorKind::Incomplete);
                    assert_eq!(terms.latest(), Some((vec![1, 2].into(), 2)));
                }
            }
        }
    };
}

program!(lease);
program!(regenerated_lease);
