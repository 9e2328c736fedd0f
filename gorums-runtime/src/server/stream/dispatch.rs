//! Dispatches a request on a node stream to the handler of its method.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{self, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Either};
use pin_project_lite::pin_project;
use prost::Message;
use tonic::Status;

use crate::observe::metrics::{HandlerMeter, ServerMeter};
use crate::rpc::{Method, MethodDescriptor};
use crate::server::handler::{
    Context, Framing, Interceptors, ReplySink, TimeLimit, UNKNOWN, failure, panicked, within,
};
use crate::server::request::decode;
use crate::util::{Panicked, guard};
use crate::wire::{Frame, MethodName, Payload, Queue};

/// The methods that clients can call on node streams, and how their calls are answered. The first one, without a name, stands for
/// all that are not known.
///
/// A sorted list, shorter names first. Each request is looked up by a name that differs from the others mostly at its
/// end, for which a binary search takes fewer instructions than the standard library's hash map.
#[derive(Clone)]
pub(super) struct Methods(Vec<Callable>);

/// A method that clients can call on node streams.
#[derive(Clone)]
pub(super) struct Callable {
    /// The full name, with dots.
    name: String,
    pub(super) method: &'static MethodDescriptor,
    pub(super) answering: Arc<Answering>,
    /// How long its handlers may take. `None`: no limit.
    pub(super) timeout: Option<Duration>,
    pub(super) meter: HandlerMeter,
}

impl Default for Methods {
    fn default() -> Self {
        Self(vec![Callable {
            name: String::new(),
            method: &UNKNOWN,
            answering: Arc::new(refusing),
            timeout: None,
            meter: HandlerMeter::default(),
        }])
    }
}

impl Methods {
    /// The index of all methods that are not known.
    pub(super) const UNKNOWN: usize = 0;

    /// Adds a method, or replaces the one with the same name.
    pub(super) fn insert(
        &mut self,
        method: &'static MethodDescriptor,
        answering: Arc<Answering>,
        timeout: Option<Duration>,
    ) {
        let callable = Callable {
            name: format!("{}.{}", method.service(), method.name()),
            method,
            answering,
            timeout,
            meter: HandlerMeter::default(),
        };
        match self.find(callable.name.as_bytes()) {
            Ok(index) => self.0[index] = callable,
            Err(index) => self.0.insert(index, callable),
        }
    }

    /// Measures the calls of each method.
    pub(super) fn measure(&mut self, meter: &ServerMeter) {
        for callable in &mut self.0[Self::UNKNOWN + 1..] {
            callable.meter = meter.method(callable.method.full_name());
        }
    }

    /// Returns the index of the method with this full name (with dots). Tries `guess` first.
    pub(super) fn index(&self, name: &[u8], guess: usize) -> usize {
        match self.0.get(guess) {
            Some(entry) if entry.name.as_bytes() == name => guess,
            _ => self.find(name).unwrap_or(Self::UNKNOWN),
        }
    }

    /// Returns the method at an index that [`index`](Self::index) returned.
    pub(super) fn at(&self, index: usize) -> &Callable {
        &self.0[index]
    }

    /// How many methods are known.
    pub(super) fn len(&self) -> usize {
        self.0.len() - 1
    }

    /// Returns the position of the name, or where it belongs.
    fn find(&self, name: &[u8]) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| {
            let by_length = entry.name.len().cmp(&name.len());
            by_length.then_with(|| entry.name.as_bytes().cmp(name))
        })
    }
}

/// Handles the calls of one method on one stream, one after the other. Each handler has the memory of the one before.
pub(crate) trait Handling: Send {
    /// Begins to handle a call.
    fn begin(self: Pin<&mut Self>, call: Call<'_>);

    /// Runs the handler. Once it has returned, writes the last message to its caller into `reply`, if that gets one.
    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>, reply: &mut Frame) -> Poll<()>;
}

/// Makes what handles the calls of one method on one stream.
pub(crate) type Answering = dyn Fn() -> Pin<Box<dyn Handling>> + Send + Sync;

/// A call on a node stream that is about to be handled.
pub(crate) struct Call<'a> {
    pub(crate) context: Context,
    pub(crate) request: Payload<'a>,
    pub(crate) framing: Framing,
    /// How long the handler may take. `None`: no limit.
    pub(crate) timeout: Option<Duration>,
    /// The server's interceptors, if it has any.
    pub(crate) interceptors: Option<&'a Interceptors>,
    /// What the stream sends.
    pub(crate) queue: &'a Arc<Queue>,
}

/// What a handler returns, unless it panics.
pub(crate) type Outcome<R> = Result<Result<R, Status>, Panicked>;

pin_project! {
    /// Handles the calls of a method: `start` begins, and `last` writes what the caller gets for the outcome.
    struct MethodHandling<S, F, R, L> {
        start: S,
        last: L,
        // Dropped when the handler ends: this value stays for the next call.
        #[pin]
        running: Option<Running<F, R>>,
        framing: Option<Framing>,
        limit: Option<Box<Limit>>,
    }
}

/// A running handler. On the right, it is within interceptors, or there is only an error to return.
type Running<F, R> = Either<F, BoxFuture<'static, Result<R, Status>>>;

/// Answers the caller of a handler that takes too long.
struct Limit {
    time: TimeLimit,
    context: Context,
    queue: Arc<Queue>,
}

