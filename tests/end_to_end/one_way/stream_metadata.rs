//! Over plain gRPC, a streaming multicast moves to a new call when its metadata changes. Each
//! message runs under its own token, in order and at most once.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{self, Poll};
use std::time::Duration;

use futures::channel::mpsc;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Context, Manager, NodeId, Server, Transport};
use http_body::Frame;
use http_body_util::{BodyStream, StreamBody};
use tests::golden::one_way::Entry;
use tests::golden::one_way::one_way_gorums::{
    OneWayConfiguration, OneWayReplica, OneWayReplicaServer,
};
use tests::guard::{Admit, Intercept, token, with_token};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{request, wish};
use tests::replica::Gate;
use tests::{MS, SECOND, closure_replica};
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;
use tonic::service::Routes;
use tonic::{Code, Status};

const HANDLER_TIMEOUT: Duration = SECOND;

type Response = http::Response<Body>;

/// A proxy in front of a server, which edits its responses.
#[derive(Clone)]
struct Proxy {
    server: Routes,
    edit: Arc<dyn Fn(Response) -> Response + Send + Sync>,
}

impl NamedService for Proxy {
    const NAME: &str = "numbered.Numbered";
}

impl Service<http::Request<Body>> for Proxy {
    type Response = Response;
    type Error = !;
    type Future = BoxFuture<'static, Result<Response, !>>;

    fn poll_ready(&mut self, _: &mut task::Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let mut proxy = self.clone();
        let response = async move {
            let response = proxy.server.call(request).await?;
            let response = response.map(buffered);
            Ok((proxy.edit)(response))
        };
        response.boxed()
    }
}

/// Reads `body` at once, so that the server does not wait for the proxy.
fn buffered(body: Body) -> Body {
    let (sender, frames) = mpsc::unbounded();
    tokio::spawn(BodyStream::new(body).map(Ok).forward(sender));
    Body::new(StreamBody::new(frames))
}

fn unchanged(response: Response) -> Response {
    response
}

/// Ends `response` with `status` after `time`.
fn ended(response: Response, time: Duration, status: &Status) -> Response {
    let mut trailers = http::HeaderMap::new();
    status.add_header(&mut trailers).unwrap();

    response.map(|body| {
        let frames = BodyStream::new(body).take_until(sleep(time));
        let end = stream::iter([Ok(Frame::trailers(trailers))]);
        Body::new(StreamBody::new(frames.chain(end)))
    })
}

/// Drops the reports in `response` after `time`, and keeps its trailers.
fn without_late_reports(response: Response, time: Duration) -> Response {
    let end = Instant::now() + time;
    let passes = move |frame: &Frame<_>| ready(frame.is_trailers() || Instant::now() < end);
    response.map(|body| Body::new(StreamBody::new(BodyStream::new(body).try_filter(passes))))
}

/// A replica whose tokens are numbers, and a record of its messages.
#[derive(Clone)]
struct Replica {
    /// The tokens below this one have expired.
    oldest_token: Arc<AtomicU64>,
    /// The number and token of each handled message.
    handled: Arc<Mutex<Vec<(u64, u64)>>>,
    /// Blocks the handlers for `Wish::Wait`.
    gate: Gate,
    /// The status for an expired token.
    refusal: Status,
    checks_in_admit: bool,
}

fn token_number(context: &Context) -> u64 {
    token(context).map_or(0, |token| token.parse().unwrap())
}

impl Replica {
    fn new() -> Self {
        Self {
            oldest_token: Arc::new(AtomicU64::new(1)),
            handled: Arc::default(),
            gate: Gate::closed(),
            refusal: Status::unauthenticated("the token has expired"),
            checks_in_admit: true,
        }
    }

    /// Serves the replica behind a proxy that applies `edit`, and connects to the proxy.
    async fn client(&self, edit: impl Fn(Response) -> Response + Send + Sync + 'static) -> Client {
        let proxy = Proxy {
            server: self.router().into_routes(),
            edit: Arc::new(edit),
        };
        let link = Link::new().with_delay(5 * MS);
        let servers = Servers::start([(Router::new().add_unguarded_service(proxy), link)]);

        let builder = servers.client().transport(Transport::Grpc);
        Client(builder.connect().await.unwrap())
    }

