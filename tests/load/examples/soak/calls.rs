//! The load: calls of all types.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures::StreamExt;
use gorums_runtime::{CallOptions, Manager};
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::spec::Count;
use tokio::time::{sleep, timeout};

use crate::REPLICAS;
use crate::record::Failure;
use crate::world::World;

const MAJORITY: usize = REPLICAS / 2 + 1;

/// Whether calls have deadlines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deadlines {
    Always,
    Never,
}

/// Makes calls with one of the managers, one after the other.
pub(crate) async fn run(world: Arc<World>, manager: usize, deadlines: Deadlines, mut rng: Rng) {
    loop {
        world.resumed().await;
        one(&world, &world.managers[manager], deadlines, &mut rng).await;
        sleep(Duration::from_millis(rng.u64(0..5))).await;
    }
}

/// Makes one random call, and counts its outcome.
pub(crate) async fn one(world: &World, manager: &Manager, deadlines: Deadlines, rng: &mut Rng) {
    let mut options = CallOptions::replace();
    if deadlines == Deadlines::Always {
        let millis = if rng.u8(..4) == 0 { 1..100 } else { 5000..8000 };
        options = options.with_timeout(Duration::from_millis(rng.u64(millis)));
    }
    if rng.u8(..4) == 0 {
        options = options.cancel_rest();
    }
    let drop_after = (rng.u8(..10) == 0).then(|| Duration::from_millis(rng.u64(0..30)));
    let all = NumberedConfiguration::new(manager.configuration()).with_spec(Count(MAJORITY));
    let _in_flight = world.record.attempt();
    let call = call(all.with_options(options), world.number(), rng);
    let outcome = match drop_after {
        Some(delay) => timeout(delay, call).await.unwrap_or(Err(Failure::Dropped)),
        None => call.await,
    };
    if let Err(failure) = outcome {
        world.record.failure(failure);
    }
}

async fn call(
    all: NumberedConfiguration<Count>,
    number: u64,
    rng: &mut Rng,
) -> Result<(), Failure> {
    let node = rng
        .choice(all.nodes().collect::<Vec<_>>())
        .ok_or(Failure::Other)?;
    let size = if rng.u8(..100) == 0 {
        100_000
    } else {
        rng.u32(..100)
    };
    let request = Request {
        number,
        size,
        ..Request::default()
    };
    match rng.u8(..13) {
        0 => _ = node.call(request).await?,
        1 => _ = node.concurrent_call(request).await?,
        2 => _ = all.quorum(request).await?,
        3 => _ = all.quorum(request).start().await?,
        4 => _ = all.aggregate(request).first().await?,
        5 => _ = all.aggregate(request).all().await?,
        6 => _ = all.aggregate(request).responses().count().await,
        7 => _ = all.r#async(request).majority().await?,
        8 => _ = all.watch(request).until_first_reply().majority().await?,
        9 => {
            _ = all
                .watch(request)
                .correctable(tests::spec::Count(MAJORITY).levels())
                .done()
                .await?
        }
        10 => node.unicast(request).await?,
        11 => all.multicast(request).await?,
        _ => all.multicast_stream(request).await?,
    }
    Ok(())
}
