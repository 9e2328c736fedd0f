#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    crate::recipes::check_write(3, 3, async |nodes| write(nodes, 9).await).await;

    let replicas = testing::replicas(3, |_| StorageReplicaServer::new(Replica::default())).await?;
    let nodes = replicas.configuration();
    assert!(write(nodes.clone(), 9).await?.new);

    let stored = StorageConfiguration::new(nodes.clone()).collect(key()).all().await?;
    let shard = |id| stored.get(NodeId::new(id)).expect("a reply").value.as_str();
    assert_eq!([1, 2, 3].map(shard).concat(), "shards");

    write(nodes.first(2)?, 10).await.expect_err("a shard has no node");
    Ok(())
}
