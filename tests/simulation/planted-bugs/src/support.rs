//! Helpers that the protocols share.

use std::fmt::Debug;

use gorums_faults::{CheckError, Client, Disk, Simulation, seeds};
use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;

/// Asserts that some seed reveals `bug` as a violation of linearizability.
pub(crate) fn assert_found<B: Copy + Debug + Sync, C: Client>(
    bug: B,
    simulation: fn(Option<B>) -> Simulation<C>,
) {
    let seed = seeds::one_fails(0..5000, |seed| match simulation(Some(bug)).run(seed) {
        Err(failure) if !failure.is::<CheckError>() => panic!("{bug:?}: {failure}"),
        result => result.map(drop),
    });
    println!("{bug:?} is found by seed {seed}");
}

/// Returns the bugs to search for. The rare ones can take hundreds of seeds, so they need
/// `SEEDS=1000` or more.
pub(crate) fn selected<B: Copy>(common: &[B], rare: &[B]) -> Vec<B> {
    let seeds = std::env::var("SEEDS").map_or(0, |seeds| seeds.parse::<u64>().unwrap());
    [common, if seeds >= 1000 { rare } else { &[] }].concat()
}

pub(crate) fn load<T: Message + Default>(disk: &Disk, key: &str) -> T {
    let bytes = disk.load().remove(key.as_bytes()).unwrap_or_default();
    T::decode(&*bytes).unwrap()
}

/// Starts a commit at once, and returns a future that waits for it.
pub(crate) fn save<T: Message>(
    disk: &Disk,
    key: &str,
    value: &T,
) -> impl Future<Output = Result<(), Status>> + use<T> {
    let durable = disk.commit([(key, Some(value.encode_to_vec()))]);
    async {
        durable
            .await
            .map_err(|error| Status::unavailable(error.to_string()))
    }
}

/// Returns a ballot of replica `id` that is greater than `ballot`. The last decimal digit is the
/// id.
pub(crate) fn ballot_after(ballot: u64, id: u32) -> u64 {
    (ballot / 10 + 1) * 10 + u64::from(id)
}
