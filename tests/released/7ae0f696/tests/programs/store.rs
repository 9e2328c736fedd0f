//! Files that remember a rejection, and the remedy for a damaged file.

use std::fmt::Debug;
use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use gorums_runtime::{NodeId, Server, System, testing};
use gorums_store::{Batch, Owner, RestoreError, RestoreOptions, Store, StoreError, restore};
use tempfile::TempDir;
use tracing::field::Field;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

const REPLACEMENT: &str = "copy the data to a new member";

fn path(dir: &TempDir, member: u32) -> PathBuf {
    dir.path().join(format!("{member}.redb"))
}

fn open(dir: &TempDir, member: u32) -> Result<Store, StoreError> {
    Store::open(path(dir, member), Owner { system: "map", member, founders: Vec::new(), replacement: REPLACEMENT })
}

/// Runs the members 1 and 2 on `stores`, until member 1 has committed. Without a second store,
/// member 2 is down. The end of the runtime closes the files.
fn serve<const N: usize>(stores: [Result<Store, StoreError>; N]) -> Result<(), StoreError> {
    let stores = stores.map(Result::unwrap);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    runtime.block_on(async {
        stores.iter().try_for_each(Store::start).unwrap();
        let served = stores.clone();
        let server = move |system: &System| match served.get(system.id().get() as usize - 1) {
            Some(store) => Server::new(store.service()),
            None => Server::new(system.status_service()),
        };
        let systems = testing::systems(2, server).await.unwrap();
        if N == 1 {
            systems.kill(NodeId::new(2));
        }

        for (id, store) in (1..).zip(&stores) {
            store.meet(&systems.system(NodeId::new(id))).await?;
        }
        stores[0].disk().commit(Batch::new().put("key", "value")).await.unwrap();
        Ok(())
    })
}

/// Returns the directory of both members, and one in which member 1 has started by mistake.
fn right_and_wrong_directory() -> (TempDir, TempDir) {
    let (right, wrong) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    serve([open(&right, 1), open(&right, 2)]).unwrap();

    let result = serve([open(&wrong, 1), open(&right, 2)]);
    assert!(matches!(result, Err(StoreError::Lost { .. })), "{result:?}");
    (right, wrong)
}

/// A layer that collects the message and metadata of each event.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<(String, &'static Metadata<'static>)>>>);

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                self.0.lock().unwrap().push((format!("{value:?}"), event.metadata()));
            }
        });
    }
}

#[test]
fn rejected_file_fails_and_warns_without_its_witness() {
    let recorder = Recorder::default();
    let subscriber = tracing_subscriber::registry().with(recorder.clone()).with(LevelFilter::WARN);
    tracing::subscriber::set_global_default(subscriber).unwrap();

    let (right, wrong) = right_and_wrong_directory();
    for _ in 0..2 {
        let result = serve([open(&wrong, 1)]);
        assert!(matches!(result, Err(StoreError::Lost { .. })), "{result:?}");
    }
    serve([open(&right, 1)]).unwrap();

    let name = "file_rejected_before";
    let events = recorder.0.lock().unwrap().clone();
    let (message, event) = events.iter().find(|(_, event)| event.name() == name).expect(name);
    assert_eq!(*event.level(), Level::WARN);
    assert!(event.target().starts_with("gorums_store") && message.contains(name), "{event:?}: {message}");
}

#[test]
fn declaration_ends_a_rejection() {
    let (right, wrong) = right_and_wrong_directory();
    let declared = open(&wrong, 1).inspect(|store| store.declare_new().unwrap());
    serve([declared, open(&right, 2)]).unwrap();
    serve([open(&wrong, 1)]).unwrap();
}

#[test]
fn restore_refuses_a_rejected_file_without_its_witness() {
    let (_, wrong) = right_and_wrong_directory();
    let options = RestoreOptions { without: vec![2], accept_outdated: true };
    let result = restore("map", [path(&wrong, 1)], &options);
    assert!(matches!(result, Err(RestoreError::NotABackup { member: 1, witness: 2, .. })), "{result:?}");
}

#[test]
fn reason_for_damage_ends_with_the_replacement() {
    let dir = TempDir::new().unwrap();
    fs::write(path(&dir, 1), [7; 8192]).unwrap();
    match open(&dir, 1) {
        Err(StoreError::Damaged { reason, .. }) => assert!(reason.ends_with(REPLACEMENT), "{reason}"),
        other => panic!("{other:?}"),
    }
}
