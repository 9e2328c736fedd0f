//! A service whose response has a body type of its own.

use gorums_runtime::server::{BoxResponse, Router};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::tonic::service::interceptor::InterceptedService;
use gorums_runtime::tonic::{Code, Request, Status};
use gorums_runtime::Transport;

use crate::replica::{Act, Survey};
use crate::survey::Question;
use crate::survey::survey_gorums::{SurveyConfiguration, SurveyReplicaServer};

#[tokio::test(start_paused = true)]
async fn intercepted_service_replies_or_refuses() {
    let replicas = [true, false].map(|admits| {
        let check = move |request: Request<()>| if admits { Ok(request) } else { Err(Status::invalid_argument("as planned")) };
        let service = InterceptedService::new(SurveyReplicaServer::new(Survey { seconds: 1, act: Act::Reply(7) }), check);
        (Router::new().add_service(BoxResponse::new(service)), Link::new())
    });
    let manager = Servers::start(replicas).client().transport(Transport::Grpc).connect().await.unwrap();

    let mut responses = Vec::new();
    for node in SurveyConfiguration::new(manager.configuration()).nodes() {
        responses.push(node.get(Question {}).await.map(|answer| answer.number).map_err(|error| error.code()));
    }
    assert_eq!(responses, [Ok(7), Err(Code::InvalidArgument)]);
}
