use std::fs;

use redb::{Database, TableDefinition};
use tempfile::TempDir;

use super::*;
use crate::{Batch, Disk, Owner, Store};

fn owner(member: u32) -> Owner {
    Owner {
        system: "map",
        member,
        founders: Vec::new(),
        replacement: "replace it",
    }
}

/// The labels of running members, whose ids start at 1.
struct Members(Vec<Label>);

impl Members {
    fn start(n: u32) -> Self {
        let mut members = Self((1..=n).map(|id| Label::new(&owner(id))).collect());
        (0..n as usize).for_each(|at| members.restart(at));
        members
    }

    fn restart(&mut self, at: usize) {
        self.0[at].push_run(fastrand::u64(1..));
        for other in (0..self.0.len()).filter(|other| *other != at) {
            for (from, to) in [(at, other), (other, at)] {
                let greeting = self.0[from].greeting(true);
                self.0[to].record(greeting.sender, &greeting);
            }
        }
    }

    /// Returns a copy of a member's label, and restarts the member.
    fn back_up(&mut self, at: usize) -> Label {
        let copy = self.0[at].clone();
        self.restart(at);
        copy
    }

    fn back_up_one_at_a_time(&mut self) -> Vec<Label> {
        (0..self.0.len()).map(|at| self.back_up(at)).collect()
    }
}

fn write(path: &Path, label: &Label, batch: Batch) {
    let label = label.encode_to_vec();
    let file = File::create(path, &label).unwrap();
    file.start(&label).unwrap();
    // Closing the file waits for the commit.
    drop(Disk::new(std::sync::Arc::new(file)).commit(batch));
}

fn files(labels: &[Label]) -> (TempDir, Vec<PathBuf>) {
    let dir = TempDir::new().unwrap();
    let path = |at| dir.path().join(format!("{}.redb", at + 1));
    let paths: Vec<PathBuf> = (0..labels.len()).map(path).collect();
    for (path, label) in paths.iter().zip(labels) {
        write(path, label, Batch::new().put("key", "value"));
    }
    (dir, paths)
}

fn contents(paths: &[PathBuf]) -> Vec<Option<Vec<u8>>> {
    paths.iter().map(|path| fs::read(path).ok()).collect()
}

/// Asserts that `restore` fails with `expected` in its message, and changes and creates no file.
#[track_caller]
fn assert_refused(paths: &[PathBuf], expected: &str) {
    let before = contents(paths);
    let error = restore("map", paths).unwrap_err().to_string();
    assert!(error.contains(expected), "{error}");
    assert!(contents(paths) == before, "a file has changed");
}

#[test]
fn restored_copies_accept_each_other_and_no_other_outdated_file() {
    for seed in 0..4 {
        fastrand::seed(seed);
        let mut members = Members::start(4);
        let outdated = members.back_up_one_at_a_time();
        let mut order = [0, 1, 2];
        fastrand::shuffle(&mut order);
        let copies = order.map(|at| {
            members.restart(fastrand::usize(..4));
            members.back_up(at)
        });
        let (_dir, paths) = files(&copies);

        // An interrupted call has rewritten only some files.
        let accepted = match seed % 2 {
            0 => restore("map", &paths[1..]).unwrap(),
            _ => Vec::new(),
        };
        let accepted = [restore("map", &paths).unwrap(), accepted].concat();
        let accepted: Vec<_> = accepted.iter().map(|copy| &copy.path).collect();
        assert_eq!(accepted, [&paths[0], &paths[1]], "seed {seed}");
        let before = contents(&paths);
        assert_eq!(restore("map", &paths).unwrap(), [], "seed {seed}");
        assert!(contents(&paths) == before, "seed {seed}");

        for (path, copy) in paths.iter().zip(&copies) {
            let store = Store::open(path, owner(copy.member)).unwrap();
            assert_eq!(store.disk().load().unwrap().len(), 1);
            let restored = store.label().clone();
            assert!(restored.is_outdated_by(&members.0[3].greeting(true)));
            let greeting = restored.greeting(true);
            assert!(!copies.iter().any(|other| other.is_outdated_by(&greeting)));
            for other in outdated.iter().filter(|other| other.member != copy.member) {
                assert!(other.is_outdated_by(&greeting), "seed {seed}");
                assert!(Label::new(&owner(other.member)).is_outdated_by(&greeting));
            }
        }
    }
}

