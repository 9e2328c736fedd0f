//! Records the writes to a file, and opens the images that a power cut can leave.

mod rollback;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{env, fs, io, mem};

use fastrand::Rng;
use redb::{BackendError, StorageBackend};
use tokio::runtime::Runtime;

use super::error::ReadError;
use super::file::File;
use super::header::{SLOT_BYTES, SLOTS_OFFSET};
use crate::{Backend, Batch, Disk, Pair};

const PAGE_BYTES: usize = 4096;

/// The unit in which a write to the header can tear.
const WORD_BYTES: usize = 8;

/// The contents that the table may have after a crash.
type Allowed = Vec<Arc<Vec<Pair>>>;

#[derive(Clone, Debug)]
enum Change {
    Write(usize, Arc<[u8]>),
    SetLen(usize),
}

impl Change {
    fn apply(&self, image: &mut Vec<u8>) {
        match self {
            Self::Write(offset, data) => write(image, *offset, data),
            Self::SetLen(len) if *len < image.len() => image.truncate(*len),
            Self::SetLen(len) => image.extend_from_slice(&vec![0; len - image.len()]),
        }
    }
}

/// Writes the part of `data` that lies within the image.
fn write(image: &mut [u8], offset: usize, data: &[u8]) {
    let rest = image.get_mut(offset..).unwrap_or_default();
    let len = data.len().min(rest.len());
    rest[..len].copy_from_slice(&data[..len]);
}

/// A file on a machine: its durable bytes, and the changes in the page cache.
#[derive(Clone, Debug, Default)]
struct Machine {
    durable: Vec<u8>,
    unsynced: Vec<Change>,
}

impl Machine {
    fn with(durable: Vec<u8>) -> Self {
        let unsynced = Vec::new();
        Self { durable, unsynced }
    }

    fn with_new_file() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("1.redb");
        drop(File::create(&path, b"label").unwrap());
        Self::with(fs::read(path).unwrap())
    }

    fn sync(&mut self) {
        for change in self.unsynced.drain(..) {
            change.apply(&mut self.durable);
        }
    }

    /// Returns the bytes that a process reads.
    fn cached(&self) -> Vec<u8> {
        let mut machine = self.clone();
        machine.sync();
        machine.durable
    }

    /// Loses a random subset of the unsynced pages, length changes and words of the header.
    fn cut_power(&self, rng: &mut Rng) -> Self {
        let page_survival = [0.0, 0.5, 0.9, 1.0][rng.usize(..4)];
        let word_survival = [0.0, 0.5, 1.0, 1.0][rng.usize(..4)];
        self.keep_parts(page_survival, word_survival, rng)
    }

    /// Cuts the power so that half of the header's unsynced words are lost.
    fn tear_header(&self, rng: &mut Rng) -> Self {
        self.keep_parts(1.0, 0.5, rng)
    }

    /// Keeps each unsynced page, and each such word of the header, with the given probability.
    fn keep_parts(&self, page_survival: f64, word_survival: f64, rng: &mut Rng) -> Self {
        let mut image = self.durable.clone();
        for change in &self.unsynced {
            match change {
                Change::SetLen(_) if rng.bool() => change.apply(&mut image),
                Change::SetLen(_) => {}
                Change::Write(offset, data) => {
                    let (unit, survival) = match offset {
                        0 => (WORD_BYTES, word_survival),
                        _ => (PAGE_BYTES, page_survival),
                    };
                    for (at, part) in (*offset..).step_by(unit).zip(data.chunks(unit)) {
                        if rng.f64() < survival {
                            write(&mut image, at, part);
                        }
                    }
                }
            }
        }
        Self::with(image)
    }
}

#[derive(Debug)]
enum Event {
    Change(Change),
    Sync,
    Allow(Allowed),
}

#[derive(Debug)]
struct Recording {
    image: Vec<u8>,
    events: Vec<Event>,
}

/// A redb backend in memory that records its events.
#[derive(Clone, Debug)]
struct Recorder(Arc<Mutex<Recording>>);

impl Recorder {
    fn new(image: Vec<u8>) -> Self {
        let events = Vec::new();
        Self(Arc::new(Mutex::new(Recording { image, events })))
    }

    fn push(&self, event: Event) {
        let mut recording = self.0.lock().unwrap();
        if let Event::Change(change) = &event {
            change.apply(&mut recording.image);
        }
        recording.events.push(event);
    }

    fn open(&self) -> Result<File, ReadError> {
        File::verify(Path::new("image"), self.clone()).map(|(file, _)| file)
    }
}

impl StorageBackend for Recorder {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.lock().unwrap().image.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let recording = self.0.lock().unwrap();
        let data = recording
            .image
            .get(offset as usize..offset as usize + out.len());
        out.copy_from_slice(data.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.push(Event::Change(Change::SetLen(len as usize)));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.push(Event::Sync);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.push(Event::Change(Change::Write(offset as usize, data.into())));
        Ok(())
    }
}

