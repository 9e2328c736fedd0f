//! The new names that log queries use.

use std::fmt::Debug;
use std::fs;
use std::sync::{Arc, Mutex};

use gorums_runtime::interceptors::AllowedPeers;
use gorums_runtime::server::Router;
use gorums_runtime::{System, SystemBuilder, testing};
use gorums_store::{Owner, Peer, Store};
use tempfile::TempDir;
use tokio::time::sleep;
use tracing::field::Field;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::SECOND;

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

#[tokio::test(start_paused = true)]
async fn warnings_keep_their_names_and_fields() {
    let recorder = Recorder::default();
    let subscriber = tracing_subscriber::registry().with(recorder.clone()).with(LevelFilter::WARN);
    tracing::subscriber::set_global_default(subscriber).unwrap();

    let without_tls = |_, builder: SystemBuilder| builder.identify_by(|_| None);
    let misspelt = |system: &System| Router::new().add_replica(system.status_service()).intercept(AllowedPeers::members().of("no.Such/Method"));
    let _systems = testing::systems_with(1, without_tls, misspelt).await.unwrap();

    // The server checks the names once its task runs.
    sleep(SECOND).await;

    let dir = TempDir::new().unwrap();
    let staged = dir.path().join("1.redb.new");
    fs::write(&staged, "a staged copy").unwrap();

    let founders = vec![Peer { id: 1, address: "one.test:4000".to_owned() }];
    let owner = Owner { system: "map", member: 1, founders, replacement: "replace it" };
    let store = Store::open(dir.path().join("1.redb"), owner).unwrap();
    assert_eq!(fs::read_to_string(staged).unwrap(), "a staged copy");

    let events = recorder.0.lock().unwrap().clone();
    assert!(events.iter().any(|(_, event)| event.name() == "staged_file_ignored"));
    for name in ["node_ids_unverified", "restriction_unmatched"] {
        let (_, event) = events.iter().find(|(message, _)| message == name).expect(name);
        assert_eq!(event.target(), "gorums_runtime");
        assert!(event.fields().field("error").is_some(), "{name}");
        assert!(event.fields().field("hint").is_some(), "{name}");
    }
}
