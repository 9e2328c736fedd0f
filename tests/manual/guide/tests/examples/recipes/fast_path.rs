#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    use crate::recipes::Script::{Fails, Hangs, Replies};
    use crate::recipes::{run, storage_servers};

    let outcome =
        async |versions, scripts| run(storage_servers(versions).await, scripts, read).await;
    let down = Fails(Code::Unavailable);
    let fast = |version| Ok(Path::Fast(entry("value", version)));
    let slow = |version| Ok(Path::Slow(entry("value", version)));

    assert_eq!(
        outcome([1; 3], [Replies(1), Replies(2), Replies(15)]).await,
        (fast(1), 15)
    );
    assert_eq!(
        outcome([1; 3], [Replies(1), Replies(2), Hangs]).await,
        (slow(1), 20)
    );
    assert_eq!(
        outcome([1; 3], [Replies(1), Replies(2), down]).await,
        (slow(1), 2)
    );
    assert_eq!(
        outcome([2, 1, 1], [Replies(1), Replies(2), Hangs]).await,
        (slow(2), 2)
    );
    assert_eq!(
        outcome([1; 3], [down, down, Hangs]).await,
        (Err(QuorumCallErrorKind::Incomplete), 0)
    );
    Ok(())
}
