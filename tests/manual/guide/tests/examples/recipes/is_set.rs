use crate::recipes::{Seen, Verdict, at_majority, check_all_orders, storage_server};

fn model(seen: &Seen<Entry>) -> Verdict<bool> {
    match seen.replies.contains(&entry("one", 1)) {
        true => Verdict::Decide(true),
        false => at_majority(seen, |_| false),
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let responses = [Ok(entry("one", 1)), Ok(Entry::default()), Err(Code::Unavailable)];
    for nodes in 3..=5 {
        check_all_orders(nodes, storage_server, &responses, is_set, model).await;
    }
    Ok(())
}
