#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    use crate::recipes::Script::{Fails, Hangs, Replies};
    use crate::recipes::{run, storage_servers};

    let outcome = async |scripts| run(storage_servers([1, 2, 1]).await, scripts, read).await;
    let down = Fails(Code::Unavailable);
    let denies = Fails(Code::PermissionDenied);
    let overloaded = Fails(Code::ResourceExhausted);
    let newest = Outcome::Newest(entry("value", 2));

    assert_eq!(
        outcome([overloaded, Replies(1), Replies(2)]).await,
        (Ok(newest), 2)
    );
    assert_eq!(
        outcome([denies, Hangs, Hangs]).await,
        (Ok(Outcome::Denied), 0)
    );
    assert_eq!(
        outcome([overloaded, down, Hangs]).await,
        (Ok(Outcome::BackOff), 0)
    );
    assert_eq!(
        outcome([down, down, Hangs]).await,
        (Err(QuorumCallErrorKind::Incomplete), 0)
    );
    Ok(())
}
