use crate::recipes::{Seen, Verdict, check_all_orders, newest, storage_server};

fn model(seen: &Seen<Entry>) -> Verdict<Outcome> {
    let tolerated = seen.nodes - seen.majority();
    let denials = seen.errors.iter().filter(|code| **code == Code::PermissionDenied);

    if seen.replies.len() >= seen.majority() {
        Verdict::Decide(Outcome::Newest(newest(&seen.replies)))
    } else if seen.errors.len() <= tolerated {
        Verdict::Wait
    } else if denials.count() > tolerated {
        Verdict::Decide(Outcome::Denied)
    } else if seen.pending() > 0 && seen.elapsed < PATIENCE {
        Verdict::Wait
    } else if seen.errors.contains(&Code::ResourceExhausted) {
        Verdict::Decide(Outcome::BackOff)
    } else {
        Verdict::GiveUp
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let responses = [
        Ok(entry("new", 2)),
        Ok(entry("stale", 1)),
        Err(Code::Unavailable),
        Err(Code::PermissionDenied),
        Err(Code::ResourceExhausted),
    ];
    for nodes in 3..=5 {
        check_all_orders(nodes, storage_server, &responses, read, model).await;
    }
    Ok(())
}