impl<S, F, R, L> MethodHandling<S, F, R, L>
where
    S: Fn(Call<'_>) -> Running<F, R>,
    L: Fn(Framing, Outcome<R>, &mut Frame),
{
    fn new(start: S, last: L) -> Self {
        Self {
            start,
            last,
            running: None,
            framing: None,
            limit: None,
        }
    }
}

impl<S, F, R, L> Handling for MethodHandling<S, F, R, L>
where
    S: Fn(Call<'_>) -> Running<F, R> + Send,
    F: Future<Output = Result<R, Status>> + Send,
    L: Fn(Framing, Outcome<R>, &mut Frame) + Send,
{
    fn begin(self: Pin<&mut Self>, call: Call<'_>) {
        let mut this = self.project();
        *this.framing = Some(call.framing);
        *this.limit = call.timeout.map(|time| {
            Box::new(Limit {
                time: TimeLimit::new(time),
                context: call.context.clone(),
                queue: Arc::clone(call.queue),
            })
        });
        this.running.set(Some((this.start)(call)));
    }

    fn poll(self: Pin<&mut Self>, cx: &mut task::Context<'_>, reply: &mut Frame) -> Poll<()> {
        let mut this = self.project();
        let (Some(framing), last) = (*this.framing, this.last) else {
            return Poll::Ready(());
        };
        // Encoding may run the user's code, too, and needs the same guard.
        let polled = guard(|| {
            let Some(handler) = this.running.as_mut().as_pin_mut() else {
                return Poll::Ready(());
            };
            let outcome = ready!(handler.poll(cx));
            last(framing, Ok(outcome), reply);
            Poll::Ready(())
        });
        let polled = polled.unwrap_or_else(|panicked| {
            last(framing, Err(panicked), reply);
            Poll::Ready(())
        });
        if polled.is_ready() {
            this.running.set(None);
            if this.limit.take().is_some_and(|limit| limit.time.is_over()) {
                // The caller has been told.
                reply.clear();
            }
            return Poll::Ready(());
        }
        if let Some(limit) = this.limit {
            let status = ready!(limit.time.poll_over(cx));
            if !limit.context.is_abandoned()
                && let Some(frame) = framing.failure(&status)
            {
                // It is small, and has room.
                let _ = limit.queue.push_reply(&frame);
            }
        }
        Poll::Pending
    }
}

/// Writes the reply to the caller, or why there is none.
pub(crate) fn reply(framing: Framing, outcome: Outcome<impl Message>, frame: &mut Frame) {
    let reply = outcome.unwrap_or_else(|it| Err(panicked(framing.method, &it)));
    if let Err(status) = reply.and_then(|reply| framing.reply(&reply, frame)) {
        fail(framing, &status, frame);
    }
}

/// Writes nothing to the caller, unless the request is rejected or its handler panics.
#[inline]
pub(crate) fn no_reply(framing: Framing, outcome: Outcome<()>, frame: &mut Frame) {
    if let Err(status) = outcome.unwrap_or_else(|it| Err(panicked(framing.method, &it))) {
        fail(framing, &status, frame);
    }
}

/// Answers calls of `M` with one request. `last` writes the message to the caller.
pub(crate) fn with_one<M: Method, R, Fut>(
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
pub(crate) fn with_many<M: Method, Fut>(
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

/// How much of an unknown method's name an error text shows, in bytes.
const NAME_SHOWN: usize = 256;

/// Refuses calls of unknown methods, which the interceptors see. In place of its request, such a call has the name of its
/// method.
pub(crate) fn refusing() -> Pin<Box<dyn Handling>> {
    let start = |call: Call<'_>| {
        let name: Box<[u8]> = call.request.bytes().into();
        // Bytes that are not UTF-8 take several times as many bytes in the text.
        let shown = String::from_utf8_lossy(name.get(..NAME_SHOWN).unwrap_or(&name)).into_owned();
        let refusal = Status::unimplemented(format!("there is no method {shown:?} here"));
        let interceptors = call.interceptors.cloned();
        let refused = Interceptors::refuse(interceptors, call.context, slashed(shown), refusal);
        Running::Left(refused.map(|refusal| Ok((name, refusal))))
    };
    let last = |framing: Framing, outcome: Outcome<(Box<[u8]>, Status)>, frame: &mut Frame| {
        if let Ok(Ok((name, refusal))) = outcome {
            let refused = failure(framing.number, MethodName::Received(&name), &refusal);
            *frame = refused.unwrap_or_default();
        }
    };
    Box::pin(MethodHandling::new(start, last))
}

/// The name of a method with the slash that other names have.
fn slashed(name: String) -> String {
    match name.rsplit_once('.') {
        Some((service, method)) => format!("{service}/{method}"),
        None => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    static METHODS: [MethodDescriptor; 4] = [
        MethodDescriptor::new("/p.S/Read"),
        MethodDescriptor::new("/p.S/Write"),
        MethodDescriptor::new("/p.S/Abort"),
        MethodDescriptor::new("/p.Longer/M"),
    ];

    #[test]
    fn methods_are_found_by_their_full_names() {
        let mut methods = Methods::default();
        assert_eq!(methods.len(), 0);
        for method in METHODS.iter().chain(&METHODS) {
            methods.insert(method, Arc::new(refusing), None);
        }
        assert_eq!(methods.len(), METHODS.len());
        for method in &METHODS {
            let name = method.full_name().replace('/', ".");
            for guess in 0..=METHODS.len() {
                let index = methods.index(name.as_bytes(), guess);
                let found = methods.at(index);
                assert_eq!(found.method, method);
            }
        }
        for name in ["", "p.S", "p.S.Rea", "p.S.Reads", "q.S.Read", "p.S.Zbort"] {
            assert_eq!(
                methods.index(name.as_bytes(), 1),
                Methods::UNKNOWN,
                "{name}"
            );
        }
    }
}
