use crate::recipes::{Seen, Verdict, check_all_orders};

struct Executor;

impl ZyzzyvaReplica for Executor {
    async fn execute(&self, _: &Context, _: Operation) -> Result<Execution, Status> {
        Err(Status::unimplemented("the script responds instead"))
    }
}

fn execution(history: u8, result: &str) -> Execution {
    Execution {
        history: vec![history],
        result: result.to_owned(),
    }
}

fn model(seen: &Seen<Execution>) -> Verdict<Path> {
    let slow = 2 * (seen.nodes / 3) + 1;
    let votes = |execution| seen.replies.iter().filter(|it| *it == execution).count();
    let leading = seen.replies.iter().max_by_key(|execution| votes(*execution));
    let agreeing = leading.map_or(0, votes);

    let is_unanimous = agreeing + seen.pending() == seen.nodes;
    match leading.cloned() {
        Some(execution) if agreeing == seen.nodes => Verdict::Decide(Path::Fast(execution)),
        _ if is_unanimous && seen.elapsed < PATIENCE => Verdict::Wait,
        Some(execution) if agreeing >= slow => Verdict::Decide(Path::Slow(execution)),
        _ if agreeing + seen.pending() < slow => Verdict::GiveUp,
        _ => Verdict::Wait,
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    let responses = [
        Ok(execution(2, "genuine")),
        Ok(execution(1, "genuine")),
        Ok(execution(2, "forged")),
        Err(Code::Unavailable),
    ];
    let server = || Server::new(ZyzzyvaReplicaServer::new(Executor));

    for f in [1, 2] {
        let call = async |nodes| {
            let client = Client::new(f, &nodes).expect("enough nodes");
            let zyzzyva = ZyzzyvaConfiguration::new(nodes).with_spec(client);
            zyzzyva.execute(Operation::default()).await
        };
        check_all_orders(3 * f + 1, server, &responses, call, model).await;
    }
    Ok(())
}