    fn router(&self) -> Router {
        let replica = self.clone();
        let service = closure_replica::service(move |context, request| {
            replica.clone().handle(context, request)
        });
        let router = Router::from(service.timeout(HANDLER_TIMEOUT));

        let replica = self.clone();
        let check = move |context: &Context| replica.check(context);
        if self.checks_in_admit {
            router.intercept(Admit(check))
        } else {
            router.intercept(Intercept(check))
        }
    }

    fn check(&self, context: &Context) -> Result<(), Status> {
        if token_number(context) < self.oldest_token.load(Ordering::SeqCst) {
            return Err(self.refusal.clone());
        }
        Ok(())
    }

    async fn handle(self, context: Context, request: Request) -> Result<(), Status> {
        let message = (request.number, token_number(&context));
        self.handled.lock().unwrap().push(message);
        match request.try_wish().expect("a known wish") {
            Wish::Wait => self.gate.pass().await,
            Wish::Cancelled => context.cancelled().await,
            _ => {}
        }
        Ok(())
    }

    fn expire_tokens_below(&self, token: u64) {
        self.oldest_token.store(token, Ordering::SeqCst);
    }

    fn handled(&self) -> Vec<(u64, u64)> {
        self.handled.lock().unwrap().clone()
    }

    fn numbers(&self) -> Vec<u64> {
        Vec::from_iter(self.handled().iter().map(|(number, _)| *number))
    }

    /// Lets token 1 expire while the messages `1..count`, with token 2, wait behind it.
    async fn expire_ahead_of_backlog(&self, client: &Client, count: u64) {
        client.send(1, wish(0, Wish::Wait));
        let service = client.with(&[("token", 2)]);
        for number in 1..count {
            service.multicast_stream(request(number)).detach();
        }
        sleep(100 * MS).await;

        self.expire_tokens_below(2);
        self.gate.open();
    }
}

struct Client(Manager);

