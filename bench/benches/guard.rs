//! Compares the throughput of majority calls with and without the guard of `gorums-members`.
//!
//! Two clusters of three members and their clients share one process, and use TCP on loopback. The
//! handlers only echo, so the ratio is the worst that a program can see.

#[allow(unreachable_pub, reason = "generated code in a private module")]
mod proto {
    gorums_runtime::include_proto!("bench");
}

use std::error::Error;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use gorums_members::{Member, Operator, Operators, Views};
use gorums_runtime::{Context, Manager, RunningSystem, System};
use gorums_store::Disk;
use tonic::Status;

use proto::Payload;
use proto::jobs_gorums::{JobsConfiguration, JobsReplica, JobsReplicaServer};

type BoxError = Box<dyn Error + Send + Sync>;

const PAYLOAD_BYTES: [usize; 2] = [16, 64 << 10];
const CALLERS: [usize; 2] = [1, 64];
const ROUNDS: usize = 41;
const ROUND_TIME: Duration = Duration::from_millis(150);

struct Echo;

impl JobsReplica for Echo {
    async fn ordered(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }

    async fn concurrent(&self, _: &Context, request: Payload) -> Result<Payload, Status> {
        Ok(request)
    }
}

#[derive(Clone)]
enum Client {
    Unguarded(JobsConfiguration),
    Guarded(Views<JobsConfiguration>),
}

impl Client {
    async fn call(&self, payload: &Payload) -> Result<(), BoxError> {
        let call = |jobs: &JobsConfiguration| jobs.concurrent(payload.clone()).majority();
        match self {
            Self::Unguarded(jobs) => call(jobs).await?,
            Self::Guarded(views) => views.call(call).await?,
        };
        Ok(())
    }

    /// Returns the calls per second of one round.
    async fn measure(&self, callers: usize, payload: &Payload) -> Result<f64, BoxError> {
        let start = Instant::now();
        let tasks = (0..callers).map(|_| {
            let client = self.clone();
            let payload = payload.clone();
            tokio::spawn(async move {
                let mut calls = 0;
                while start.elapsed() < ROUND_TIME {
                    client.call(&payload).await?;
                    calls += 1;
                }
                Ok::<u32, BoxError>(calls)
            })
        });

        let calls: Result<u32, BoxError> = try_join_all(tasks).await?.into_iter().sum();
        Ok(f64::from(calls?) / start.elapsed().as_secs_f64())
    }
}

/// Starts three members, and returns them with a manager.
async fn start(is_guarded: bool) -> Result<(Manager, Vec<RunningSystem>), BoxError> {
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0"));
    let mut peers = Vec::new();
    for (id, listener) in (1..).zip(listeners) {
        peers.push((id, listener?.local_addr()?.to_string()));
    }

    let mut members = Vec::new();
    for id in 1..=3 {
        let system = System::builder(id, peers.clone()).bind().await?;
        let replica = JobsReplicaServer::new(Echo);
        members.push(if is_guarded {
            let member = Member::open(&system, Disk::in_memory(), Operators::anyone())?;
            system.serve(member.guard(replica))?
        } else {
            system.serve(replica)?
        });
    }
    Ok((Manager::builder().nodes(peers).connect().await?, members))
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let (manager, _unguarded_members) = start(false).await?;
    let unguarded = Client::Unguarded(JobsConfiguration::new(manager.configuration()));

    let (manager, _guarded_members) = start(true).await?;
    let views = Views::new(manager, |nodes, options| {
        JobsConfiguration::new(nodes).with_options(options)
    });
    Operator::with_copy(views.clone(), async |_| Ok::<_, !>(()))
        .init()
        .await?;
    let guarded = Client::Guarded(views);

    println!("| Bytes | Callers | Guarded / unguarded | Quartiles |\n|---|---|---|---|");
    for bytes in PAYLOAD_BYTES {
        let payload = Payload {
            data: vec![0x5a; bytes].into(),
        };
        for callers in CALLERS {
            let mut ratios = Vec::new();
            for _ in 0..ROUNDS {
                let base = unguarded.measure(callers, &payload).await?;
                ratios.push(guarded.measure(callers, &payload).await? / base);
            }

            ratios.sort_by(f64::total_cmp);
            let [low, median, high] = [1, 2, 3].map(|quartile| ratios[quartile * ROUNDS / 4]);
            println!("| {bytes} | {callers} | {median:.2} | {low:.2} to {high:.2} |");
        }
    }
    Ok(())
}
