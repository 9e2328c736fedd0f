//! The new names that dashboards and log queries use.

use std::fmt::Debug;
use std::sync::Mutex;

use gorums_runtime::metrics::{Description, Kind};
use gorums_runtime::{NodeId, testing};
use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::{MirrorConfiguration, SECOND, member, text};

#[test]
fn metrics_keep_their_names_and_units() {
    for name in ["gorums.server.memory.size", "gorums.server.memory.size.limit"] {
        let metric = Description::all().iter().find(|it| it.name == name).unwrap();
        assert_eq!((metric.kind, metric.unit), (Kind::Gauge, "By"));
    }
}

/// The name of each event, with each of its fields.
static NAMES: Mutex<Vec<(String, &str)>> = Mutex::new(Vec::new());

struct Recorder;

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                NAMES.lock().unwrap().extend(event.fields().map(|it| (format!("{value:?}"), it.name())));
            }
        });
    }
}

#[tokio::test(start_paused = true)]
async fn events_keep_their_names_and_fields() {
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(Recorder).with(LevelFilter::INFO)).unwrap();

    let systems = testing::systems(2, member).await.unwrap();
    systems.connected().await;
    MirrorConfiguration::new(systems.system(NodeId::new(1)).others().unwrap()).tell(text(5 << 20)).await.unwrap_err();
    tokio::time::sleep(120 * SECOND).await;
    systems.kill(NodeId::new(2));
    tokio::time::sleep(120 * SECOND).await;

    let names = NAMES.lock().unwrap().clone();
    for (name, fields) in [
        ("delivery_failed", "gorums.node.id server.address error"),
        ("peer_recovered", "gorums.node.id server.address"),
        ("peer_unreachable", "gorums.node.id server.address error"),
    ] {
        for field in fields.split(' ') {
            assert!(names.contains(&(name.to_owned(), field)), "{name} lacks {field}");
        }
    }
}