/// A process that has a file open.
trait Program {
    fn open(recorder: Recorder) -> Self;
    fn load(&self) -> Vec<Pair>;
    /// Prepares for commits.
    fn start(&self) {}
    fn commit(&self, batch: Batch);
}

/// A process of this release.
struct Member {
    file: Arc<File>,
    runtime: Runtime,
}

impl Program for Member {
    fn open(recorder: Recorder) -> Self {
        let file = recorder.open().unwrap_or_else(|error| panic!("{error}"));
        let runtime = tokio::runtime::Builder::new_current_thread().build();
        Self {
            file: Arc::new(file),
            runtime: runtime.unwrap(),
        }
    }

    fn load(&self) -> Vec<Pair> {
        self.file.load().unwrap()
    }

    fn start(&self) {
        self.file.start(b"label").unwrap();
        self.file.writer().release();
    }

    fn commit(&self, batch: Batch) {
        let disk = Disk::new(Arc::clone(&self.file) as _);
        self.runtime.block_on(disk.commit(batch)).unwrap();
    }
}

/// The recorded life of one process.
struct Run {
    machine: Machine,
    allowed: Allowed,
    events: Vec<Event>,
}

impl Run {
    /// Opens the file, asserts that its content is allowed, commits `batches`, and closes it.
    fn record(machine: Machine, allowed: Allowed, batches: Vec<Batch>) -> Self {
        Self::record_with::<Member>(machine, allowed, batches)
    }

    fn record_with<P: Program>(machine: Machine, allowed: Allowed, batches: Vec<Batch>) -> Self {
        let recorder = Recorder::new(machine.cached());
        let program = P::open(recorder.clone());
        let mut pairs = Arc::new(program.load());
        assert!(allowed.contains(&pairs), "a commit is lost or partial");
        recorder.push(Event::Allow(vec![Arc::clone(&pairs)]));

        program.start();
        for batch in batches {
            let mut table: BTreeMap<_, _> = pairs.iter().cloned().collect();
            batch.clone().apply_to(&mut table);
            let before = mem::replace(&mut pairs, Arc::new(table.into_iter().collect()));
            recorder.push(Event::Allow(vec![before, Arc::clone(&pairs)]));
            program.commit(batch);
            recorder.push(Event::Allow(vec![Arc::clone(&pairs)]));
        }

        drop(program);
        let events = mem::take(&mut recorder.0.lock().unwrap().events);
        Self {
            machine,
            allowed,
            events,
        }
    }

    /// Calls `visit` just before each sync. Returns the final state.
    fn replay(mut self, mut visit: impl FnMut(&Machine, &Allowed)) -> (Machine, Allowed) {
        for event in self.events {
            match event {
                Event::Change(change) => self.machine.unsynced.push(change),
                Event::Allow(allowed) => self.allowed = allowed,
                Event::Sync if self.machine.unsynced.is_empty() => {}
                Event::Sync => {
                    visit(&self.machine, &self.allowed);
                    self.machine.sync();
                }
            }
        }
        (self.machine, self.allowed)
    }
}

fn small_batch(rng: &mut Rng) -> Batch {
    let value = vec![rng.u8(..); rng.usize(..6000)];
    let batch = Batch::new().delete([rng.u8(..8)]);
    batch
        .put([rng.u8(..8)], value)
        .put("n", rng.u64(..).to_le_bytes())
}

/// Returns batches that make the file grow and then shrink.
fn workload(rng: &mut Rng) -> Vec<Batch> {
    let large = vec![1; rng.usize(1 << 20..2 << 20)];
    let mut batches = vec![small_batch(rng), small_batch(rng).put("large", large)];
    let emptied = (0..8).fold(Batch::new(), |batch, key| batch.delete([key]));
    batches.push(emptied.delete("large"));
    // redb frees the pages two commits later, and shrinks the file in steps. Closing and opening
    // take steps too.
    batches.extend((0..rng.usize(3..7)).map(|_| small_batch(rng)));
    batches
}

/// Kills the process or cuts the power, restarts, and does so again during that run, `crashes`
/// times in all.
fn crash(machine: &Machine, allowed: &Allowed, crashes: u32, rng: &mut Rng) {
    let machine = match rng.u8(..4) {
        0 if crashes > 1 => machine.clone(),
        _ => machine.cut_power(rng),
    };

    let run = Run::record(machine, allowed.clone(), vec![small_batch(rng)]);
    if crashes > 1 {
        run.replay(|machine, allowed| {
            if rng.u8(..8) == 0 {
                crash(machine, allowed, crashes - 1, rng);
            }
        });
    }
}

/// Returns the seed in the variable `SEED`, or as many as `SEEDS` asks for, and prints each.
fn seeds() -> impl Iterator<Item = u64> {
    let number = |name| Some(env::var(name).ok()?.parse::<u64>().expect(name));
    let all = 0..number("SEEDS").unwrap_or(1);
    let seeds = number("SEED").map_or(all, |seed| seed..seed + 1);
    seeds.inspect(|seed| println!("SEED={seed}"))
}

