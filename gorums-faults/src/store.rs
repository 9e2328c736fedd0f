//! The simulated disk as a backend of `gorums-store`.

use std::sync::Arc;

use gorums_store::{Backend, Batch, Completion, DiskError, Pair, StoredViews, ViewRecord};

use crate::disk::{Disk, Payload};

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

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        Ok(self.views())
    }

    fn commit_views(&self, record: ViewRecord, completion: Completion) {
        let payload = Payload::ViewRecord(record.bytes.into());
        self.enqueue(payload, || completion.succeed());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use futures::FutureExt;
    use gorums_store::{Batch, Disk, DiskFailed, ViewRecord, conformance};
    use tokio::time::Instant;

    use crate::SimulatedDisk;

    fn record(byte: u8) -> ViewRecord {
        ViewRecord {
            bytes: vec![byte],
            has_been_listed: true,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn views_lie_outside_the_table_and_survive_a_crash() {
        let machine = SimulatedDisk::new(1);
        let disk = Disk::from(machine.open());
        let before = disk.open_views().unwrap();
        disk.commit_views(record(7)).await.unwrap();
        assert_eq!(disk.load().unwrap(), []);
        disk.commit(Batch::new().delete([])).await.unwrap();

        let after = Disk::from(machine.open()).open_views().unwrap();
        assert_eq!(after.record, [7]);
        assert_eq!(after.disk_id, before.disk_id);
    }

    #[tokio::test(start_paused = true)]
    async fn view_record_waits_for_a_stalled_disk() {
        let machine = SimulatedDisk::new(1);
        let disk = Disk::from(machine.open());
        machine.set_stalled(true);
        let mut durable = disk.commit_views(record(7));
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!((&mut durable).now_or_never(), None);
        assert_eq!(disk.open_views().unwrap().record, []);

        machine.set_stalled(false);
        assert_eq!(durable.await, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn crash_keeps_a_prefix_of_batches_and_view_records() {
        let mut outcomes = BTreeSet::new();
        for seed in 0..100 {
            let machine = SimulatedDisk::new(seed);
            let disk = Disk::from(machine.open());
            drop(disk.commit(Batch::new().put([1], [1])));
            let durable = disk.commit_views(record(7));
            drop(disk.commit(Batch::new().put([2], [2])));

            let disk = Disk::from(machine.open());
            assert_eq!(durable.await, Err(DiskFailed));
            let keys = disk.load().unwrap().len();
            let has_record = disk.open_views().unwrap().record == [7];
            outcomes.insert((keys, has_record));
        }

        let prefixes = [(0, false), (1, false), (1, true), (2, true)];
        assert_eq!(outcomes, BTreeSet::from(prefixes));
    }

    #[tokio::test(start_paused = true)]
    async fn lost_disk_is_empty_and_fails_the_old_process() {
        for seed in 0..20 {
            let machine = SimulatedDisk::new(seed);
            let old = Disk::from(machine.open());
            old.commit(Batch::new().put([1], [1])).await.unwrap();
            old.commit_views(record(7)).await.unwrap();
            let pending = old.commit_views(record(8));

            machine.lose();
            assert_eq!(pending.await, Err(DiskFailed));
            assert_eq!(old.commit_views(record(9)).await, Err(DiskFailed));

            let new = Disk::from(machine.open());
            assert_eq!(new.load().unwrap(), []);
            assert_eq!(new.open_views().unwrap().record, []);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn disk_ids_are_distinct_and_repeat_with_the_seed() {
        let draw_ids = || {
            let mut ids = Vec::new();
            for seed in 0..10 {
                let machine = SimulatedDisk::new(seed);
                for _ in 0..3 {
                    let views = Disk::from(machine.open()).open_views().unwrap();
                    ids.push(views.disk_id);
                    machine.lose();
                }
            }
            ids
        };

        let ids = draw_ids();
        assert_eq!(ids, draw_ids());
        assert!(!ids.contains(&0));
        assert_eq!(BTreeSet::from_iter(ids).len(), 30);
    }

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
