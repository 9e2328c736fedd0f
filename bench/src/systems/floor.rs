//! The floor of a system: its message pattern, with no-op handlers.

use futures::FutureExt;
use futures::future::BoxFuture;
use gorums_runtime::errors::{NodeError, QuorumCallError};
use gorums_runtime::tonic::Status;
use gorums_runtime::{CallOptions, Context, Manager, Server, System};

use super::candidate::{CALL_TIMEOUT, Candidate, Client};
use super::rounds::Rounds;
use crate::args::Serves;
use crate::payload;
use crate::proto::floor_gorums::{FloorConfiguration, FloorReplica, FloorReplicaServer};
use crate::proto::{Led, Payload, Size};

/// Builds the server of one replica.
pub(super) fn serve(system: &System) -> Server {
    let others = system.others().ok();
    Server::new(FloorReplicaServer::new(Replica {
        replicas: FloorConfiguration::new(system.configuration()),
        others: others.map(FloorConfiguration::new),
    }))
}

/// A no-op replica that calls the others when it is the leader.
struct Replica {
    replicas: FloorConfiguration,
    /// `None` if there are no other replicas.
    others: Option<FloorConfiguration>,
}

impl FloorReplica for Replica {
    async fn query(&self, _: &Context, size: Size) -> Result<Payload, Status> {
        Ok(payload::of(size.bytes as usize))
    }

    async fn store(&self, _: &Context, _: Payload) -> Result<(), Status> {
        Ok(())
    }

    async fn commit(&self, _: &Context, _: Payload) {}

    async fn lead(&self, ctx: &Context, command: Led) -> Result<(), Status> {
        ctx.release();
        let Led {
            data,
            quorum,
            itself,
            commit,
        } = command;
        let payload = Payload { data };
        let called = if itself {
            Some(&self.replicas)
        } else {
            self.others.as_ref()
        };
        if let Some(called) = called {
            let store = called.store(payload.clone()).with_timeout(CALL_TIMEOUT);
            store.threshold(quorum as usize).await?;
        }
        if commit {
            self.replicas.commit(payload).detach();
        }
        Ok(())
    }
}

/// A workload that only sends a protocol's messages.
pub(super) struct Floor(pub(super) Rounds);

impl Candidate for Floor {
    fn name(&self) -> String {
        format!("floor: {}", self.0)
    }

    fn serves(&self) -> Serves {
        Serves::Floor
    }

    fn rounds(&self, _: usize) -> Rounds {
        self.0
    }

    fn client(&self, id: u64, manager: &Manager) -> Box<dyn Client> {
        let replicas = manager.configuration();
        let leaders = match self.0 {
            Rounds::Led { leaders, .. } => leaders,
            Rounds::Query | Rounds::QueryAndStore => 1,
        };
        let options = CallOptions::inherit().with_timeout(CALL_TIMEOUT);
        Box::new(Caller {
            rounds: self.0,
            replicas: FloorConfiguration::new(replicas).with_options(options),
            leader: (id % leaders as u64) as usize,
        })
    }
}

struct Caller {
    rounds: Rounds,
    replicas: FloorConfiguration,
    /// The index of the leader.
    leader: usize,
}

impl Caller {
    async fn query(&self, value: &str) -> Result<(), QuorumCallError> {
        let bytes = value.len() as u32;
        self.replicas.query(Size { bytes }).majority().await?;
        Ok(())
    }

    async fn store(&self, value: &str) -> Result<(), QuorumCallError> {
        let data = value.as_bytes().to_vec().into();
        self.replicas.store(Payload { data }).majority().await?;
        Ok(())
    }

    async fn have_led(&self, command: Led) -> Result<(), NodeError> {
        match self.replicas.nodes().nth(self.leader) {
            Some(leader) => leader.lead(command).await,
            None => Ok(()),
        }
    }

    async fn call(&self, value: &str) -> Result<(), String> {
        match self.rounds {
            Rounds::Query => self.query(value).await.map_err(|error| error.to_string()),
            Rounds::QueryAndStore => {
                let both = async {
                    self.query(value).await?;
                    self.store(value).await
                };
                both.await.map_err(|error| error.to_string())
            }
            Rounds::Led {
                quorum,
                itself,
                commit,
                ..
            } => {
                let led = self.have_led(Led {
                    data: value.as_bytes().to_vec().into(),
                    quorum: quorum as u32,
                    itself,
                    commit,
                });
                led.await.map_err(|error| error.to_string())
            }
        }
    }
}

impl Client for Caller {
    fn execute<'a>(&'a self, _: &'a str, value: &'a str) -> BoxFuture<'a, Result<(), String>> {
        self.call(value).boxed()
    }
}
