//! Answers calls on a node stream, by kind of method.

use std::sync::Arc;

use prost::Message;
use tonic::Status;

use super::attended::panicked;
use super::codec::decode;
use super::context::Context;
use super::framing::Framing;
use super::handling::{Answering, Call, MethodHandling, Outcome, Running};
use super::interceptor::within;
use super::reply_sink::ReplySink;
use crate::call::Method;
use crate::wire::Frame;

/// Writes the reply to the caller, or why there is none.
pub(super) fn reply(framing: Framing, outcome: Outcome<impl Message>, frame: &mut Frame) {
    let reply = outcome.unwrap_or_else(|it| Err(panicked(framing.method, &it)));
    if let Err(status) = reply.and_then(|reply| framing.reply(&reply, frame)) {
        fail(framing, &status, frame);
    }
}

/// Writes nothing to the caller, unless the request is rejected or its handler panics.
#[inline]
pub(super) fn no_reply(framing: Framing, outcome: Outcome<()>, frame: &mut Frame) {
    if let Err(status) = outcome.unwrap_or_else(|it| Err(panicked(framing.method, &it))) {
        fail(framing, &status, frame);
    }
}

/// Answers calls of `M` with one request. `last` writes the message to the caller.
pub(super) fn with_one<M: Method, R, Fut>(
    handler: impl Fn(Context, M::Request) -> Fut + Clone + Send + Sync + 'static,
    last: impl Fn(Framing, Outcome<R>, &mut Frame) + Copy + Send + Sync + 'static,
) -> Arc<Answering>
where
    R: Message + 'static,
    Fut: Future<Output = Result<R, Status>> + Send + 'static,
{
    Arc::new(move || {
        let handler = handler.clone();
        let start = move |call: Call<'_>| match (call.interceptors, decode::<M>(call.request)) {
            (None, Ok(request)) => Running::Left(handler(call.context, request)),
            (interceptors, request) => {
                let handler = handler.clone();
                Running::Right(within::<M, R, _>(
                    interceptors,
                    call.context,
                    request,
                    handler,
                ))
            }
        };
        Box::pin(MethodHandling::new(start, last))
    })
}

/// Answers calls with streams of replies.
pub(super) fn with_many<M: Method, Fut>(
    handler: impl Fn(Context, M::Request, ReplySink<M::Reply>) -> Fut + Clone + Send + Sync + 'static,
) -> Arc<Answering>
where
    Fut: Future<Output = Result<(), Status>> + Send + 'static,
{
    let end = |framing: Framing, outcome: Outcome<()>, frame: &mut Frame| match outcome
        .unwrap_or_else(|it| Err(panicked(framing.method, &it)))
    {
        Ok(()) => *frame = framing.end().unwrap_or_default(),
        Err(status) => fail(framing, &status, frame),
    };
    Arc::new(move || {
        let handler = handler.clone();
        let start = move |call: Call<'_>| {
            let (context, queue) = (call.context.clone(), Arc::clone(call.queue));
            let (sink, emptied) = ReplySink::on_stream(context, call.framing, queue);
            let (handler, request) = (handler.clone(), decode::<M>(call.request));
            let handler = move |context, request| handler(context, request, sink);
            let handling = within::<M, (), _>(call.interceptors, call.context, request, handler);
            Running::Left(async move {
                handling.await?;
                // A failure of the sink is the call's outcome, whatever the handler returned.
                emptied.await
            })
        };
        Box::pin(MethodHandling::new(start, end))
    })
}

/// Tells the caller that the call has failed.
#[cold]
fn fail(framing: Framing, status: &Status, frame: &mut Frame) {
    *frame = framing.failure(status).unwrap_or_default();
}
