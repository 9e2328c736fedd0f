//! The messages of a streaming multicast are separate calls, with their own tokens and timeouts.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::stream;
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Context, Manager, ManagerBuilder, Transport};
use tests::guard::{Admit, Check, Intercept, SECRET, SendToken, check_token, token, with_token};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, Event, request, wish};
use tests::{MS, SECOND, on_both, sample};
use tokio::time::{Instant, sleep};
use tonic::client::Grpc;
use tonic::{Code, Status};

const MESSAGES: u64 = 300;

/// The one-way delay of the link.
const DELAY: Duration = Duration::from_millis(5);

const TOKEN_LIFETIME: Duration = Duration::from_secs(1);

/// Serves `router`, and returns the builder of its client.
fn client_of(router: Router, transport: Transport) -> ManagerBuilder {
    let servers = Servers::start([(router, Link::new().with_delay(DELAY))]);
    servers.client().transport(transport)
}

/// Sends the messages `0..MESSAGES` at an `interval`, and waits for their outcomes.
async fn send_all(manager: &Manager, interval: Duration) {
    let service = NumberedConfiguration::new(manager.configuration());
    for number in 0..MESSAGES {
        service.multicast_stream(request(number)).detach();
        sleep(interval).await;
    }
    sleep(SECOND).await;
}

fn lost(manager: &Manager) -> u64 {
    manager.nodes().next().unwrap().lost_messages()
}

/// Returns a source of tokens, which renews its token ten times a second, and a check that refuses the expired ones with `code`.
fn expiring_tokens(code: Code) -> (impl Fn() -> String, impl Check) {
    let start = Instant::now();
    let issue = move || (start.elapsed().as_millis() / 100 * 100).to_string();
    let check = move |context: &Context| {
        let issued = Duration::from_millis(token(context).unwrap().parse().unwrap());
        if start.elapsed() > issued + TOKEN_LIFETIME {
            return Err(Status::new(code, "the token has expired"));
        }
        Ok(())
    };
    (issue, check)
}

/// Sends each message with a fresh token, to each kind of guard. Returns the fewest messages that
/// were handled.
async fn handled_with_fresh_tokens(transport: Transport, interval: Duration) -> u64 {
    let mut fewest = MESSAGES;
    let codes = [Code::Unauthenticated, Code::PermissionDenied];
    let guards = codes.map(|code| [(code, true), (code, false)]);
    for (code, is_in_admit) in sample(guards.concat(), 3) {
        let mut cluster = Cluster::start(0);
        let router = Router::from(cluster.service(1).timeout(TOKEN_LIFETIME / 2));
        let (issue, check) = expiring_tokens(code);
        let router = if is_in_admit {
            router.intercept(Admit(check))
        } else {
            router.intercept(Intercept(check))
        };

        let builder = client_of(router, transport).intercept(SendToken(issue));
        let manager = builder.connect().await.unwrap();
        send_all(&manager, interval).await;

        let handled = cluster.began_at(1);
        assert!(handled.is_sorted(), "{handled:?}");
        let handled = handled.len() as u64;
        assert_eq!(handled + lost(&manager), MESSAGES, "{code}, {is_in_admit}");
        fewest = fewest.min(handled);
    }
    fewest
}

