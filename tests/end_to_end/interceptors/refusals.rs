//! The effect of other interceptors on a call that `admit` has refused.

use futures::stream;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::server::Router;
use tests::courier::{Courier, parcel};
use tests::generated::courier::Task;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::guard::{Admit, check_token};
use tests::network::Network;
use tests::on_both;
use tonic::{Code, Status};

/// The ways in which an interceptor can answer in place of the handler.
#[derive(Clone, Copy, Debug)]
enum Answer {
    CachedReply,
    CachedError,
    ReplyAfterError,
    OtherError,
}

impl ServerInterceptor for Answer {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let reply = AnyMessage::new(parcel(Task::Answer, 0));
        match self {
            Self::CachedReply => Ok(reply),
            Self::CachedError => Err(Status::not_found("cached")),
            Self::ReplyAfterError => next.run(call).await.or(Ok(reply)),
            Self::OtherError => next.run(call).await.or(Err(Status::aborted("other"))),
        }
    }
}

fn outside(answer: Answer) -> Router {
    let router = Courier::default().router();
    router.intercept(answer).intercept(Admit(check_token))
}

fn inside(answer: Answer) -> Router {
    let router = Courier::default().router();
    router.intercept(Admit(check_token)).intercept(answer)
}

#[tokio::test(start_paused = true)]
async fn only_an_interceptor_that_has_seen_a_refusal_replaces_it() {
    let rows = [
        (inside(Answer::CachedReply), Code::PermissionDenied),
        (inside(Answer::CachedError), Code::PermissionDenied),
        (inside(Answer::ReplyAfterError), Code::PermissionDenied),
        (inside(Answer::OtherError), Code::Aborted),
        (outside(Answer::CachedReply), Code::PermissionDenied),
        // An outer interceptor may fail any call, or report failures in its replies.
        (outside(Answer::CachedError), Code::NotFound),
        (outside(Answer::ReplyAfterError), Code::Ok),
        (outside(Answer::OtherError), Code::Aborted),
    ];

    on_both(async |transport| {
        for (row, (router, expected)) in rows.iter().enumerate() {
            let network = Network::new(transport);
            network.serve(1, router.clone());
            let manager = network.manager(1).connect().await.unwrap();
            let node = CourierNode::new(manager.nodes().next().unwrap());

            let called = node.call(parcel(Task::Answer, 1)).await;
            let uploaded = node.upload(stream::iter([parcel(Task::Answer, 1)])).await;
            for result in [called, uploaded] {
                let code = result.map_or_else(|error| error.code(), |_| Code::Ok);
                assert_eq!(code, *expected, "row {row}");
            }
        }
    })
    .await;
}
