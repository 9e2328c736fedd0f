use std::fs;

use redb::{Database, TableDefinition};
use tempfile::TempDir;

use super::*;
use crate::store::label::Runs;
use crate::{Batch, BoxError, Disk, Owner, Peer, Store};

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
        Self::start_on((1..=n).map(|id| Label::new(&owner(id))).collect())
    }

    /// Starts members whose disk ids are ten times their ids, and whose records are `old`.
    fn start_with_views(n: u32) -> Self {
        let labels = (1..=n).map(|id| {
            let mut label = Label::new(&owner(id));
            label.disk_id = u64::from(10 * id);
            label.set_view_record(ViewRecord {
                bytes: b"old".to_vec(),
                has_been_listed: true,
            });
            label
        });
        Self::start_on(labels.collect())
    }

    fn start_on(labels: Vec<Label>) -> Self {
        let mut members = Self(labels);
        (0..members.0.len()).for_each(|at| members.restart(at));
        members
    }

    fn restart(&mut self, at: usize) {
        self.0[at].push_run(fastrand::u64(1..));
        for other in (0..self.0.len()).filter(|other| *other != at) {
            for (from, to) in [(at, other), (other, at)] {
                let greeting = self.0[from].greeting(Some(0), Runs::All);
                let member = self.0[from].member;
                self.0[to].record(member, &greeting);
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

fn accepting(without: &[u32]) -> RestoreOptions {
    RestoreOptions {
        without: without.to_vec(),
        accept_outdated: true,
        accept_unclosed: false,
    }
}

/// Asserts that `restore` fails with `expected` in its message, and changes and creates no file.
#[track_caller]
fn assert_refused(paths: &[PathBuf], expected: &str) {
    assert_refused_with(paths, &accepting(&[]), expected);
}

#[track_caller]
fn assert_refused_with(paths: &[PathBuf], options: &RestoreOptions, expected: &str) {
    let before = contents(paths);
    let error = restore("map", paths, options).unwrap_err().to_string();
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
            0 => {
                restore("map", &paths[1..], &accepting(&[copies[0].member, 4]))
                    .unwrap()
                    .accepted
            }
            _ => Vec::new(),
        };
        let run = || restore("map", &paths, &accepting(&[4])).unwrap().accepted;
        let accepted = [run(), accepted].concat();
        let accepted: Vec<_> = accepted.iter().map(|copy| &copy.path).collect();
        assert_eq!(accepted, [&paths[0], &paths[1]], "seed {seed}");

        let before = contents(&paths);
        assert_eq!(run(), [], "seed {seed}");
        assert!(contents(&paths) == before, "seed {seed}");

        for (path, copy) in paths.iter().zip(&copies) {
            let store = Store::open(path, owner(copy.member)).unwrap();
            assert_eq!(store.disk().load().unwrap().len(), 1);
            let restored = store.label().clone();
            assert!(restored.is_outdated_by(&members.0[3].greeting(Some(0), Runs::All)));

            let greeting = restored.greeting(Some(0), Runs::All);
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

    let text = restore("map", &paths, &accepting(&[])).unwrap().accepted[0].to_string();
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
        (changed(|label| label.system.push('s')), "belongs to maps"),
        (changed(|label| label.member = 1), "both belong to member 1"),
        (changed(|label| label.cluster.push('x')), "map:1,2,3 and x"),
        (changed(|label| label.format = 4), "has format 4"),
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
    fresh.record(4, &Members::start(4).0[3].greeting(Some(0), Runs::All));

    for (label, batch) in [
        (&never_started, Batch::new()),
        (&fresh, Batch::new().put("term", "0")),
    ] {
        fs::remove_file(&paths[0]).unwrap();
        write(&paths[0], label, batch);
        assert_refused(&paths, "1.redb is not a backup of member 1");
    }
}

#[test]
fn outdated_copies_are_refused_by_default() {
    let (_dir, paths) = files(&Members::start(3).back_up_one_at_a_time());
    assert_refused_with(
        &paths,
        &RestoreOptions::default(),
        "a later state of members 1, 2.",
    );
}

#[test]
fn empty_copy_that_has_met_its_witnesses_is_accepted() {
    let copies = Members::start(3).back_up_one_at_a_time();
    let (_dir, paths) = files(&copies);
    fs::remove_file(&paths[0]).unwrap();
    write(&paths[0], &copies[0], Batch::new());

    let restored = restore("map", &paths, &accepting(&[])).unwrap();
    assert_eq!(restored.accepted[0].member, 1);
}

#[test]
fn member_without_a_file_must_be_named() {
    let (_dir, paths) = files(&Members::start(3).back_up_one_at_a_time());
    assert_refused(&paths[..1], "no file for members 2, 3.");
    assert_refused(&paths[..2], "no file for member 3.");
    assert_refused_with(&paths[..1], &accepting(&[2, 4]), "no file for member 3.");
    let restored = restore("map", &paths[..2], &accepting(&[2, 3])).unwrap();
    assert_eq!((restored.members, restored.without), (vec![1, 2], vec![3]));
}

#[test]
fn format_1_file_stands_in_for_one_unmet_founder() -> Result<(), BoxError> {
    let mut owner = owner(1);
    owner.founders.extend((1..=3).map(|id| Peer {
        id,
        address: String::new(),
    }));
    let mut label = Label::new(&owner);
    label.push_run(1);

    let (dir, mut paths) = files(&[label.clone()]);
    for name in ["2.redb", "3.redb"] {
        assert_refused(&paths, "no file for members 2, 3.");
        paths.push(format_1_file(dir.path().join(name))?);
    }
    assert_eq!(restore("map", &paths, &accepting(&[]))?.format_1_files, 2);

    label.record(2, &Members::start(2).0[1].greeting(Some(0), Runs::All));
    fs::remove_file(&paths[0])?;
    write(&paths[0], &label, Batch::new());
    assert_refused(&paths, "no file for member 2.");
    Ok(())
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

fn format_1_file(path: PathBuf) -> Result<PathBuf, BoxError> {
    let database = Database::create(&path)?;
    let transaction = database.begin_write()?;
    transaction.open_table(TableDefinition::<&[u8], &[u8]>::new("state"))?;
    transaction.commit()?;
    Ok(path)
}

#[test]
fn format_1_file_stays_unchanged() -> Result<(), BoxError> {
    let dir = TempDir::new()?;
    let paths = [format_1_file(dir.path().join("1.redb"))?];
    let before = contents(&paths);
    let text = restore("map", &paths, &RestoreOptions::default())?.to_string();
    assert!(text.starts_with("files in format 1: 1;"), "{text}");
    assert!(contents(&paths) == before);
    Ok(())
}

#[test]
fn copy_from_before_a_recorded_commit_is_rewound_only_on_request() {
    let Members(mut labels) = Members::start(2);
    let copy = labels[0].clone();
    let counter = labels[0].raise_counter();
    let greeting = labels[0].greeting(Some(counter), Runs::Current);
    assert!(labels[1].record(1, &greeting));
    let (_dir, paths) = files(&[copy, labels.remove(1)]);

    let defaults = RestoreOptions::default();
    assert_refused_with(&paths, &defaults, "a later state of member 1");
    restore("map", &paths, &accepting(&[])).unwrap();
    assert_eq!(restore("map", &paths, &defaults).unwrap().accepted, []);
}

// Only Unix lets the test read a locked file.
#[cfg(unix)]
#[test]
fn copy_of_an_open_file_is_accepted_only_on_request() {
    let (_dir, paths) = files(&Members::start(2).0);
    let store = Store::open(&paths[1], owner(2)).unwrap();
    let copy = fs::read(&paths[1]).unwrap();
    drop(store);
    restore("map", &paths, &RestoreOptions::default()).unwrap();

    fs::write(&paths[1], copy).unwrap();
    assert_refused(&paths, "2.redb. Copies of running members");

    let options = RestoreOptions {
        accept_unclosed: true,
        ..RestoreOptions::default()
    };
    restore("map", &paths, &options).unwrap();
}

/// Restores `paths`, and gives the record `new` to the files at `indexes`.
fn renew(
    paths: &[PathBuf],
    options: &RestoreOptions,
    indexes: &[usize],
) -> Result<Restored, RestoreError> {
    let views = RestoredViews {
        record: b"new".to_vec(),
        files: indexes.to_vec(),
    };
    restore_with_views("map", paths, options, |_| Ok(Some(views)))
}

fn label_of(path: &Path, member: u32) -> Label {
    Store::open(path, owner(member)).unwrap().label().clone()
}

#[test]
fn file_with_a_view_is_refused_with_a_remedy() {
    let (_dir, paths) = files(&Members::start_with_views(2).0);
    assert_refused(&paths, "1.redb stores a view of gorums-members; use that");
}

#[test]
fn plan_sees_the_files_and_can_refuse_them() {
    let (_dir, paths) = files(&Members::start_with_views(2).0);
    let before = contents(&paths);

    let restored = restore_with_views("map", &paths, &accepting(&[]), |files| {
        let expected = BackupFile {
            path: paths[1].clone(),
            member: 2,
            disk_id: 20,
            record: b"old".to_vec(),
        };
        assert_eq!(files[1..], [expected]);
        Err(BoxError::from("too few"))
    });

    assert_eq!(restored.unwrap_err().to_string(), "too few");
    assert!(contents(&paths) == before);
}

#[test]
fn plan_without_views_needs_all_files() {
    let (_dir, paths) = files(&Members::start_with_views(2).0[..1]);
    let restored = restore_with_views("map", &paths, &accepting(&[]), |_| Ok(None));
    assert!(matches!(restored, Err(RestoreError::Incomplete { .. })));
}

#[test]
fn chosen_files_of_an_incomplete_backup_get_the_record_and_accept_each_other() {
    let copies = Members::start_with_views(5).back_up_one_at_a_time();
    let (_dir, paths) = files(&copies[..3]);

    let before = contents(&paths);
    let refused = renew(&paths, &RestoreOptions::default(), &[0, 2]);
    assert!(matches!(refused, Err(RestoreError::Outdated { .. })));
    assert!(contents(&paths) == before);

    renew(&paths, &accepting(&[]), &[0, 2]).unwrap();
    for (at, record) in [b"new", b"old", b"new"].into_iter().enumerate() {
        let label = label_of(&paths[at], copies[at].member);
        assert_eq!(label.view_record, record);
        assert!(!copies.iter().any(|other| label.rejects(other)));
    }
}

#[test]
fn unlisted_file_can_get_the_record_but_a_new_file_without_a_disk_id_cannot() {
    let mut unlisted = Label::new(&owner(2));
    unlisted.disk_id = 20;
    unlisted.push_run(1);
    let (_dir, paths) = files(&[Label::new(&owner(1)), unlisted]);

    renew(&paths, &accepting(&[]), &[0]).unwrap();

    let label = label_of(&paths[1], 2);
    assert_eq!((label.format, label.awaits_view()), (3, false));
}