impl Client {
    /// Returns a stub that sends `headers`. Its messages expire if they stay queued for a second.
    fn with(&self, headers: &[(&'static str, u64)]) -> NumberedConfiguration {
        let mut metadata = MetadataMap::new();
        for &(name, value) in headers {
            metadata.insert(name, value.into());
        }

        let options = CallOptions::replace()
            .with_metadata(metadata)
            .with_timeout(SECOND);
        NumberedConfiguration::new(self.0.configuration()).with_options(options)
    }

    fn send(&self, token: u64, message: Request) {
        let service = self.with(&[("token", token)]);
        service.multicast_stream(message).detach();
    }

    fn lost(&self) -> u64 {
        self.0.nodes().next().unwrap().lost_messages()
    }

    fn delivery_failure(&self) -> Option<Code> {
        let node = self.0.status().nodes.remove(0);
        node.delivery_failure.map(|failure| failure.status.code())
    }

    async fn confirm_all(&self) {
        let confirmed = self.0.shutdown(60 * SECOND).await;
        confirmed.expect("no message is lost");
    }
}

/// Asserts that `replica` has handled no message twice, and that the others count as lost.
fn assert_at_most_once(replica: &Replica, client: &Client, sent: u64) {
    let numbers = replica.numbers();
    assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
    assert!(numbers.len() as u64 + client.lost() >= sent, "{numbers:?}");
}

#[tokio::test(start_paused = true)]
async fn proxy_that_ends_the_call_causes_no_duplicates() {
    for seed in 0..12 {
        let mut random = fastrand::Rng::with_seed(seed);
        let codes = [Code::Unauthenticated, Code::PermissionDenied, Code::Aborted];
        let status = Status::new(random.choice(codes).unwrap(), "ended by the proxy");
        let time = random.u32(..80) * MS;

        let replica = Replica::new();
        let edit = move |response| ended(response, time, &status);
        let client = replica.client(edit).await;
        for number in 0..100 {
            client.send(1, request(number));
            sleep(MS).await;
        }

        sleep(SECOND).await;
        assert_at_most_once(&replica, &client, 100);
    }
}

#[tokio::test(start_paused = true)]
async fn proxy_that_drops_the_last_receipt_causes_no_duplicates() {
    let replica = Replica::new();
    let edit = |response| without_late_reports(response, 50 * MS);
    let client = replica.client(edit).await;

    for number in 0..100 {
        if number == 90 {
            replica.expire_tokens_below(2);
        }
        client.send(2.min(number + 1), request(number));
        sleep(MS).await;
    }

    sleep(SECOND).await;
    assert_at_most_once(&replica, &client, 100);
}

#[tokio::test(start_paused = true)]
async fn each_message_of_several_users_runs_under_its_own_token_and_in_order() {
    for seed in 0..8 {
        let mut random = fastrand::Rng::with_seed(seed);
        let replica = Replica::new();
        replica.expire_tokens_below(0);
        let client = replica.client(unchanged).await;

        // The user 0 sends no token.
        let sent: Vec<(u64, u64)> = (0..200).map(|number| (number, random.u64(..3))).collect();
        for &(number, user) in &sent {
            let headers = Vec::from_iter((user > 0).then_some(("token", user)));
            client
                .with(&headers)
                .multicast_stream(request(number))
                .detach();
            if random.u8(..10) == 0 {
                sleep(random.u32(..100) * MS).await;
            }
        }

        client.confirm_all().await;
        assert_eq!(replica.handled(), sent, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn trace_headers_open_no_further_stream() {
    let replica = Replica::new();
    let calls = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&calls);
    let count = move |response| {
        counted.fetch_add(1, Ordering::SeqCst);
        response
    };
    let client = replica.client(count).await;

    for number in 0..10 {
        let headers = [
            ("token", 1),
            ("traceparent", number),
            ("tracestate", number),
            ("x-b3-spanid", number),
        ];
        let service = client.with(&headers[..1 + number as usize % 4]);
        service.multicast_stream(request(number)).detach();
        sleep(SECOND).await;
    }

    client.confirm_all().await;
    assert_eq!(replica.numbers(), Vec::from_iter(0..10));
    assert_eq!(calls.load(Ordering::SeqCst), 1);
}

#[tokio::test(start_paused = true)]
async fn stall_on_an_aged_connection_loses_no_message_while_the_token_changes() {
    let replica = Replica::new();
    let service = closure_replica::service({
        let replica = replica.clone();
        move |context, request| replica.clone().handle(context, request)
    });
    let server = Server::new(service).max_connection_age(2 * SECOND);
    let servers = Servers::start([(server, Link::new().with_delay(5 * MS))]);
    let client = Client(
        servers
            .client()
            .transport(Transport::Grpc)
            .connect()
            .await
            .unwrap(),
    );

    // The handler of message 300 stalls for three timeouts of a message, across a GOAWAY.
    let sent: Vec<(u64, u64)> = (0..2000).map(|number| (number, 1 + number / 50)).collect();
    for &(number, token) in &sent {
        match number {
            300 => client.send(token, wish(number, Wish::Wait)),
            _ => client.send(token, request(number)),
        }
        if number == 900 {
            replica.gate.open();
        }
        sleep(5 * MS).await;
    }

    client.confirm_all().await;
    assert_eq!(replica.handled(), sent);
}

#[tokio::test(start_paused = true)]
async fn awaited_messages_with_a_token_each_meet_backpressure_instead_of_a_limit() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;

    for number in 0..4500 {
        let service = client.with(&[("token", 1 + number)]);
        let service = service.with_options(CallOptions::inherit().with_timeout(60 * SECOND));
        service.multicast_stream(request(number)).await.unwrap();
    }

    client.confirm_all().await;
    assert_eq!(replica.numbers(), Vec::from_iter(0..4500));
}

#[tokio::test(start_paused = true)]
async fn delivery_continues_while_tokens_change_faster_than_the_round_trip() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;

    // The round trip allows 100 changes per second, and the streams reach their limit after 5 s.
    let mut handled = 0;
    for period in 0..7 {
        for number in 2500 * period..2500 * (period + 1) {
            client.send(1 + number % 2, request(number));
            sleep(2 * MS).await;
        }

        let before = std::mem::replace(&mut handled, replica.numbers().len());
        assert!(handled - before >= 450, "period {period}");
    }

    sleep(60 * SECOND).await;
    assert_at_most_once(&replica, &client, 7 * 2500);
}

#[tokio::test(start_paused = true)]
async fn closing_the_manager_counts_the_waiting_messages_as_lost() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;
    let node = client.0.nodes().next().unwrap();
    client.send(1, wish(0, Wish::Wait));
    (1..10).for_each(|number| client.send(2, request(number)));
    sleep(100 * MS).await;

    client.0.close();
    sleep(SECOND).await;
    assert_eq!(node.lost_messages(), 10);
}

#[tokio::test(start_paused = true)]
async fn message_does_not_get_the_token_of_a_cancelled_one() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;
    let expiring = CallOptions::inherit().with_timeout(Duration::ZERO);
    let cancelled = client.with(&[("token", 1)]).with_options(expiring);
    let cancelled = cancelled.multicast_stream(request(0));
    cancelled.await.expect_err("it expires");
    sleep(SECOND).await;

