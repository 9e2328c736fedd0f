// The test of the recipe for unbounded messages in the chapter on peers, which includes this file.

/// A replica that records the first byte and the size of each complete message.
#[derive(Default)]
struct Inbox(std::sync::Mutex<(Piece, Vec<(u8, usize)>)>);

impl PiecesReplica for Inbox {
    async fn carry(&self, _: &Context, piece: Piece) {
        let (partial, received) = &mut *self.0.lock().unwrap();
        received.extend(assemble(partial, piece).map(|it| (it[0], it.len())));
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    const LARGE_BYTES: usize = 100_000_000;
    let inbox = Arc::new(Inbox::default());
    let received = || std::mem::take(&mut inbox.0.lock().unwrap().1);
    let served = Arc::clone(&inbox);
    let systems = testing::systems(2, move |system| {
        let pieces = PiecesReplicaServer::shared(Arc::clone(&served));
        Router::new()
            .add_replica(pieces)
            .add_replica(Log::of(system))
    })
    .await?;
    let [leader, follower] = [1, 2].map(NodeId::new);
    let link = systems.link(leader, follower).with_rate(200_000_000);
    systems.slow(leader, follower, Duration::from_millis(10));
    let members = systems.system(leader).configuration();
    let send = sender(PiecesNode::new(members.node(follower)?));
    let heartbeats = LogConfiguration::new(members).node(follower)?;

    // The large message takes four seconds, and is repeated meanwhile.
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    for number in 1..=4 {
        seconds.tick().await;
        assert_eq!(send(vec![0; LARGE_BYTES]), number == 1);
        assert!(send(vec![number]));
        heartbeats
            .read(())
            .with_timeout(Duration::from_millis(100))
            .await?;
    }
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert_eq!(
        received(),
        [(0, LARGE_BYTES), (1, 1), (2, 1), (3, 1), (4, 1)]
    );

    // A lost connection costs only the message in transit.
    assert!(send(vec![0; LARGE_BYTES]));
    tokio::time::sleep(Duration::from_millis(100)).await;
    link.reset();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(send(vec![5; 100_000]));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(received(), [(5, 100_000)]);
    Ok(())
}
