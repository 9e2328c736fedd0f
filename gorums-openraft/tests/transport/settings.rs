//! The Raft and status services, under the settings of a user's manager and server.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::try_join_all;
use gorums_runtime::interceptors::{
    AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor,
};
use gorums_runtime::server::Router;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::codec::CompressionEncoding::{Gzip, Zstd};
use gorums_runtime::tonic::metadata::MetadataValue;
use gorums_runtime::{Context, ManagerBuilder, MethodDescriptor};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, Setup, TRANSPORTS};
use crate::network::Network;
use crate::{Result, SECOND};

const SMALL_MESSAGE_BYTES: usize = 4096;

/// An interceptor that adds a token at a client, and demands the token at a server.
pub(crate) struct Token;

impl ClientInterceptor for Token {
    fn start(
        &self,
        call: &mut ClientCall<'_>,
    ) -> std::result::Result<Option<Box<dyn CallWatch>>, Status> {
        let token = MetadataValue::from_static("secret");
        call.metadata_mut().insert("token", token);
        Ok(None)
    }
}

impl ServerInterceptor for Token {
    fn admit_client(&self, _: &Context) -> std::result::Result<(), Status> {
        Ok(())
    }

    fn admit(&self, _: &MethodDescriptor, context: &Context) -> std::result::Result<(), Status> {
        if context.metadata().contains_key("token") {
            return Ok(());
        }
        Err(Status::permission_denied("the call needs a token"))
    }
}

/// Sends a snapshot, entries, a forwarded write, votes and a status query on both transports.
async fn check_all_calls(
    configure_manager: fn(ManagerBuilder) -> ManagerBuilder,
    configure_router: fn(Router) -> Router,
) -> Result {
    for transport in TRANSPORTS {
        let configure = move |manager| configure_manager(manager).transport(transport);
        let cluster = Cluster::new()
            .rare_heartbeats()
            .configure(move |_, system| system.manager(configure))
            .configure_router(configure_router)
            .one_voter(Setup::default())
            .await?;

        let text = "a".repeat(SMALL_MESSAGE_BYTES / 2);
        for _ in 0..4 {
            cluster.put(1, &text).await?;
        }
        cluster.compact(1).await?;
        cluster.add_learner(2, 2).await?;
        sleep(SECOND).await;

        let operator = configure(cluster.client()).connect().await?;
        let status = ClusterStatus::query(&operator.configuration(), SECOND).await;
        assert!(status.is_healthy(), "{transport:?}: {status}");

        cluster.grow().await?;
        cluster.put(2, &text).await?;
        cluster.kill(1).await?;
        sleep(5 * SECOND).await;
        cluster.put(3, "last").await?;
        assert_eq!(cluster.records(2).await?.len(), 7, "{transport:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn services_work_with_the_managers_compression() -> Result {
    check_all_calls(
        |manager| manager.send_compressed(Gzip).accept_compressed(Gzip),
        |router| router,
    )
    .await?;
    check_all_calls(|manager| manager.send_compressed(Zstd), |router| router).await
}

#[tokio::test(start_paused = true)]
async fn services_work_with_a_small_message_size() -> Result {
    check_all_calls(
        |manager| manager.max_message_size(SMALL_MESSAGE_BYTES),
        |router| router.max_message_size(SMALL_MESSAGE_BYTES),
    )
    .await
}

#[tokio::test(start_paused = true)]
async fn services_work_with_a_token_that_the_members_have() -> Result {
    check_all_calls(
        |manager| manager.intercept(Token),
        |router| router.intercept(Token),
    )
    .await
}

/// An interceptor that delays every other call, as a busy thread would.
#[derive(Default)]
struct Jitter(AtomicBool);

impl ServerInterceptor for Jitter {
    fn admit_client(&self, _: &Context) -> std::result::Result<(), Status> {
        Ok(())
    }

    async fn intercept(
        &self,
        call: ServerCall,
        next: Next<'_>,
    ) -> std::result::Result<AnyMessage, Status> {
        if self.0.fetch_not(Ordering::Relaxed) {
            sleep(SECOND / 200).await;
        }
        next.run(call).await
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_writes_succeed_although_handlers_start_out_of_order() -> Result {
    for transport in TRANSPORTS {
        let cluster = Cluster::new()
            .transport(transport)
            .configure_router(|router| router.intercept(Jitter::default()))
            .one_voter(Setup::default())
            .await?;
        cluster.grow().await?;

        let write = async |number: u32| {
            sleep(number * SECOND / 500).await;
            cluster.put(1, "text").await
        };
        try_join_all((0..20).map(write)).await?;
    }
    Ok(())
}

/// The writer's pauses let each commit be announced alone. Some entries overtake the announcement.
#[tokio::test(start_paused = true)]
async fn lone_write_needs_one_round_trip() -> Result {
    let round_trip = SECOND / 20;
    for transport in TRANSPORTS {
        let mut cluster = Cluster::new()
            .rare_heartbeats()
            .transport(transport)
            .configure_router(|router| router.intercept(Jitter::default()));
        cluster.network = Network::with_round_trip(round_trip);
        let cluster = cluster.three_voters(Setup::default()).await?;
        sleep(SECOND).await;

        for number in 0..40 {
            timeout(round_trip * 3 / 2, cluster.put(1, "text")).await??;
            sleep(number % 8 * SECOND / 1000).await;
        }
        for id in [2, 3] {
            assert_eq!(cluster.records(id).await?.len(), 41, "{transport:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_token_that_the_members_lack() -> Result {
    for transport in TRANSPORTS {
        let cluster = Cluster::new()
            .transport(transport)
            .configure_router(|router| router.intercept(Token))
            .one_voter(Setup::default())
            .await?;
        cluster.add_learner(2, 2).await?;
        sleep(SECOND).await;

        let operator = cluster.client().intercept(Token).connect().await?;
        let status = ClusterStatus::query(&operator.configuration(), SECOND).await;
        let report = status.to_string();
        assert!(report.contains("the call needs a token"), "{report}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_snapshot_that_exceeds_only_the_servers_limit() -> Result {
    let cluster = Cluster::new()
        .rare_heartbeats()
        .configure_router(|router| router.max_message_size(SMALL_MESSAGE_BYTES))
        .one_voter(Setup::default())
        .await?;
    cluster.put(1, &"a".repeat(2 * SMALL_MESSAGE_BYTES)).await?;
    cluster.compact(1).await?;
    cluster.add_learner(2, 2).await?;
    cluster.assert_problem("cannot replicate to node 2").await
}
