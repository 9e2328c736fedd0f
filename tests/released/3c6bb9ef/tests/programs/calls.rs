use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::tonic::{Request, Status};
use gorums_runtime::{Context, NodeId, ReplySink, Transport};
use ticker_gorums::{TickerConfiguration, TickerReplica, TickerReplicaServer};

const SECOND: Duration = Duration::from_secs(1);
const FIRST: NodeId = NodeId::new(1);

struct Replica;

impl TickerReplica for Replica {
    async fn poll(&self, ctx: &Context, tick: Tick) -> Result<Tick, Status> {
        ctx.cancelled().await;
        Ok(tick)
    }

    async fn share(&self, _: &Context, tick: Tick) -> Result<Tick, Status> {
        Ok(tick)
    }

    async fn follow(&self, _: &Context, last: Tick, ticks: ReplySink<Tick>) -> Result<(), Status> {
        let ticks = ticks.with_buffer_limit(4 * 1024);
        for number in 1..=last.number {
            tokio::time::sleep(SECOND).await;
            ticks.send(Tick { number }).await?;
        }
        Ok(())
    }
}

async fn connect(transport: Transport) -> TickerConfiguration {
    let servers = Servers::start((0..2).map(|_| (TickerReplicaServer::new(Replica).timeout(10 * SECOND), Link::new())));
    let manager = servers.client().transport(transport).connect().await.unwrap();
    TickerConfiguration::new(manager.configuration())
}

#[tokio::test(start_paused = true)]
async fn long_poll_answers_at_the_replica_timeout() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let node = connect(transport).await.node(FIRST).unwrap();
        assert_eq!(node.poll(Tick { number: 7 }).await.unwrap().number, 7);
    }
}

#[tokio::test(start_paused = true)]
async fn scatter_sends_each_node_its_own_request() {
    let ticker = connect(Transport::NodeStream).await;
    let replies = ticker.share(Tick::default(), |_, node| Some(Tick { number: node.get() })).all().await.unwrap();
    assert_eq!(replies.messages().map(|tick| tick.number).sum::<u32>(), 3);
}

#[tokio::test(start_paused = true)]
async fn feed_with_a_buffer_limit_is_complete() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let responses = connect(transport).await.follow(Tick { number: 5 }).responses();
        let ticks: Vec<Tick> = responses.map(|(_, tick)| tick).try_collect().await.unwrap();
        assert_eq!(ticks.len(), 10);
    }
}

#[tokio::test(start_paused = true)]
async fn download_outlives_the_timeout_of_a_tonic_client() {
    let node = connect(Transport::NodeStream).await.node(FIRST).unwrap();
    let mut request = Request::new(Tick { number: 5 });
    request.set_timeout(2 * SECOND);

    let response = node.client().follow(request).await.unwrap();
    let ticks: Vec<Tick> = response.into_inner().try_collect().await.unwrap();
    assert_eq!(ticks.len(), 5);
}
