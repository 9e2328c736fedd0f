use crate::recipes::{Seen, Verdict, check_all_orders, entries, newest, storage_server};

fn model(seen: &Seen<Entry>) -> Verdict<Entry> {
    if seen.replies.len() >= seen.majority() {
        Verdict::Decide(newest(&seen.replies))
    } else if seen.replies.len() + seen.pending() < seen.majority() {
        Verdict::GiveUp
    } else {
        Verdict::Wait
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    for nodes in 3..=5 {
        check_all_orders(nodes, storage_server, &entries(), read, model).await;
    }
    Ok(())
}
