//! Passes files between this release and redb 2.6, which 0.2.0 uses.

use std::{fs, io, panic};

use fastrand::Rng;
use flate2::read::GzDecoder;
use redb::StorageBackend as _;
use redb2::{Database, ReadableTable, TableDefinition};

use super::{Allowed, Machine, Program, Recorder, Run, crash, seeds, small_batch, workload};
use crate::store::header::{FLAGS_OFFSET, Header, RECOVERY_REQUIRED, SLOTS_OFFSET, Slot};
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

/// The backend of 0.2.0, which corrects the header that redb reads, and syncs a larger length.
#[derive(Debug)]
struct OldBackend(Recorder);

impl redb2::StorageBackend for OldBackend {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut data = vec![0; len];
        self.0.read(offset, &mut data)?;
        if offset == 0
            && let Some(header) = data.first_chunk_mut()
        {
            *header = corrected(Header(*header)).0;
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

/// Forces a recovery, and replaces a torn slot with the other one.
fn corrected(mut header: Header) -> Header {
    const SECOND_SLOT_IS_PRIMARY: u8 = 1;
    const TWO_PHASE_COMMIT: u8 = 4;
    let flags = header.0[FLAGS_OFFSET];
    header.0[FLAGS_OFFSET] |= RECOVERY_REQUIRED;

    let (slots, _) = header.0[SLOTS_OFFSET..].as_chunks_mut();
    let primary = usize::from(flags & SECOND_SLOT_IS_PRIMARY);
    let secondary = 1 - primary;
    match [primary, secondary].map(|index| Slot(slots[index]).is_intact()) {
        [true, false] => slots[secondary] = slots[primary],
        [false, true] if flags & TWO_PHASE_COMMIT == 0 => slots[primary] = slots[secondary],
        _ => {}
    }
    header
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

/// Returns files of a 0.2.0 that died in its last commit, with and without that commit's pages.
fn crashed_files(rng: &mut Rng) -> Vec<(Machine, Allowed)> {
    let mut files = Vec::new();
    for (machine, allowed) in [old_file(), migrated_file()] {
        let batches = vec![small_batch(rng), small_batch(rng)];
        let mut last_commit = None;
        Run::record_with::<OldRelease>(machine, allowed, batches).replay(|machine, allowed| {
            if allowed.len() > 1 {
                last_commit = Some((machine.clone(), allowed.clone()));
            }
        });

        let (machine, allowed) = last_commit.unwrap();
        let [before, after] = [0, 1].map(|index| vec![allowed[index].clone()]);
        files.push((machine.keep_parts(0.0, 1.0, rng), before));
        files.push((machine.keep_parts(1.0, 1.0, rng), after));
    }
    files
}

/// Returns the states in which a power cut can interrupt the migration of a file.
fn interrupted_migrations(machine: &Machine, allowed: &Allowed) -> Vec<Machine> {
    let is_migrated = |machine: &Machine| {
        let header = Header(*machine.durable.first_chunk().unwrap());
        !header.is_migrating() && header == header.map_slots(Slot::with_tables_only)
    };

    let mut states = Vec::new();
    Run::record(machine.clone(), allowed.clone(), Vec::new()).replay(|machine, _| {
        if !is_migrated(machine) {
            states.push(machine.clone());
        }
    });
    states
}

/// Returns a batch whose keys fill several levels of pages. The two versions split those
/// differently.
fn many_keys(rng: &mut Rng) -> Batch {
    (0..300).fold(Batch::new(), |batch, _| {
        let key = format!("{}{:0>400}", rng.u8(..2), rng.u16(..200));
        match rng.u8(..4) {
            0 => batch.delete(key),
            _ => batch.put(key, [rng.u8(..)]),
        }
    })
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
        for (machine, allowed) in crashed_files(rng) {
            let states = interrupted_migrations(&machine, &allowed);
            assert!(!states.is_empty());

            for state in states {
                // The first is a killed process, whose write reaches the disk later or never.
                for machine in [state.clone(), state.tear_header(rng)] {
                    for next in interrupted_migrations(&machine, &allowed) {
                        Run::record(next.tear_header(rng), allowed.clone(), Vec::new());
                    }
                }
            }
        }
    }
}

#[test]
fn release_0_2_0_loses_no_commit_of_a_half_migrated_file() {
    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        for (machine, allowed) in crashed_files(rng) {
            for state in interrupted_migrations(&machine, &allowed) {
                for image in [state.cached(), state.tear_header(rng).durable] {
                    // That release may refuse the file, but this one must then still open it.
                    let recorder = Recorder::new(image);
                    let _ = panic::catch_unwind(|| OldRelease::open(recorder.clone()));

                    let image = recorder.0.lock().unwrap().image.clone();
                    Run::record(Machine::with(image), allowed.clone(), Vec::new());
                }
            }
        }
    }
}

/// Kills this release or cuts the power before each sync, also while it opens and closes the file.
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
            let batches = [workload(rng), vec![many_keys(rng), many_keys(rng)]].concat();
            let run = Run::record(machine, allowed, batches);
            let (closed, allowed) = run.replay(|machine, allowed| {
                let crashed = if rng.bool() {
                    machine.clone()
                } else {
                    machine.cut_power(rng)
                };
                roll_back(&crashed, allowed, vec![small_batch(rng)]);
            });

            let batches = [vec![many_keys(rng)], workload(rng)].concat();
            roll_back(&closed, &allowed, batches);
        }
    }
}
