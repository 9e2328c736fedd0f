// The test of the atomic register's `read`. The chapter includes this file.

/// A replica whose entries the test can reach without a call.
#[derive(Default)]
struct Replica {
    entries: Entries,
}

impl StorageReplica for Replica {
    handlers! {
        get read read_agreed collect collect_async read_correctable
        hint spread write write_shards write_future history
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let write = async |nodes: Configuration| {
        let quorums = Quorums::at_least(4, nodes.node_ids()).expect("five nodes");
        let storage = StorageConfiguration::new(nodes).with_spec(WriteSpec { quorums });
        storage.write(entry("two", 2)).await
    };
    crate::recipes::check_write(5, 4, write).await;

    assert_reads_never_go_back(2, 4).await?;
    assert_reads_never_go_back(3, 3).await
}

/// Leaves a partial write on each subset of five replicas, and reads it through each read quorum.
/// Whichever replicas a later read reaches, that read must not return an older version.
async fn assert_reads_never_go_back(read_size: usize, write_size: usize) -> crate::Result {
    let ids = [1, 2, 3, 4, 5].map(NodeId::new);
    let reads = Quorums::at_least(read_size, ids)?;
    let writes = Quorums::at_least(write_size, ids)?;
    let quorums = ReadWrite::new(reads, writes)?;

    let links = ids.map(|_| testing::Link::new());
    let replicas = ids.map(|_| std::sync::Arc::new(Replica::default()));
    let services = replicas.clone().map(StorageReplicaServer::shared);
    let servers = testing::Servers::start(services.into_iter().zip(links.clone()));
    let manager = servers
        .client()
        .default_timeout(Duration::from_secs(5))
        .connect()
        .await?;
    let nodes = manager.configuration();
    let storage = majority_of(&nodes);

    // Bit `i` of a set stands for `ids[i]`.
    let sets = 0..1_u32 << ids.len();
    let mut version = 0;
    for written in sets.clone() {
        for nearest in sets
            .clone()
            .filter(|set| set.count_ones() as usize == read_size)
        {
            version += 1;
            for (index, replica) in replicas.iter().enumerate() {
                if written & (1 << index) != 0 {
                    replica.entries.put(entry("new", version));
                }

                // Each far replica gets a request only after the nearer ones have replied.
                let is_near = nearest & (1 << index) != 0;
                let millis = if is_near {
                    1
                } else {
                    10 * 3_u64.pow(index as u32)
                };
                links[index].set_delay(Duration::from_millis(millis));
            }

            // A keepalive that is still on its way has the previous delay, and would hold up the
            // read.
            storage.collect(key()).all().await?;

            let returned = read(&nodes, &quorums, key()).await?;
            assert_eq!(returned.version == version, written & nearest != 0);

            let outdated = replicas
                .iter()
                .filter(|replica| replica.entries.get(&key()).version < returned.version);
            assert!(
                outdated.count() < read_size,
                "a read quorum is outdated: written to {written:05b}, read from {nearest:05b}"
            );

            // Let the stragglers finish before the delays change.
            storage.collect(key()).all().await?;
        }
    }

    // A read also succeeds beside a hung replica, and beside a dead one.
    links[0].set_paused(true);
    assert_eq!(read(&nodes, &quorums, key()).await?.version, version);
    servers.kill(ids[0]);
    assert_eq!(read(&nodes, &quorums, key()).await?.version, version);
    Ok(())
}
