//! The reply streams that remain after their call is decided.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Context, Transport};
use tests::closure_replica::service;
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::{MS, SECOND, on_both, soon};
use tokio::time::{sleep, timeout};

/// The numbers of handlers that have sent their first reply, were cancelled, and have finished.
#[derive(Default)]
struct Handlers {
    replied: AtomicUsize,
    cancelled: AtomicUsize,
    finished: AtomicUsize,
}

impl Handlers {
    fn counts(&self) -> [usize; 3] {
        [&self.replied, &self.cancelled, &self.finished].map(|it| it.load(Ordering::Relaxed))
    }

    async fn work(&self, ctx: Context, length: Duration) {
        self.replied.fetch_add(1, Ordering::Relaxed);
        ctx.release();

        let count = match timeout(length, ctx.cancelled()).await {
            Ok(()) => &self.cancelled,
            Err(_) => &self.finished,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }
}

/// Starts three replicas whose streams last for `length` after their only reply. The first two
/// reply together, and the third is far away.
async fn start(transport: Transport, length: Duration) -> (NumberedConfiguration, Arc<Handlers>) {
    let handlers = Arc::new(Handlers::default());
    let servers = Servers::start([MS, MS, 100 * MS].map(|delay| {
        let handlers = Arc::clone(&handlers);
        let replica = service(move |ctx, _| {
            let handlers = Arc::clone(&handlers);
            async move {
                handlers.work(ctx, length).await;
                Ok(())
            }
        });
        (replica, Link::new().with_delay(delay))
    }));

    let manager = servers.client().transport(transport).connect().await;
    let nodes = manager.expect("all are up").configuration();
    (NumberedConfiguration::new(nodes), handlers)
}

#[tokio::test(start_paused = true)]
async fn endless_streams_are_cancelled_once_their_nodes_have_replied() {
    on_both(async |transport| {
        for case in 0..5 {
            let (numbered, handlers) = start(transport, 1000 * SECOND).await;
            let watch = numbered.watch(Request::default());
            let is_decided = match case {
                0 => watch.until_first_reply().majority().await.is_ok(),
                1 => watch.until_first_reply().first().await.is_ok(),
                2 => watch.until_first_reply().quorum(|_| Some(())).await.is_ok(),
                3 => watch.replies_so_far().quorum(|_| Some(())).await.is_ok(),
                _ => watch.until_first_reply().first().with_rest().await.is_ok(),
            };
            assert!(is_decided, "case {case}");

            sleep(SECOND).await;
            assert_eq!(handlers.counts(), [3, 3, 0], "case {case}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn watches_beyond_the_limit_on_handlers_get_their_replies() {
    on_both(async |transport| {
        let (numbered, _) = start(transport, 1000 * SECOND).await;
        for _ in 0..1100 {
            let watch = numbered.watch(Request::default()).until_first_reply();
            let watch = soon("a first reply", watch.majority().into_future());
            watch.await.expect("two reply");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn streams_finish_while_their_rest_is_read() {
    on_both(async |transport| {
        let (numbered, handlers) = start(transport, 2 * SECOND).await;
        let calls = (0..100).map(async |_| {
            let call = numbered.watch(Request::default()).until_first_reply();
            let (_, rest) = call.majority().with_rest().await.expect("two reply");
            assert_eq!(rest.count().await, 1);
        });
        futures::future::join_all(calls).await;
        assert_eq!(handlers.counts(), [300, 0, 300]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stragglers_of_whole_streams_finish() {
    on_both(async |transport| {
        let (numbered, handlers) = start(transport, 2 * SECOND).await;
        let call = numbered.watch(Request::default()).whole_streams();
        call.majority().await.expect("two are whole");

        sleep(SECOND).await;
        assert_eq!(handlers.counts(), [3, 0, 3]);
    })
    .await;
}