    client.send(2, request(1));
    client.confirm_all().await;
    assert_eq!(replica.handled(), [(1, 2)]);
}

#[tokio::test(start_paused = true)]
async fn only_the_messages_with_expired_tokens_are_lost() {
    for (expired, stall) in [(1, 100 * MS), (5, 2 * HANDLER_TIMEOUT), (40, 100 * MS)] {
        let replica = Replica::new();
        let client = replica.client(unchanged).await;
        client.send(1, wish(0, Wish::Wait));
        sleep(stall).await;
        for number in 1..100 {
            client.send(1 + number, request(number));
        }
        sleep(100 * MS).await;

        let lost_before = client.lost();
        replica.expire_tokens_below(2 + expired);
        replica.gate.open();
        sleep(10 * SECOND).await;

        assert_eq!(client.lost() - lost_before, expired);
        assert_eq!(replica.numbers()[1..], Vec::from_iter(1 + expired..100));
    }
}

#[tokio::test(start_paused = true)]
async fn refusal_of_traced_messages_is_a_delivery_failure_that_no_success_clears() {
    for code in [Code::Unauthenticated, Code::PermissionDenied] {
        let mut replica = Replica::new();
        replica.refusal = Status::new(code, "the token has expired");
        let client = replica.client(unchanged).await;
        let send_with_token = async |token| {
            for number in 0..100 {
                let service = client.with(&[("token", token), ("traceparent", number)]);
                service.multicast_stream(request(number)).detach();
                sleep(MS).await;
            }
        };
        send_with_token(1).await;
        assert_eq!(client.delivery_failure(), None);

        replica.expire_tokens_below(2);
        send_with_token(1).await;
        assert_eq!(client.delivery_failure(), Some(code));

        sleep(SECOND).await;
        send_with_token(2).await;
        sleep(SECOND).await;
        assert_eq!(replica.handled().pop(), Some((99, 2)));
        assert_eq!(client.delivery_failure(), Some(code));
    }
}

#[tokio::test(start_paused = true)]
async fn change_of_token_is_no_delivery_failure() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;
    replica.expire_ahead_of_backlog(&client, 10).await;

    sleep(SECOND).await;
    assert_eq!(replica.numbers(), Vec::from_iter(0..10));
    assert_eq!(client.delivery_failure(), None);
}

