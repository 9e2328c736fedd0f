//! The new names that dashboards and log queries use.

use std::fmt::Debug;

use gorums_runtime::Server;
use gorums_runtime::server::Router;
use gorums_runtime::metrics::{Description, Kind};
use gorums_store::StoreError;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::field::Field;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::{SECOND, open};

const TLS_RECORD_START: [u8; 3] = [22, 3, 1];

#[test]
fn metric_keeps_its_name_and_unit() {
    let metric = Description::all().iter().find(|metric| metric.name == "gorums.server.problems").unwrap();
    assert_eq!((metric.kind, metric.unit), (Kind::Gauge, "{problem}"));
}

/// A layer that collects the message and metadata of each event.
struct Recorder(watch::Sender<Vec<(String, &'static Metadata<'static>)>>);

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                self.0.send_modify(|events| events.push((format!("{value:?}"), event.metadata())));
            }
        });
    }
}

#[tokio::test]
async fn events_keep_their_names_and_fields() {
    let (sender, mut events) = watch::channel(Vec::new());
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(Recorder(sender)).with(LevelFilter::WARN)).unwrap();

    let server = Server::new(Router::new()).bind("127.0.0.1:0").await.unwrap().start();
    let mut client = TcpStream::connect(server.address()).await.unwrap();
    client.write_all(&TLS_RECORD_START).await.unwrap();

    let counted = events.wait_for(|events| {
        events.iter().any(|(message, event)| message == "tls_handshake_failed" && event.fields().field("count").is_some())
    });
    timeout(60 * SECOND, counted).await.expect("tls_handshake_failed with a count").unwrap();

    // A store writes nothing before its start, so the flush times out.
    tokio::time::pause();
    let dir = TempDir::new().unwrap();
    assert!(matches!(open(&dir).flush(SECOND).await, Err(StoreError::Write { .. })));
    assert!(events.borrow().iter().any(|(_, event)| event.name() == "disk_failed"));
}
