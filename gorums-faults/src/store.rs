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
}

#[cfg(test)]
mod tests {
    use gorums_store::{Batch, Disk, DiskFailed};

    use crate::SimulatedDisk;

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