#[test]
fn acknowledged_commits_survive_power_cuts() {
    for seed in seeds() {
        let rng = &mut Rng::with_seed(seed);
        let mut machine = Machine::with_new_file();
        let mut allowed = vec![Arc::default()];
        let mut has_grown = false;
        let mut has_shrunk = false;

        // Whether a run shrinks the file depends on where redb puts its pages.
        for runs in 0.. {
            if runs >= 2 && has_grown && has_shrunk {
                break;
            }
            assert!(runs < 50, "the workload must grow and shrink the file");

            let run = Run::record(machine, allowed, workload(rng));
            (machine, allowed) = run.replay(|machine, allowed| {
                let len = machine.cached().len();
                has_grown |= len > machine.durable.len();
                has_shrunk |= len < machine.durable.len();
                let trials = if len == machine.durable.len() { 1 } else { 6 };
                (0..trials).for_each(|_| crash(machine, allowed, 3, rng));
            });
        }
    }
}

/// Random subsets rarely hit this case: only the header reaches the disk, in the run of a process
/// or of its successor.
#[test]
fn header_never_gets_ahead_of_the_rest_of_the_file() {
    let keep_only_the_header = |machine: &Machine, allowed: &Allowed| {
        let mut machine = machine.clone();
        let is_header = |change: &Change| matches!(change, Change::Write(0, _));
        machine.unsynced.retain(is_header);
        machine.sync();
        Run::record(machine, allowed.clone(), Vec::new());
    };

    let batches = workload(&mut Rng::with_seed(0));
    let run = Run::record(Machine::with_new_file(), vec![Arc::default()], batches);
    run.replay(|machine, allowed| {
        keep_only_the_header(machine, allowed);
        let resizes = |change: &Change| matches!(change, Change::SetLen(_));
        if machine.unsynced.iter().any(resizes) {
            Run::record(machine.clone(), allowed.clone(), Vec::new()).replay(keep_only_the_header);
        }
    });
}

/// A slot that has a new transaction id and an old root would roll back the last commit if it
/// passed for intact.
#[test]
fn torn_commit_slot_stays_invalid_during_recovery() {
    const TRANSACTION_ID_OFFSET: usize = 104;
    let batches = (0..4).map(|n| Batch::new().put("n", [n])).collect();
    let run = Run::record(Machine::with_new_file(), vec![Arc::default()], batches);

    let mut last_commit = None;
    run.replay(|machine, allowed| {
        if allowed.len() > 1 {
            last_commit = Some((machine.clone(), allowed.clone()));
        }
    });
    let (machine, allowed) = last_commit.unwrap();

    let mut image = machine.durable.clone();
    let written = machine.cached();
    for slot in [SLOTS_OFFSET, SLOTS_OFFSET + SLOT_BYTES] {
        let at = slot + TRANSACTION_ID_OFFSET;
        write(&mut image, at, &written[at..][..WORD_BYTES]);
    }

    Run::record(Machine::with(image), allowed, Vec::new()).replay(|machine, allowed| {
        Run::record(Machine::with(machine.cached()), allowed.clone(), Vec::new());
    });
}

#[test]
fn truncated_file_never_opens_with_fewer_commits() {
    let rng = &mut Rng::with_seed(0);
    let run = Run::record(
        Machine::with_new_file(),
        vec![Arc::default()],
        workload(rng),
    );
    run.replay(|machine, allowed| {
        let mut image = machine.durable.clone();
        image.truncate(rng.usize(1..image.len() / PAGE_BYTES) * PAGE_BYTES);
        match Recorder::new(image).open() {
            // While the file grows or shrinks, its end is unused.
            Ok(file) => assert!(allowed.contains(&Arc::new(file.load().unwrap()))),
            Err(error) => assert!(matches!(error, ReadError::Damaged { .. }), "{error}"),
        }
    });
}

/// The file is a copy from a killed process, and its cut removes only the last commit.
#[test]
fn truncation_is_not_taken_for_an_unfinished_commit() {
    let recorder = Recorder::new(Machine::with_new_file().durable);
    let image = || recorder.0.lock().unwrap().image.clone();
    let member = Member::open(recorder.clone());
    member.start();

    let len_before = image().len();
    member.commit(Batch::new().put("large", vec![1; 2 * len_before]));
    let mut truncated = image();
    truncated.truncate(len_before);

    let error = Recorder::new(truncated).open().unwrap_err();
    assert!(matches!(error, ReadError::Damaged { .. }), "{error}");
    assert!(error.to_string().contains("is truncated"), "{error}");
}

#[test]
fn file_of_another_program_or_a_later_redb_is_refused_unchanged() {
    let mut later = Machine::with_new_file().durable;
    for slot in [SLOTS_OFFSET, SLOTS_OFFSET + SLOT_BYTES] {
        later[slot] += 1;
    }

    for image in [vec![2; PAGE_BYTES], later] {
        let recorder = Recorder::new(image.clone());
        recorder.open().unwrap_err();
        assert!(recorder.0.lock().unwrap().image == image);
    }
}
