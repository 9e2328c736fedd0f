//! The client's operations, on an in-memory network.

use std::time::Duration;

use futures::TryStreamExt;
use futures::future::try_join_all;
use gorums_members::{Operator, Views};
use gorums_runtime::errors::ManagerError;
use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor};
use gorums_runtime::testing::{Systems, systems};
use gorums_runtime::tonic::Status;
use gorums_runtime::{ManagerBuilder, NodeId, System};
use gorums_store::Disk;
use kv::{Cause, Client, Error, MAX_KEY_BYTES, MAX_VALUE_BYTES};

use crate::Failure;

async fn cluster() -> Result<Systems, Failure> {
    let member = |system: &System| kv::service().load(system, Disk::in_memory()).unwrap();
    let cluster = systems(3, member).await?;

    let founders = Views::new(builder(&cluster).connect().await?, |_, _| ());
    Operator::new(founders).init().await?;
    Ok(cluster)
}

fn builder(cluster: &Systems) -> ManagerBuilder {
    let builder = cluster.client(NodeId::new(101));
    builder.default_timeout(Duration::from_secs(1))
}

async fn connect(builder: ManagerBuilder) -> Result<Client, ManagerError> {
    Ok(Client::with_id(
        builder.connect_lazy().await?,
        fastrand::u64(..),
    ))
}

async fn keys(client: &Client, prefix: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    client
        .list(prefix)
        .map_ok(|(key, _)| key)
        .try_collect()
        .await
}

#[tokio::test(start_paused = true)]
async fn empty_value_differs_from_a_missing_key() -> Result<(), Failure> {
    let cluster = cluster().await?;
    let client = connect(builder(&cluster)).await?;

    assert!(!client.cas(b"", Some(b""), Some(b"a")).await?);
    assert!(client.cas(b"", None, Some(b"")).await?);
    assert!(!client.cas(b"", None, Some(b"a")).await?);
    assert_eq!(client.get(b"").await?, Some(Vec::new()));

    assert!(client.delete(b"").await?);
    assert!(!client.delete(b"").await?);
    assert_eq!(client.get(b"").await?, None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn list_has_the_keys_of_its_prefix() -> Result<(), Failure> {
    let cluster = cluster().await?;
    let client = connect(builder(&cluster)).await?;
    let all: [&[u8]; 6] = [b"a", b"a\xff", b"a\xff\0", b"b", b"\xff", b"\xff\xff"];
    for key in all.into_iter().chain([&b"a-deleted"[..]]) {
        client.put(key, b"value").await?;
    }
    client.delete(b"a-deleted").await?;

    for (prefix, range) in [
        (&b""[..], 0..6),
        (b"a", 0..3),
        (b"a\xff", 1..3),
        (b"\xff", 4..6),
        (b"c", 0..0),
    ] {
        assert_eq!(keys(&client, prefix).await?, all[range], "{prefix:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn list_is_complete_if_the_members_have_different_pages() -> Result<(), Failure> {
    let cluster = cluster().await?;
    let value = vec![0; MAX_VALUE_BYTES / 3];

    // Each member misses a third of the keys.
    for key in 0..12 {
        let absent = NodeId::new(u32::from(key % 3 + 1));
        cluster.cut(NodeId::new(101), absent);
        let manager = builder(&cluster).connect_lazy().await?;
        Client::with_id(manager.clone(), key.into())
            .put(&[key], &value)
            .await?;
        manager.close();
        cluster.heal();
    }

    let client = connect(builder(&cluster)).await?;
    assert_eq!(
        keys(&client, b"").await?,
        Vec::from_iter((0..12).map(|key| [key]))
    );
    Ok(())
}

/// Fails each call of one method before it is sent.
struct Refuse(&'static str);

impl ClientInterceptor for Refuse {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        if call.method().name() == self.0 {
            return Err(Status::internal("refused"));
        }
        Ok(None)
    }
}

#[tokio::test(start_paused = true)]
async fn outcome_is_unknown_only_after_the_accept_of_a_change() -> Result<(), Failure> {
    let cluster = cluster().await?;

    let client = connect(builder(&cluster).intercept(Refuse("Prepare"))).await?;
    assert!(matches!(
        client.put(b"k", b"v").await,
        Err(Error::NotApplied(_))
    ));

    let client = connect(builder(&cluster).intercept(Refuse("Accept"))).await?;
    assert!(matches!(
        client.put(b"k", b"v").await,
        Err(Error::OutcomeUnknown(_))
    ));
    assert!(matches!(client.get(b"k").await, Err(Error::NotApplied(_))));
    assert!(matches!(
        client.cas(b"k", Some(b"x"), None).await,
        Err(Error::NotApplied(_))
    ));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_pairs_within_the_limits_are_stored() -> Result<(), Failure> {
    let cluster = cluster().await?;
    let client = connect(builder(&cluster)).await?;
    let key = vec![1; MAX_KEY_BYTES + 1];
    let value = vec![2; MAX_VALUE_BYTES + 1];

    for (key, value) in [(&key[..], &value[1..]), (&key[1..], &value[..])] {
        let refused = client.put(key, value).await;
        assert!(matches!(refused, Err(Error::NotApplied(Cause::TooLarge))));
    }
    client.put(&key[1..], &value[1..]).await?;
    assert_eq!(client.get(&key[1..]).await?.as_deref(), Some(&value[1..]));
    Ok(())
}

/// Returns clients whose links have different delays.
async fn distant_clients(cluster: &Systems, count: u32) -> Result<Vec<Client>, Failure> {
    let mut clients = Vec::new();
    for host in (200..200 + count).map(NodeId::new) {
        for member in cluster.ids() {
            cluster.slow(host, member, Duration::from_millis(fastrand::u64(1..5)));
        }
        clients.push(connect(cluster.client(host)).await?);
    }
    Ok(clients)
}

#[tokio::test(start_paused = true)]
async fn many_readers_and_a_writer_do_not_stop_each_other() -> Result<(), Failure> {
    fastrand::seed(1);
    let cluster = cluster().await?;
    let clients = distant_clients(&cluster, 4).await?;

    let readers = clients.iter().cycle().take(32).map(async |reader| {
        while reader.get(b"k").await? != Some(vec![9]) {}
        Ok(())
    });
    let writer = async {
        for value in 0..10 {
            clients[0].put(b"k", &[value]).await?;
        }
        Ok::<_, Error>(())
    };
    tokio::try_join!(try_join_all(readers), writer)?;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn racing_writers_learn_their_outcomes() -> Result<(), Failure> {
    fastrand::seed(1);
    let cluster = cluster().await?;
    let clients = distant_clients(&cluster, 4).await?;

    let adders = clients.iter().map(async |client| {
        for _ in 0..15 {
            loop {
                let old = client.get(b"k").await?;
                let new = old.as_ref().map_or(1, |count| count[0] + 1);
                if client.cas(b"k", old.as_deref(), Some(&[new])).await? {
                    break;
                }
            }
        }
        Ok::<_, Error>(())
    });
    try_join_all(adders).await?;
    assert_eq!(clients[0].get(b"k").await?, Some(vec![60]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn clients_with_adjacent_ids_tell_their_operations_apart() -> Result<(), Failure> {
    let cluster = cluster().await?;

    for id in 1..=5_u8 {
        let client = Client::with_id(builder(&cluster).connect().await?, id.into());
        for step in 0..2 {
            client.put(b"k", &[id, step]).await?;
            assert_eq!(client.get(b"k").await?, Some(vec![id, step]));
        }
    }
    Ok(())
}
