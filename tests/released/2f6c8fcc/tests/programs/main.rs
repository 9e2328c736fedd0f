//! Programs that use the features added since 73e1716e.

mod mirror;
mod names;
mod public_items;

use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Cluster, Rng, Simulation};
use gorums_runtime::server::Router;
use gorums_runtime::status::{ClusterStatus, NodeState};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, Manager, ManagerBuilder, NodeId, System, testing};
use mirror::Text;
use mirror::mirror_gorums::{MirrorConfiguration, MirrorReplica, MirrorReplicaServer, methods};

const SECOND: Duration = Duration::from_secs(1);

fn text(bytes: usize) -> Text {
    Text { text: "x".repeat(bytes) }
}

struct Replica;

impl MirrorReplica for Replica {
    async fn echo(&self, _: &Context, request: Text) -> Result<Text, Status> {
        Ok(request)
    }

    async fn tell(&self, _: &Context, _: Text) {}
}

fn member(system: &System) -> Router {
    Router::new().add_replica(MirrorReplicaServer::new(Replica)).add_replica(system.status_service())
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_dead_member() {
    let (systems, third) = (testing::systems(3, member).await.unwrap(), NodeId::new(3));
    systems.connected().await;
    let manager = systems.client(NodeId::new(100)).connect().await.unwrap();
    let cluster = ClusterStatus::query(&manager.configuration(), SECOND).await;
    assert!(cluster.is_healthy(), "{cluster:#}");
    assert_eq!(cluster.answers()[&third].as_ref().unwrap().member, Some(third));

    systems.kill(third);
    tokio::time::sleep(60 * SECOND).await;
    let cluster = ClusterStatus::query(&manager.configuration(), SECOND).await;
    assert!(!cluster.is_healthy() && !cluster.problems().is_empty(), "{cluster}");
    assert!(cluster.answers()[&third].is_err());
    let states = Vec::from_iter(manager.status().nodes.iter().map(|it| it.state));
    assert_eq!(states, [NodeState::Up, NodeState::Up, NodeState::Down]);
}

#[tokio::test(start_paused = true)]
async fn handled_one_way_messages_are_not_lost_with_their_server() {
    let replicas = testing::replicas(1, |_| MirrorReplicaServer::new(Replica)).await.unwrap();
    MirrorConfiguration::new(replicas.configuration()).tell(text(1)).await.unwrap();
    tokio::time::sleep(SECOND).await;
    replicas.stop(NodeId::new(1));
    tokio::time::sleep(SECOND).await;
    assert_eq!(replicas.manager().status().nodes[0].lost_messages, 0);
}

#[test]
fn replies_iterate_with_their_nodes() {
    let (mut replies, node) = (testing::replies([7]), NodeId::new(1));
    assert_eq!(Vec::<(NodeId, &u8)>::from_iter(&replies), [(node, &7)]);
    assert_eq!(Vec::<(NodeId, &u8)>::from_iter(&mut replies), [(node, &7)]);
    assert_eq!(Vec::<(NodeId, u8)>::from_iter(replies), [(node, 7)]);
}

fn limited(manager: ManagerBuilder) -> ManagerBuilder {
    manager.max_message_size(100).default_timeout(SECOND)
}

#[tokio::test(start_paused = true)]
async fn cluster_applies_the_options_of_managers() {
    let cluster = Cluster::start_with(3, 0, limited, |system, _| member(system)).await.unwrap();
    let mirrors = MirrorConfiguration::new(cluster.systems().system(NodeId::new(1)).configuration());
    mirrors.echo(text(1)).majority().await.unwrap();
    mirrors.echo(text(200)).majority().await.unwrap_err();
}

struct Reader(MirrorConfiguration);

impl Client for Reader {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, _: u64, _: &mut Rng) -> Self::Operation {
        Operation::Read(())
    }

    async fn perform(&mut self, _: &Self::Operation) -> Option<Self::Outcome> {
        self.0.echo(text(200)).majority().await.unwrap_err();
        Some(Outcome::Read(self.0.echo(text(1)).majority().await.ok()?.take_first()?.text.len() as u64))
    }
}

#[test]
fn simulator_takes_labels_and_the_options_of_managers() {
    Simulation::seeds(0..1, |_| {
        let reader = |manager: Manager| Reader(MirrorConfiguration::new(manager.configuration()));
        Simulation::new(3, |system, _| member(system), Clients::new(1, reader).model(Registers::new(1)))
            .client_managers(limited)
            .replica_managers(limited)
            .label::<methods::Echo>(|request| request.text.clone())
    });
}
