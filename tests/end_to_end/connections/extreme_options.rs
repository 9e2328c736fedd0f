//! Every duration and size option at zero and at its maximum, on a link with a delay.

use std::cell::Cell;
use std::sync::Once;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::{
    Backoff, CallOptions, ManagerBuilder, NodeId, Server, Thrifty, Transport, testing,
};
use tests::network::Network;
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::{Cluster, request};
use tests::{on_both, sample};
use tokio::time::{sleep, timeout};

const MINUTE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
enum Setter {
    Client(fn(ManagerBuilder, Duration, usize) -> ManagerBuilder),
    Server(fn(Server, Duration, usize) -> Server),
    Limits(fn(StreamLimits, Duration, usize) -> StreamLimits),
    Hedge(fn(Thrifty, Duration, usize) -> Thrifty),
    CallTimeout,
    HandlerTimeout,
}

/// Options with which calls succeed at both extremes.
const ALWAYS_USABLE: &[Setter] = &[
    Setter::Client(|it, time, _| it.connect_timeout(time)),
    Setter::Client(|it, time, _| it.keep_alive(time, time)),
    Setter::Client(|it, time, _| it.keep_alive(MINUTE / 10, time)),
    Setter::Client(|it, time, _| it.stream_keep_alive(time)),
    Setter::Client(|it, _, size| it.window_size(size)),
    Setter::Server(|it, _, size| it.window_size(size)),
    Setter::Client(|it, time, _| it.backoff(Backoff::new(time, time))),
    Setter::Client(|it, _, size| it.straggler_limit(size)),
    Setter::Client(|it, time, _| it.max_lag(time)),
    Setter::Client(|it, _, size| it.one_way_limit(size)),
    Setter::Client(|it, _, size| it.queue_limit(size, size)),
    Setter::Client(|it, _, size| it.reply_limit(size, size)),
    Setter::Server(|it, time, _| it.keep_alive(time, time)),
    Setter::Server(|it, time, _| it.keep_alive(MINUTE / 10, time)),
    Setter::Server(|it, time, _| it.handshake_timeout(time)),
    Setter::Server(|it, time, _| it.grace(time)),
    Setter::Limits(|it, time, _| it.stall_timeout(time)),
    Setter::Limits(|it, _, size| it.handlers(size)),
    Setter::Limits(|it, _, size| it.backlog(size, size)),
    Setter::Limits(|it, _, size| it.peer_backlog_bytes(size)),
    Setter::Limits(|it, _, size| it.replies(size, size)),
    Setter::Limits(|it, _, size| it.peer_reply_bytes(size)),
    Setter::Limits(|it, _, size| it.streams_per_peer(size)),
    Setter::Limits(|it, _, size| it.streams_per_address(size)),
    Setter::Hedge(|it, time, _| it.hedge_after(time)),
    Setter::Hedge(|it, time, _| it.hedge_at_percentile(0.5, time)),
    Setter::Hedge(|it, _, size| it.hedge_budget(size as f64, size as u32)),
];

/// Options for which zero means that no call is allowed.
const ZERO_REJECTS: &[Setter] = &[
    Setter::Client(|it, _, size| it.max_header_size(size)),
    Setter::Client(|it, _, size| it.max_message_size(size)),
    Setter::Server(|it, _, size| it.max_message_size(size)),
    Setter::Server(|it, _, size| it.max_connections(size)),
    Setter::Client(|it, time, _| it.default_timeout(time).admission_control()),
    Setter::CallTimeout,
    Setter::HandlerTimeout,
];

/// Makes calls before and after an idle period and a shutdown. Returns the first error before the
/// shutdown.
async fn exercise(
    transport: Transport,
    setter: Setter,
    time: Duration,
    size: usize,
) -> Result<(), String> {
    let mut service = Cluster::start(0).service(1);
    if let Setter::HandlerTimeout = setter {
        service = service.timeout(time);
    }
    let router = gorums_runtime::server::Router::from(service);
    let systems = testing::systems(1, move |_| match setter {
        Setter::Server(set) => set(Server::new(router.clone()), time, size),
        Setter::Limits(set) => Server::new(router.clone().stream_limits(set(
            StreamLimits::new(),
            time,
            size,
        ))),
        _ => Server::new(router.clone()),
    });
    let systems = systems.await.expect("it starts");
    let (server, client) = (NodeId::new(1), NodeId::new(100));
    systems.slow(client, server, Duration::from_millis(10));
    systems.slow(server, client, Duration::from_millis(10));
    let mut builder = systems.client(client).transport(transport);
    if let Setter::Client(set) = setter {
        builder = set(builder, time, size);
    }
    let nodes = builder.connect_lazy().await.expect("valid").configuration();
    let options = match setter {
        Setter::CallTimeout => CallOptions::replace().with_timeout(time),
        Setter::Hedge(set) => CallOptions::replace().with_thrifty(&set(
            Thrifty::fastest(&nodes.majority()),
            time,
            size,
        )),
        _ => CallOptions::replace(),
    };
    let numbered = NumberedConfiguration::new(nodes).with_options(options);
    for size in [1, 100_000] {
        let call = numbered.aggregate(Request { size, ..request(1) });
        call.all().await.map_err(|error| error.to_string())?;
        let mut replies = numbered
            .watch(Request {
                size: 1,
                ..request(2)
            })
            .responses();
        while let Some((_, reply)) = replies.next().await {
            reply.map_err(|error| error.to_string())?;
        }
        numbered
            .multicast(request(3))
            .await
            .map_err(|error| error.to_string())?;
        sleep(MINUTE / 2).await;
    }
    systems.stop(server).await.expect("it stops");
    for _ in 0..3 {
        numbered
            .aggregate(request(4))
            .all()
            .await
            .expect_err("it has stopped");
    }
    Ok(())
}

/// Returns the number of panics on this thread since the first call, including those that tasks
/// have caught.
fn panics() -> usize {
    thread_local!(static PANICS: Cell<usize> = const { Cell::new(0) });
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            PANICS.set(PANICS.get() + 1);
            previous(info);
        }));
    });
    PANICS.get()
}

#[tokio::test(start_paused = true)]
async fn extreme_options_neither_panic_nor_hang_nor_break_calls() {
    on_both(async |transport| {
        let mut wrong = Vec::new();
        let setters = ALWAYS_USABLE.iter().chain(ZERO_REJECTS).enumerate();
        for (index, &setter) in sample(setters, 3) {
            for (time, size) in [(Duration::ZERO, 0), (Duration::MAX, usize::MAX)] {
                let before = panics();
                let outcome = timeout(10 * MINUTE, exercise(transport, setter, time, size)).await;
                let usable = size > 0 || index < ALWAYS_USABLE.len();
                if outcome.as_ref().map(Result::is_ok) != Ok(usable) || panics() > before {
                    wrong.push(format!("option {index} at {size}: {outcome:?}"));
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_with_the_longest_interval_may_be_polled_late() {
    let manager = Network::new(Transport::NodeStream)
        .manager(1)
        .connect_lazy()
        .await;
    let all = manager.expect("valid").configuration();
    let mut watch = all.watch(Duration::MAX, |all| all.first(usize::MAX));
    sleep(MINUTE).await;
    assert_eq!(watch.next().await, Some(Ok(all)));
}
