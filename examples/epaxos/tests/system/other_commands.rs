//! A replica that has lost its state reuses instance numbers.

use std::sync::Arc;
use std::time::Duration;

use epaxos::proto::consensus_gorums::ConsensusConfiguration;
use epaxos::proto::map_gorums::MapConfiguration;
use epaxos::{Attributes, Client, Command, Commit, InstanceId, Member, Operation, Value};
use gorums_faults::{Cluster, Disk, simulate};
use gorums_runtime::NodeId;

/// The first replica leads a command in its instance 1, for which the others know another one.
#[test]
fn a_command_is_acknowledged_only_when_an_instance_holds_it() {
    let run = simulate(async {
        let start =
            |system: &_, disk: Disk| Member::new(system, disk.into()).expect("the disk is empty");
        let cluster = Cluster::start(3, 1, start).await?;
        let systems = cluster.systems();
        systems.connected().await;
        let [first, second, third] = [1, 2, 3].map(NodeId::new);
        let manager = cluster.client(1).await?;
        let replica = MapConfiguration::new(manager.configuration().without([second, third])?);
        let client = Client::new(7, replica, Duration::from_secs(10));

        // The others cannot vote for it yet, but can report their records.
        systems.cut(first, second);
        systems.cut(first, third);
        let known = async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            let command = Command {
                client: 8,
                sequence: 1,
                key: "k".to_owned(),
                operation: Operation::Put("what was there".to_owned()),
            };
            let commit = Commit {
                instance: InstanceId {
                    replica: first,
                    number: 1,
                },
                value: Value {
                    commands: Arc::from([command]),
                    attributes: Attributes {
                        seq: 1,
                        ..Attributes::default()
                    },
                },
            };
            let others = ConsensusConfiguration::new(systems.system(second).configuration());
            others.commit(commit.into()).await?;
            tokio::time::sleep(Duration::from_millis(200)).await;
            systems.heal();
            Ok::<(), gorums_faults::Failure>(())
        };
        let (put, known) = tokio::join!(client.put("k", "what is acknowledged"), known);
        known?;
        put?;
        let value = client.get("k").await?;
        assert_eq!(value.as_deref(), Some("what is acknowledged"));
        Ok(())
    });
    run.expect("the replicas serve");
}