#[tokio::test(start_paused = true)]
async fn messages_with_fresh_tokens_are_all_handled() {
    on_both(async |transport| {
        let handled = handled_with_fresh_tokens(transport, 50 * MS).await;
        assert_eq!(handled, MESSAGES);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stream_that_never_pauses_loses_nothing_when_its_token_is_renewed() {
    // The round trip is longer than the interval between the messages.
    let handled = handled_with_fresh_tokens(Transport::Grpc, 6 * MS).await;
    assert_eq!(handled, MESSAGES);
}

/// An interceptor that makes each message take 10 ms.
struct Slow;

impl ServerInterceptor for Slow {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        sleep(10 * MS).await;
        next.run(call).await
    }
}

#[tokio::test(start_paused = true)]
async fn backlog_is_handled_once_and_in_order_although_admit_sees_tokens_expire() {
    for seed in 0..8 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut cluster = Cluster::start(0);
        let (issue, check) = expiring_tokens(Code::Unauthenticated);
        let router = cluster.router(1).intercept(Admit(check)).intercept(Slow);
        let builder = client_of(router, Transport::Grpc).intercept(SendToken(issue));
        let manager = builder.connect().await.unwrap();

        // Each burst arrives before the previous one is handled, and waits for less than a token's
        // lifetime.
        let service = NumberedConfiguration::new(manager.configuration());
        let mut sent = 0;
        while sent < MESSAGES {
            let burst = random.u32(1..30);
            for _ in 0..burst {
                service.multicast_stream(request(sent)).detach();
                sent += 1;
            }
            sleep(burst * 9 * MS).await;
        }

        let confirmed = manager.shutdown(10 * SECOND).await;
        assert!(confirmed.is_ok(), "seed {seed}: {confirmed:?}");
        assert_eq!(cluster.began_at(1), Vec::from_iter(0..sent), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn revoked_callers_messages_do_not_pass_under_a_later_token() {
    on_both(async |transport| {
        let revoked_at = Instant::now() + 100 * MS;
        let check = move |context: &Context| {
            if token(context) == Some("revoked") && Instant::now() >= revoked_at {
                return Err(Status::unauthenticated("revoked"));
            }
            Ok(())
        };
        let mut cluster = Cluster::start(0);
        let router = cluster.router(1).intercept(Admit(check)).intercept(Slow);
        let manager = client_of(router, transport).connect().await.unwrap();

        let service = NumberedConfiguration::new(manager.configuration());
        let send = |token, number| {
            let service =
                service.with_options(CallOptions::replace().with_metadata(with_token(token)));
            service.multicast_stream(request(number))
        };
        send("revoked", 0).detach();
        sleep(50 * MS).await;
        for number in 1..100 {
            send("revoked", number).detach();
            // A cancelled message must not shift the others towards the later token.
            drop(send("revoked", 1000));
        }
        send(SECRET, 100).detach();
        sleep(10 * SECOND).await;

        let handled = cluster.began_at(1);
        assert!(handled.contains(&0), "{handled:?}");
        let is_revoked = |number| (10..100).contains(number);
        assert!(!handled.iter().any(is_revoked), "{handled:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn refused_stream_of_a_standard_client_fails_even_without_messages() {
    let cluster = Cluster::start(0);
    let router = cluster.router(1).intercept(Admit(check_token));
    let manager = client_of(router, Transport::Grpc).connect().await.unwrap();
    let mut client = Grpc::new(manager.nodes().next().unwrap().channel());

    for messages in [vec![], vec![request(1)]] {
        client.ready().await.unwrap();
        let path = "/numbered.Numbered/MulticastStream".parse().unwrap();
        let messages = tonic::Request::new(stream::iter(messages));
        let codec = ProstCodec::<Request, ()>::default();

        let reply = client.client_streaming(messages, path, codec).await;
        assert_eq!(reply.unwrap_err().code(), Code::PermissionDenied);
    }
}

#[tokio::test(start_paused = true)]
async fn admit_is_asked_once_for_each_message() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let quota = refusing(Code::PermissionDenied, |checks| checks >= MESSAGES);
        let router = cluster.router(1).intercept(Admit(quota));
        let (issue, _) = expiring_tokens(Code::Ok);
        let builder = client_of(router, transport).intercept(SendToken(issue));
        let manager = builder.connect().await.unwrap();

        send_all(&manager, 100 * MS).await;
        assert_eq!(cluster.began_at(1), Vec::from_iter(0..MESSAGES));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn fresh_token_is_sent_after_a_handlers_timeout() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let (issue, check) = expiring_tokens(Code::Unauthenticated);
        let router = Router::from(cluster.service(1).timeout(SECOND)).intercept(Intercept(check));
        let builder = client_of(router, transport).intercept(SendToken(issue));
        let manager = builder.connect().await.unwrap();

        let service = NumberedConfiguration::new(manager.configuration());
        for message in [wish(0, Wish::Cancelled), request(1)] {
            service.multicast_stream(message).detach();
            sleep(10 * SECOND).await;
        }
        assert_eq!(cluster.began_at(1), [0, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn message_with_a_bad_token_does_not_spoil_the_later_ones() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let router = cluster.router(1).intercept(Intercept(check_token));
        let manager = client_of(router, transport).connect().await.unwrap();
        let service = NumberedConfiguration::new(manager.configuration());

        for (number, token) in (0..).zip([SECRET, "bad", SECRET, "bad", SECRET]) {
            let service =
                service.with_options(CallOptions::replace().with_metadata(with_token(token)));
            service.multicast_stream(request(number)).detach();
            sleep(SECOND).await;
        }
        assert_eq!(cluster.began_at(1), [0, 2, 4]);
    })
    .await;
}

/// Returns a check that fails with `code` while `refuses` accepts the number of earlier checks.
fn refusing(code: Code, refuses: fn(u64) -> bool) -> impl Check {
    let checks = AtomicU64::new(0);
    move |_: &Context| {
        if refuses(checks.fetch_add(1, Ordering::SeqCst)) {
            return Err(Status::new(code, "refused"));
        }
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn occasional_refusals_lose_no_other_message_of_a_busy_stream() {
    let guards: [fn(Router) -> Router; 3] = [
        |router| {
            let access_list = refusing(Code::PermissionDenied, |checks| checks % 10 == 5);
            router.intercept(Admit(access_list))
        },
        |router| {
            let rate_limit = refusing(Code::ResourceExhausted, |checks| checks % 10 == 5);
            router.intercept(Admit(rate_limit))
        },
        |router| {
            let access_list = refusing(Code::PermissionDenied, |checks| checks % 10 == 5);
            router.intercept(Intercept(access_list))
        },
    ];

    on_both(async |transport| {
        for guard in guards {
            let mut cluster = Cluster::start(0);
            let (issue, _) = expiring_tokens(Code::Ok);
            let builder = client_of(guard(cluster.router(1)), transport);
            let manager = builder.intercept(SendToken(issue)).connect().await.unwrap();
            send_all(&manager, MS).await;

            assert_eq!(cluster.began_at(1).len() as u64, MESSAGES - MESSAGES / 10);
            assert_eq!(lost(&manager), MESSAGES / 10);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn revocation_stops_the_later_messages_of_an_open_stream() {
    on_both(async |transport| {
        let revoked_at = Instant::now() + SECOND;
        let check = move |_: &Context| {
            if Instant::now() >= revoked_at {
                return Err(Status::unauthenticated("revoked"));
            }
            Ok(())
        };
        let mut cluster = Cluster::start(0);
        let router = cluster.router(1).intercept(Admit(check));
        let manager = client_of(router, transport).connect().await.unwrap();

        let service = NumberedConfiguration::new(manager.configuration());
        for number in 0..10 {
            service.multicast_stream(request(number)).detach();
            sleep(400 * MS).await;
        }
        assert_eq!(cluster.began_at(1), [0, 1, 2]);
        assert_eq!(lost(&manager), 7);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn released_handler_that_hangs_holds_up_its_stream_only_until_its_timeout() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let router = Router::from(cluster.service(1).timeout(SECOND));
        let manager = client_of(router, transport).connect().await.unwrap();

        let service = NumberedConfiguration::new(manager.configuration());
        let hanging = wish(MESSAGES, Wish::Release);
        service.multicast_stream(hanging).detach();
        send_all(&manager, 10 * MS).await;
        assert_eq!(cluster.began_at(1)[1..], Vec::from_iter(0..MESSAGES));

        // The handler still runs to completion.
        cluster.gate.open();
        assert!(matches!(
            cluster.event().await,
            Event::Ended {
                number: MESSAGES,
                ..
            }
        ));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn new_metadata_does_not_let_a_message_overtake_a_late_handler() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(0);
        let router = Router::from(cluster.service(1).timeout(SECOND));
        let (issue, _) = expiring_tokens(Code::Ok);
        let builder = client_of(router, transport).intercept(SendToken(issue));
        let manager = builder.connect().await.unwrap();

        let service = NumberedConfiguration::new(manager.configuration());
        for message in [request(0), wish(1, Wish::Wait), request(2)] {
            service.multicast_stream(message).detach();
            sleep(2 * SECOND).await;
        }
        assert_eq!(cluster.began_at(1), [0, 1]);

        cluster.gate.open();
        sleep(SECOND).await;
        assert_eq!(cluster.began_at(1), [2]);
    })
    .await;
}
