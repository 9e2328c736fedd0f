//! Passes files between this release and redb 2.6, which 0.2.0 uses.

use std::{fs, io};

use fastrand::Rng;
use flate2::read::GzDecoder;
use redb::StorageBackend as _;
use redb2::{Database, ReadableTable, TableDefinition};

use super::{
    Allowed, Change, Machine, Program, Recorder, Run, crash, seeds, small_batch, workload,
};
use crate::store::header::{FLAGS_OFFSET, RECOVERY_REQUIRED, SLOTS_OFFSET};
use crate::{Batch, Pair};

const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");

/// A process that uses its file as 0.2.0 does.
struct OldRelease(Database);

impl Program for OldRelease {
    fn open(recorder: Recorder) -> Self {
        recorder.sync_data().unwrap();

        let database = Database::builder().create_with_backend(OldBackend(recorder));
        let mut database = database.unwrap();
        database.check_integrity().unwrap();
        Self(database)
    }

    fn load(&self) -> Vec<Pair> {
        let table = self.0.begin_read().unwrap().open_table(RECORDS).unwrap();
        let pairs = table.iter().unwrap().map(|pair| {
            let (key, value) = pair.unwrap();
            (key.value().to_vec(), value.value().to_vec())
        });
        pairs.collect()
    }

    fn commit(&self, batch: Batch) {
        let transaction = self.0.begin_write().unwrap();
        let mut table = transaction.open_table(RECORDS).unwrap();
        for (key, value) in &batch.changes {
            match value {
                Some(value) => table.insert(key.as_slice(), value.as_slice()).unwrap(),
                None => table.remove(key.as_slice()).unwrap(),
            };
        }

        drop(table);
        transaction.commit().unwrap();
    }
}

/// The backend of 0.2.0, which forces a recovery at each start, and syncs a larger length.
#[derive(Debug)]
struct OldBackend(Recorder);

impl redb2::StorageBackend for OldBackend {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut data = vec![0; len];
        self.0.read(offset, &mut data)?;
        if offset == 0 && len > SLOTS_OFFSET {
            data[FLAGS_OFFSET] |= RECOVERY_REQUIRED;
        }
        Ok(data)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let grows = len > self.0.len()?;
        self.0.set_len(len)?;
        if grows {
            self.0.sync_data()?;
        }
        Ok(())
    }

    fn sync_data(&self, _: bool) -> io::Result<()> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        Ok(self.0.write(offset, data)?)
    }
}

/// Returns a file that 0.2.0 has created, and its content.
fn old_file() -> (Machine, Allowed) {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/data/0.2.0/listed.redb.gz"
    );
    let mut image = Vec::new();
    let mut packed = GzDecoder::new(fs::File::open(path).unwrap());
    io::copy(&mut packed, &mut image).unwrap();

    let pairs = vec![(b"key".to_vec(), b"value".to_vec())];
    (Machine::with(image), vec![pairs.into()])
}

/// Returns a file that this release has migrated and closed, and its content.
fn migrated_file() -> (Machine, Allowed) {
    let (machine, allowed) = old_file();
    Run::record(machine, allowed, Vec::new()).replay(|_, _| {})
}

/// Returns whether a write to the header is all that a power cut can lose.
fn has_only_an_unsynced_header(machine: &Machine) -> bool {
    matches!(machine.unsynced[..], [Change::Write(0, _)])
}

#[test]
fn commits_of_0_2_0_survive_its_crash() {
    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        for (machine, allowed) in [old_file(), migrated_file()] {
            let run = Run::record_with::<OldRelease>(machine, allowed, workload(rng));
            run.replay(|machine, allowed| crash(machine, allowed, 2, rng));
        }
    }
}

/// Tears each write of the migration, and of the migration that continues it.
#[test]
fn migration_survives_power_cuts() {
    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        for ((machine, allowed), steps) in [(old_file(), 3), (migrated_file(), 2)] {
            let old = Run::record_with::<OldRelease>(machine, allowed, vec![small_batch(rng)]);
            let (machine, allowed) = old.replay(|_, _| {});

            let mut cuts = 0;
            Run::record(machine, allowed, Vec::new()).replay(|machine, allowed| {
                if cuts == steps {
                    return;
                }
                cuts += 1;
                assert!(has_only_an_unsynced_header(machine));

                // The first is a killed process, whose write reaches the disk later or never.
                let torn = [machine.clone(), machine.tear_header(rng)];
                for machine in torn {
                    let next = Run::record(machine, allowed.clone(), Vec::new());
                    next.replay(|machine, allowed| {
                        Run::record(machine.tear_header(rng), allowed.clone(), Vec::new());
                    });
                }
            });
            assert_eq!(cuts, steps);
        }
    }
}

/// Kills this release before each sync, also while it opens and closes the file.
#[test]
fn release_0_2_0_can_continue_with_a_killed_or_closed_file() {
    let roll_back = |machine: &Machine, allowed: &Allowed, batches: Vec<Batch>| {
        let old = Run::record_with::<OldRelease>(machine.clone(), allowed.clone(), batches);
        let (machine, allowed) = old.replay(|_, _| {});
        Run::record(machine, allowed, Vec::new());
    };

    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        let new_file = (Machine::with_new_file(), vec![Vec::new().into()]);
        for (machine, allowed) in [new_file, migrated_file()] {
            let run = Run::record(machine, allowed, workload(rng));
            let (closed, allowed) =
                run.replay(|machine, allowed| roll_back(machine, allowed, vec![small_batch(rng)]));
            roll_back(&closed, &allowed, workload(rng));
        }
    }
}
