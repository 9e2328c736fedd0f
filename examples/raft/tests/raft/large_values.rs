//! Entries that come close to the limit on the size of a message.

use std::time::Duration;

use gorums_faults::{Cluster, Failure, simulate};
use gorums_runtime::{ManagerBuilder, NodeId, Server, System};
use raft::proto::clients_gorums::ClientsConfiguration;
use raft::{Client, ClientError, Members, Options, Replica};

const DEFAULT_LIMIT_BYTES: usize = 4 << 20;

/// A limit below the size of a batch.
const SMALL_LIMIT_BYTES: usize = 2000;

/// Returns the servers from 1 to `last`.
fn members(system: &System, last: u32) -> Members {
    let nodes = system.configuration();
    let nodes = nodes.nodes().filter(|node| node.id().get() <= last);
    Members::new(nodes.map(|node| (node.id(), node.address())))
}

/// Starts three servers, of which the first `founders` are members.
async fn start(founders: u32, limit: usize) -> Result<(Cluster, Client), Failure> {
    let configure = move |manager: ManagerBuilder| manager.max_message_size(limit);
    let cluster = Cluster::start_with(3, 0, configure, move |system, disk| {
        let members = members(system, founders);
        let replica = Replica::with_options(system, disk.into(), members, Options::default(), None);
        Server::new(replica.expect("a valid disk").services()).max_message_size(limit)
    })
    .await?;

    let servers = ClientsConfiguration::new(cluster.client(1).await?.configuration());
    let client = Client::new(servers, Duration::from_secs(5));
    client.put("k", "first").await?;
    Ok((cluster, client))
}

/// Stops a follower during `writes`, and checks that the follower then catches up.
async fn catch_up_after(
    cluster: &Cluster,
    client: &Client,
    writes: impl Future<Output = Result<(), ClientError>>,
) -> Result<(), Failure> {
    let leader = client.inspect().await.remove(0).1?.leader;
    let [lagging, other] = [0, 1].map(|offset| NodeId::new((leader + offset) % 3 + 1));
    cluster.kill(lagging);
    writes.await?;

    cluster.restart(lagging).await?;
    cluster.systems().connected().await;
    cluster.kill(other);
    Ok(client.put("k", "last").await?)
}

#[test]
fn value_that_no_message_can_carry_is_refused() -> Result<(), Failure> {
    simulate(async {
        let (_cluster, client) = start(3, DEFAULT_LIMIT_BYTES).await?;

        // The leader refuses the first value, and the client itself the second.
        for bytes in [DEFAULT_LIMIT_BYTES - 24, DEFAULT_LIMIT_BYTES] {
            let refused = client.put("k", &"x".repeat(bytes)).await;
            let error = refused.expect_err("the value is too large").to_string();
            assert!(error.contains("use a smaller value"), "{error}");
        }

        assert!(client.compare_and_swap("k", Some("first"), "last").await?);
        Ok(())
    })
}

#[test]
fn batch_ends_before_a_large_value() -> Result<(), Failure> {
    simulate(async {
        let (cluster, client) = start(3, DEFAULT_LIMIT_BYTES).await?;
        let writes = async {
            client.put("k", &"x".repeat(50_000)).await?;
            client
                .put("k", &"x".repeat(DEFAULT_LIMIT_BYTES - 30_000))
                .await
        };
        catch_up_after(&cluster, &client, writes).await
    })
}

#[test]
fn largest_value_reaches_a_follower_after_the_commit_index_has_grown() -> Result<(), Failure> {
    simulate(async {
        // The other fields of an early AppendEntries request take 28 bytes.
        const LARGEST_BYTES: usize = SMALL_LIMIT_BYTES - 28;

        let (cluster, client) = start(3, SMALL_LIMIT_BYTES).await?;
        let writes = async {
            let largest = client.put("k", &"x".repeat(LARGEST_BYTES)).await;
            largest.expect("the request fits exactly");
            let larger = client.put("k", &"x".repeat(LARGEST_BYTES + 1)).await;
            assert!(matches!(larger, Err(ClientError::Refused(_))), "{larger:?}");

            // An index above 127 takes a second byte.
            for _ in 0..130 {
                client.put("k", "small").await?;
            }
            Ok(())
        };
        catch_up_after(&cluster, &client, writes).await
    })
}

#[test]
fn single_server_takes_a_larger_value_but_then_no_followers() -> Result<(), Failure> {
    simulate(async {
        let (cluster, client) = start(1, SMALL_LIMIT_BYTES).await?;
        client.put("k", &"x".repeat(SMALL_LIMIT_BYTES - 20)).await?;

        let all = members(&cluster.systems().system(NodeId::new(1)), 3);
        let grown = client.change_members(&all).await;
        assert!(matches!(grown, Err(ClientError::Refused(_))), "{grown:?}");
        Ok(client.put("k", "last").await?)
    })
}
