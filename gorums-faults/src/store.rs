//! The simulated disk as a backend of `gorums-store`.

use std::sync::Arc;

use gorums_store::{Backend, Batch, Completion, DiskError, Pair};

use crate::Disk;

/// Runs a replica that is written for `gorums-store` on a simulated disk.
impl From<Disk> for gorums_store::Disk {
    fn from(disk: Disk) -> Self {
        Self::new(Arc::new(disk))
    }
}

impl Backend for Disk {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Ok(Disk::load(self).into_iter().collect())
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        // A crash or a disk error drops the callback, which fails the completion.
        self.commit_then(batch, || completion.succeed());
    }

    fn ready(&self, completion: Completion) {
        self.ready_then(|| completion.succeed());
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use gorums_store::{Batch, Disk, DiskFailed, conformance};
    use tokio::time::Instant;

    use crate::SimulatedDisk;

    #[tokio::test(start_paused = true)]
    async fn simulated_disk_conforms() {
        for seed in 0..10 {
            let machine = SimulatedDisk::new(seed);
            let open = async || Disk::from(machine.open());
            conformance::check(open).await.unwrap();
            let failure = conformance::check_failure(open().await, || machine.crash());
            failure.await.unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn ready_does_not_change_the_timing_of_a_seed() {
        let mut durations = Vec::new();
        for calls_ready in [false, true] {
            let disk = Disk::from(SimulatedDisk::new(1).open());
            let start = Instant::now();
            for _ in 0..50 {
                let durable = disk.commit(Batch::new().put([1], [1]));
                if calls_ready {
                    disk.ready().await.unwrap();
                    assert_eq!(disk.ready().now_or_never(), Some(Ok(())));
                }
                durable.await.unwrap();
            }
            durations.push(start.elapsed());
        }
        assert_eq!(durations[0], durations[1]);
    }

    #[tokio::test(start_paused = true)]
    async fn crash_keeps_durable_commits_and_fails_the_others() {
        let machine = SimulatedDisk::new(1);
        let disk = Disk::from(machine.open());
        let batch = Batch::new().put([1], [1]).put([2], [2]).delete([1]);
        assert_eq!(disk.commit(batch).await, Ok(()));

        let unfinished = disk.commit(Batch::new().delete([3]));
        machine.crash();
        assert_eq!(unfinished.await, Err(DiskFailed));
        assert_eq!(disk.commit(Batch::new().delete([2])).await, Err(DiskFailed));

        let pairs = Disk::from(machine.open()).load().unwrap();
        assert_eq!(pairs, [(vec![2], vec![2])]);
    }
}
