//! Snapshots of a large map: their content, their cost, and their effect on leadership.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::prost::Message;
use gorums_runtime::{NodeId, testing};
use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair};
use raft::proto::clients_gorums::ClientsConfiguration;
use raft::proto::entry::Payload;
use raft::proto::{AppendEntriesRequest, Command, Entry, State};
use raft::{Client, Members, Options, Raft, Replica, Stored, Write};
use tokio::sync::mpsc;

/// Has a follower apply random commands on `keys` keys, and checks each of its snapshots. Returns
/// the bytes of snapshots per command.
fn snapshot_bytes_per_command(keys: u64) -> usize {
    const COMMANDS: usize = 20_000;
    let options = Options {
        compact_after: 20,
        batch_bytes: 100,
        ..Options::default()
    };
    let mut rng = fastrand::Rng::with_seed(keys);
    let (members, stored) = (Members::default(), Stored::default());
    let mut raft = Raft::new(NodeId::new(2), members, options, stored, 0).expect("an empty disk");
    let commands = (1..=COMMANDS as u64).map(|sequence| Command {
        client_id: 1,
        sequence,
        key: format!("{:05}", rng.u64(..keys)),
        value: (rng.u8(..5) > 0).then(|| format!("{sequence:05}")),
        expected: None,
    });
    let payloads = std::iter::once(Payload::Register(())).chain(commands.map(Payload::Command));
    let payloads: Vec<_> = payloads.collect();

    let (mut expected, mut included, mut bytes) = (BTreeMap::new(), 0, 0);
    for (index, payload) in (1..).zip(&payloads) {
        let payload = Some(payload.clone());
        let request = AppendEntriesRequest {
            term: 1,
            prev_log_index: index - 1,
            prev_log_term: 1,
            entries: vec![Entry {
                index,
                term: 1,
                payload,
            }],
            leader_commit: index,
        };
        raft.on_append_entries(NodeId::new(1), request)
            .expect("a valid request");
        assert!(
            index - raft.log().start().index < keys,
            "the log is too long"
        );
        let writes = raft.take_output().writes;
        assert!(writes.len() < 30, "{} writes in one step", writes.len());
        for write in writes {
            let Write::Snapshot(snapshot) = write else {
                continue;
            };
            assert!(
                snapshot.last_included_index < index,
                "it took only one step"
            );
            for payload in &payloads[included..snapshot.last_included_index as usize] {
                if let Payload::Command(Command { key, value, .. }) = payload.clone() {
                    expected.remove(&key);
                    expected.extend(value.map(|value| (key, value)));
                }
                included += 1;
            }
            let mut pairs = State::decode(&*snapshot.data).expect("a state").pairs;
            pairs.sort_by(|left, right| left.key.cmp(&right.key));
            assert!(
                pairs
                    .iter()
                    .map(|pair| (&pair.key, &pair.value))
                    .eq(&expected),
                "at {index}"
            );
            bytes += snapshot.data.len();
        }
    }
    bytes / COMMANDS
}

#[test]
fn snapshots_are_exact_and_their_cost_does_not_grow_with_the_keys() {
    let [few, many] = [300, 5000].map(snapshot_bytes_per_command);
    assert!(many < 2 * few, "{many} bytes per command, against {few}");
}

/// A disk that keeps nothing, and takes two seconds for a snapshot.
#[derive(Debug)]
struct SlowSnapshots(mpsc::UnboundedSender<(Batch, Completion)>);

impl SlowSnapshots {
    fn disk() -> Disk {
        let (sender, mut commits) = mpsc::unbounded_channel::<(Batch, Completion)>();
        tokio::spawn(async move {
            while let Some((batch, completion)) = commits.recv().await {
                if batch.into_iter().any(|(key, _)| key == b"snapshot") {
                    tokio::time::sleep(Duration::from_secs(2)).await;
                }
                completion.succeed();
            }
        });
        Disk::new(Arc::new(Self(sender)))
    }
}

impl Backend for SlowSnapshots {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Ok(Vec::new())
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        let _ = self.0.send((batch, completion));
    }
}

#[tokio::test(start_paused = true)]
async fn slow_write_of_a_snapshot_causes_no_election() -> Result<(), Box<dyn Error>> {
    let systems = testing::systems(3, |system| {
        let replica = Replica::new(system, SlowSnapshots::disk());
        replica.expect("an empty disk").services()
    })
    .await?;
    let manager = systems.client(NodeId::new(100)).connect().await?;
    let servers = ClientsConfiguration::new(manager.configuration());
    let client = Client::new(servers.clone(), Duration::from_secs(30));
    let first = servers.node(NodeId::new(1))?;
    client.put("k", "v").await?;
    let before = first.inspect(()).await?;
    for _ in 0..Options::default().compact_after + 10 {
        client.put("k", "v").await?;
    }
    let after = first.inspect(()).await?;
    assert!(after.snapshot_index > 0);
    assert_eq!(after.term, before.term);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn dropped_replica_releases_its_disk_at_once() -> Result<(), Box<dyn Error>> {
    let systems = testing::systems(1, |system| system.status_service()).await?;
    let backend = Arc::new(SlowSnapshots(mpsc::unbounded_channel().0));
    drop(Replica::new(
        &systems.system(NodeId::new(1)),
        Disk::new(backend.clone()),
    )?);
    assert_eq!(Arc::strong_count(&backend), 1);
    Ok(())
}
