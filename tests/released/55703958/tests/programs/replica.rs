//! The replica that the programs call.

use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{CallOptions, Context, NodeId, ReplySink, Transport};
use tokio::time::sleep;

use crate::SECOND;
use crate::survey::survey_gorums::{SurveyConfiguration, SurveyReplica, SurveyReplicaServer};
use crate::survey::{Answer, Question};

pub const TIMEOUT_SECONDS: u64 = 60;

/// The time from the only reply of a stream to its end.
pub const STREAM_SECONDS: u64 = 10;

/// The part of a replica in each call.
#[derive(Clone, Copy, PartialEq)]
pub enum Act {
    Reply(u32),
    Fail(Code),
    Hang,
    /// The caller sends no request, if it uses `per_node`.
    Skip,
}

/// A replica that acts after `seconds`.
pub struct Survey {
    pub seconds: u32,
    pub act: Act,
}

impl Survey {
    async fn respond(&self) -> Result<Answer, Status> {
        sleep(self.seconds * SECOND).await;
        match self.act {
            Act::Reply(number) => Ok(Answer { number }),
            Act::Fail(code) => Err(Status::new(code, "as planned")),
            Act::Hang => std::future::pending().await,
            Act::Skip => Err(Status::internal("a skipped node got a request")),
        }
    }

    async fn stream(&self, answers: ReplySink<Answer>) -> Result<(), Status> {
        answers.send(self.respond().await?).await?;
        sleep(STREAM_SECONDS as u32 * SECOND).await;
        Ok(())
    }
}

impl SurveyReplica for Survey {
    async fn read(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }

    async fn read_future(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }

    async fn improve(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }

    async fn collect(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }

    async fn collect_async(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }

    async fn follow(&self, _: &Context, _: Question, answers: ReplySink<Answer>) -> Result<(), Status> {
        self.stream(answers).await
    }

    async fn scan(&self, _: &Context, _: Question, answers: ReplySink<Answer>) -> Result<(), Status> {
        self.stream(answers).await
    }

    async fn get(&self, _: &Context, _: Question) -> Result<Answer, Status> {
        self.respond().await
    }
}

/// Starts a replica for each of `acts`, and connects to them. Node `n` acts after `n` seconds.
pub async fn connect(transport: Transport, acts: &[Act]) -> SurveyConfiguration {
    let replicas = (1..).zip(acts).map(|(seconds, &act)| (Router::new().add_replica(SurveyReplicaServer::new(Survey { seconds, act })), Link::new()));
    let manager = Servers::start(replicas).client().transport(transport).connect().await.unwrap();
    SurveyConfiguration::new(manager.configuration()).with_options(CallOptions::inherit().timeout(TIMEOUT_SECONDS as u32 * SECOND))
}

/// Returns a per-node function that skips the nodes with `Act::Skip`.
pub fn per_node(acts: &[Act]) -> impl FnMut(&Question, NodeId) -> Option<Question> + Send + use<> {
    let acts = acts.to_vec();
    move |question, node| (acts[node.get() as usize - 1] != Act::Skip).then_some(*question)
}
