// The test of the replicated log in the chapter on peers, which includes this file.

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let systems = testing::systems(3, Log::of).await?;
    systems.connected().await;
    let [one, two, three] = [1, 2, 3].map(NodeId::new);
    let timeout = CallOptions::inherit().with_timeout(Duration::from_secs(2));
    let log = LogConfiguration::new(systems.system(two).configuration()).with_options(timeout);
    let (leader, follower) = (log.node(one)?, log.node(two)?);
    let propose = |text: &str| leader.propose(Command { text: text.into() });

    assert_eq!(propose("a").await?.index, 1);

    // This command fits the default message size, but its entry would not.
    let oversized = propose(&"x".repeat((4 << 20) - 5)).await;
    assert_eq!(oversized.unwrap_err().code(), Code::OutOfRange);

    systems.cut_off(three);
    // More than the link buffers, so that the rest waits at the leader.
    let large = "b".repeat(32 * 1024);
    for index in 2..=100 {
        assert_eq!(propose(&large).await?.index, index);
    }
    assert_eq!(follower.read(()).await?.texts.len(), 100);
    tokio::time::sleep(Duration::from_secs(3)).await;
    systems.heal();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let logs = log.fetch(()).all().await?;
    assert_eq!(
        Vec::from_iter(logs.messages().map(|it| it.texts.len())),
        [100; 3]
    );

    systems.kill(three);
    assert_eq!(propose("c").await?.index, 101);
    assert_eq!(follower.read(()).await?.texts.len(), 101);
    systems.cut_off(one);
    propose("d").await.expect_err("the leader is cut off");
    Ok(())
}