#[tokio::test(start_paused = true)]
async fn multicasts_fail_if_the_node_has_died_after_a_late_handler() {
    let replica = Replica::new();
    let servers = Servers::start([(replica.router(), Link::new())]);
    let builder = servers.client().transport(Transport::Grpc);
    let client = Client(builder.connect().await.unwrap());
    client.send(1, wish(0, Wish::Wait));
    sleep(2 * HANDLER_TIMEOUT).await;

    servers.kill(NodeId::new(1));
    sleep(SECOND).await;

    let service = client.with(&[("token", 1)]);
    for number in 1..=10 {
        let sent = service.multicast_stream(request(number)).await;
        sent.expect_err("the node is dead");
    }
}

#[tokio::test(start_paused = true)]
async fn messages_with_a_fresh_token_outlast_a_late_handler() {
    for checks_in_admit in [true, false] {
        let mut replica = Replica::new();
        replica.checks_in_admit = checks_in_admit;
        let client = replica.client(unchanged).await;
        client.send(1, wish(0, Wish::Wait));
        sleep(2 * HANDLER_TIMEOUT).await;

        replica.expire_tokens_below(2);
        for number in 1..50 {
            client.send(2, request(number));
            sleep(SECOND).await;
        }
        assert_eq!(replica.numbers(), [0]);

        replica.gate.open();
        sleep(SECOND).await;
        assert_eq!(replica.numbers(), Vec::from_iter(0..50));
        assert_eq!(client.lost(), 1, "only the timeout counts");
    }
}

#[tokio::test(start_paused = true)]
async fn next_stream_starts_after_a_handler_that_has_timed_out() {
    let replica = Replica::new();
    let client = replica.client(unchanged).await;
    client.send(1, wish(0, Wish::Wait));
    client.send(2, request(1));
    sleep(2 * HANDLER_TIMEOUT).await;

    replica.expire_tokens_below(2);
    replica.gate.open();
    sleep(SECOND).await;
    assert_eq!(replica.handled(), [(0, 1), (1, 2)]);
}

/// Handles each entry as a message that waits for the gate.
impl OneWayReplica for Replica {
    async fn append_in_order(&self, context: &Context, entry: Entry) {
        let message = wish(entry.text.len() as u64, Wish::Wait);
        self.clone().handle(context.clone(), message).await.unwrap();
    }

    async fn append(&self, _: &Context, _: Entry) {}

    async fn append_per_node(&self, _: &Context, _: Entry) {}

    async fn append_in_order_per_node(&self, _: &Context, _: Entry) {}

    async fn append_to(&self, _: &Context, _: Entry) {}

    async fn notify(&self, _: &Context, _: Entry) {}
}

#[tokio::test(start_paused = true)]
async fn large_messages_behind_a_late_handler_meet_backpressure_at_the_queue_limit() {
    const MESSAGE_BYTES: usize = 3 << 20;
    let replica = Replica::new();
    let service = OneWayReplicaServer::new(replica.clone()).timeout(HANDLER_TIMEOUT);
    let servers = Servers::start([(Router::from(service), Link::new())]);
    let builder = servers.client().transport(Transport::Grpc);
    let manager = builder.connect().await.unwrap();

    let service = OneWayConfiguration::new(manager.configuration());
    let send = |token, bytes| {
        let options = CallOptions::replace().with_metadata(with_token(token));
        let service = service.with_options(options.with_timeout(SECOND));
        let text = "x".repeat(bytes);
        service.append_in_order(Entry { text })
    };
    send("1", 0).await.unwrap();
    sleep(2 * HANDLER_TIMEOUT).await;

    // The default limit is 64 MiB, and it covers all waiting streams.
    for _ in 0..21 {
        send("2", MESSAGE_BYTES).await.unwrap();
    }
    for token in ["2", "3"] {
        send(token, MESSAGE_BYTES)
            .await
            .expect_err("there is no room");
    }

    replica.gate.open();
    sleep(SECOND).await;
    assert_eq!(replica.handled()[1..], [(MESSAGE_BYTES as u64, 2); 21]);
}
