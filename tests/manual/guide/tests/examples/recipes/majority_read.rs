#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    use crate::recipes::Script::{Fails, Hangs, Replies};
    use crate::recipes::{run, storage_servers};

    let outcome = async |scripts| run(storage_servers([2, 1, 3]).await, scripts, read).await;
    let down = Fails(Code::Unavailable);
    let incomplete = || Err(QuorumCallErrorKind::Incomplete);

    assert_eq!(
        outcome([Replies(1), Replies(2), Hangs]).await,
        (Ok(entry("value", 2)), 2)
    );
    assert_eq!(
        outcome([down, Replies(2), Replies(3)]).await,
        (Ok(entry("value", 3)), 3)
    );
    assert_eq!(outcome([down, down, Hangs]).await, (incomplete(), 0));
    Ok(())
}