#[test]
fn copy_from_before_a_declaration_is_accepted() {
    let mut members = Members::start(2);
    let copy = members.back_up(0);
    members.0[0] = Label::new(&owner(1));
    members.0[0].incarnation = 7;
    members.restart(0);
    let (_dir, paths) = files(&[copy, members.back_up(1)]);
    let text = restore("map", &paths).unwrap()[0].to_string();
    assert!(text.ends_with("1.redb, although member 2 had seen a later state of member 1"));
    let store = Store::open(&paths[1], owner(2)).unwrap();
    assert!(
        !store.label().rejects(&members.0[0]),
        "the way back is open"
    );
}

#[test]
fn files_that_are_not_one_backup_are_refused() {
    let mut copies = Members::start(3).back_up_one_at_a_time();
    copies[0].cluster = "map:1,2,3".to_owned();
    let changed = |change: fn(&mut Label)| {
        let mut label = copies[2].clone();
        change(&mut label);
        label
    };
    let (_dir, paths) = files(&copies);
    let unrelated = Members::start(3).back_up(2);
    for (label, expected) in [
        (changed(|it| it.system.push('s')), "belongs to maps"),
        (changed(|it| it.member = 1), "both belong to member 1"),
        (changed(|it| it.cluster.push('x')), "map:1,2,3 and x"),
        (changed(|it| it.format = 3), "has format 3"),
        (unrelated, "their histories differ"),
    ] {
        fs::remove_file(&paths[2]).unwrap();
        write(&paths[2], &label, Batch::new().put("key", "value"));
        assert_refused(&paths, expected);
    }
}

#[test]
fn file_of_a_rejected_start_is_refused() {
    let copies = Members::start(3).back_up_one_at_a_time();
    let (_dir, paths) = files(&copies);
    let mut fresh = Label::new(&owner(1));
    let never_started = fresh.clone();
    fresh.push_run(1);
    // Member 4 has no record of member 1, so it does not object.
    fresh.record(4, &Members::start(4).0[3].greeting(true));
    for (label, batch) in [
        (&never_started, Batch::new()),
        (&fresh, Batch::new().put("term", "0")),
        (&copies[0], Batch::new()),
    ] {
        fs::remove_file(&paths[0]).unwrap();
        write(&paths[0], label, batch);
        assert_refused(&paths, "1.redb is not a backup of member 1");
    }
}

#[test]
fn unusable_file_is_refused() {
    let (_dir, mut paths) = files(&Members::start(3).back_up_one_at_a_time());
    let in_use = Store::open(&paths[2], owner(3)).unwrap();
    assert_refused(&paths, "already open");
    drop(in_use);
    let whole = fs::read(&paths[2]).unwrap();
    for len in [whole.len() - 4096, 100, 0] {
        fs::write(&paths[2], &whole[..len]).unwrap();
        assert_refused(&paths, "copy it again");
    }
    fs::remove_file(&paths[2]).unwrap();
    assert_refused(&paths, "cannot open");
    paths[2] = paths[0].clone();
    assert_refused(&paths, "they are one file");
}

#[test]
fn format_1_file_stays_unchanged() -> Result<(), BoxError> {
    let dir = TempDir::new()?;
    let paths = [dir.path().join("1.redb")];
    let database = Database::create(&paths[0])?;
    let transaction = database.begin_write()?;
    transaction.open_table(TableDefinition::<&[u8], &[u8]>::new("state"))?;
    transaction.commit()?;
    drop(database);
    let before = contents(&paths);
    assert_eq!(restore("map", &paths)?, []);
    assert!(contents(&paths) == before);
    Ok(())
}
