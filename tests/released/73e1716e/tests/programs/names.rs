//! The new names that dashboards and log queries use.

use std::fmt::Debug;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use gorums_runtime::metrics::{Description, Kind};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Manager, NodeId, Server};
use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::{NotaryConfiguration, NotaryReplicaServer, Replica, servers, text};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn metrics_keep_their_names_units_and_labels() {
    let metric = Description::all().iter().find(|it| it.name == "gorums.client.node.lost_messages").unwrap();
    assert_eq!((metric.kind, metric.unit), (Kind::Counter, "{message}"));
    assert!(["gorums.node.id", "server.address", "server.port"].iter().all(|it| metric.labels.contains(it)));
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

/// Sends messages whose handlers do not end, and disconnects.
async fn hold(servers: &Servers, messages: usize, bytes: usize) {
    let manager = servers.client().connect().await.unwrap();
    let notary = NotaryConfiguration::new(manager.configuration()).with_options(CallOptions::new().with_timeout(3600 * SECOND));
    (0..messages).for_each(|_| notary.hold(text(bytes)).detach());
    manager.shutdown(SECOND).await;
    tokio::time::sleep(SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn events_keep_their_names_and_fields() {
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(Recorder).with(LevelFilter::WARN)).unwrap();

    let small = Server::new(NotaryReplicaServer::new(Replica)).memory_budget(16 << 20);
    hold(&Servers::start([(small, Link::new())]), 40, 1 << 19).await;

    let one = servers(1);
    for _ in 0..17 {
        hold(&one, 1000, 0).await;
    }

    // Each lane has a connection, and the connections alternate between two servers.
    let (two, dials) = (servers(2), AtomicU32::new(0));
    let balancer = move |_| std::future::ready(two.connect(NodeId::new(1 + dials.fetch_add(1, Ordering::SeqCst) % 2), &Link::new()));
    let manager = Manager::builder().nodes([(1, "127.0.0.1:4000")]).connector(balancer).connect().await.unwrap();
    for lane in ["a", "b", "c"] {
        NotaryConfiguration::new(manager.configuration()).sign(text(1)).with_lane(lane).all().await.unwrap();
    }

    let names = NAMES.lock().unwrap().clone();
    for (name, fields) in [
        ("memory_budget_reached", "limit hint"),
        ("node_has_several_servers", "gorums.node.id error"),
        ("orphan_limit_reached", "client.address count hint"),
    ] {
        for field in fields.split(' ') {
            assert!(names.contains(&(name.to_owned(), field)), "{name} lacks {field}");
        }
    }
}
