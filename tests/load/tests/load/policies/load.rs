//! An open-loop load on the replicas' disks.

use futures::future::{join_all, try_join_all};
use tests::SECOND;
use tests::disk_replica::{Cluster, EMPTY, IDS};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tonic::{Code, Status};

pub(crate) const JOB: Job = Job {
    disk_ms: 5,
    ..EMPTY
};
/// The number of jobs that a replica completes per second.
pub(crate) const CAPACITY: f64 = 200.0;

pub(crate) type Call = JoinHandle<Result<(), Code>>;

pub(crate) fn spawn<T, E: Into<Status>>(
    call: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Call {
    tokio::spawn(async { call.await.map(drop).map_err(|error| error.into().code()) })
}

pub(crate) fn ordered(disk: &DiskConfiguration) -> Call {
    spawn(disk.write(JOB).majority().into_future())
}

pub(crate) fn concurrent(disk: &DiskConfiguration) -> Call {
    spawn(disk.read(JOB).majority().into_future())
}

pub(crate) fn single_node(disk: &DiskConfiguration) -> Call {
    spawn(disk.node(IDS[0]).expect("a node").get(JOB).send())
}

/// Starts calls for `seconds`, with Poisson arrivals at `load` times the capacity.
pub(crate) async fn offer(
    clients: &[DiskConfiguration],
    load: f64,
    seconds: u32,
    call: impl Fn(&DiskConfiguration) -> Call,
) -> Vec<Call> {
    let mut rng = fastrand::Rng::with_seed(seconds.into());
    let (mut at, mut calls) = (Instant::now(), Vec::new());
    let end = at + seconds * SECOND;
    while at < end {
        sleep_until(at).await;
        calls.push(call(&clients[rng.usize(..clients.len())]));
        at += SECOND.mul_f64(-rng.f64().ln() / (load * CAPACITY));
    }
    calls
}

/// Returns the number of successful calls, and the codes of the others.
pub(crate) async fn results(calls: Vec<Call>) -> (f64, Vec<Code>) {
    let results = try_join_all(calls).await.expect("no panic");
    let errors: Vec<_> = results.iter().filter_map(|result| result.err()).collect();
    ((results.len() - errors.len()) as f64, errors)
}

/// Checks that the goodput is 0.9 or more once a peak is detected, and that no call fails before it
/// or from a second after it.
pub(crate) async fn assert_survives_peak(
    cluster: Cluster,
    clients: usize,
    load: f64,
    call: fn(&DiskConfiguration) -> Call,
) {
    assert_peak_goodput(cluster, clients, load, call, [0.9, 0.85]).await;
}

/// Like [`assert_survives_peak`], with the floors for the second half of the peak and for all of
/// it.
pub(crate) async fn assert_peak_goodput(
    cluster: Cluster,
    clients: usize,
    load: f64,
    call: fn(&DiskConfiguration) -> Call,
    [min_goodput, min_overall]: [f64; 2],
) {
    let case = format!("{clients} clients, load {load}");
    let clients = join_all((0..clients).map(|_| cluster.client())).await;
    let before = offer(&clients, 0.8, 2, call).await;
    let onset = offer(&clients, load, 5, call).await;
    let peak = offer(&clients, load, 5, call).await;
    offer(&clients, 0.8, 1, call).await;
    let after = offer(&clients, 0.8, 2, call).await;
    assert_eq!(results(before).await.1, [], "{case}");
    let goodput = results(peak).await.0 / 5.0 / CAPACITY;
    assert_eq!(results(after).await.1, [], "{case}");
    // Nothing acts until calls keep timing out, and admission control then has to wait for the
    // queue to drain.
    let overall = (results(onset).await.0 / CAPACITY + 5.0 * goodput) / 10.0;
    assert!(goodput >= min_goodput, "{case}: {goodput}");
    assert!(overall >= min_overall, "{case}: {overall} overall");
}

/// The number of clients, and their load as a multiple of the capacity.
pub(crate) const PEAKS: [(usize, f64); 4] = [(1, 1.2), (1, 2.0), (20, 1.2), (20, 2.0)];
