//! The names that dashboards and log queries use.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::metrics::{Description, Kind};
use gorums_runtime::{Server, testing};
use tracing::field::Field;
use tracing::span::{Attributes, Id};
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::ledger::ledger_gorums::{LedgerConfiguration, LedgerReplicaServer};
use crate::{Replica, entry};

#[test]
fn metrics_keep_their_names_units_and_labels() {
    for (name, kind, unit, labels) in [
        ("rpc.client.call.duration", Kind::Histogram, "s", "rpc.system.name rpc.method gorums.outcome error.type"),
        ("gorums.client.active_calls", Kind::Gauge, "{call}", "rpc.method"),
        ("gorums.client.node.reply.duration", Kind::Histogram, "s", "gorums.node.id server.address server.port"),
        ("gorums.client.node.errors", Kind::Counter, "{error}", "gorums.node.id server.address server.port rpc.response.status_code"),
        ("gorums.client.node.connected", Kind::Gauge, "1", "gorums.node.id server.address server.port"),
        ("gorums.client.node.connections", Kind::Counter, "{connection}", "gorums.node.id server.address server.port"),
        ("gorums.client.node.connection_failures", Kind::Counter, "{failure}", "gorums.node.id server.address server.port"),
        ("gorums.client.node.queue.messages", Kind::Gauge, "{message}", "gorums.node.id server.address server.port"),
        ("gorums.client.node.queue.messages.limit", Kind::Gauge, "{message}", "gorums.node.id server.address server.port"),
        ("gorums.client.node.queue.size", Kind::Gauge, "By", "gorums.node.id server.address server.port"),
        ("gorums.client.node.queue.size.limit", Kind::Gauge, "By", "gorums.node.id server.address server.port"),
        ("gorums.client.node.stragglers", Kind::Gauge, "{call}", "gorums.node.id server.address server.port"),
        ("gorums.client.node.lag", Kind::Gauge, "ms", "gorums.node.id server.address server.port"),
        ("gorums.client.node.dropped_one_way_calls", Kind::Counter, "{call}", "gorums.node.id server.address server.port"),
        ("rpc.server.call.duration", Kind::Histogram, "s", "rpc.system.name rpc.method rpc.response.status_code error.type"),
        ("gorums.server.wait.duration", Kind::Histogram, "s", "rpc.method"),
        ("gorums.server.waiting_requests", Kind::Gauge, "{request}", ""),
        ("gorums.server.streams", Kind::Gauge, "{stream}", ""),
        ("gorums.server.unread.size", Kind::Gauge, "By", ""),
    ] {
        let metric = Description::all().iter().find(|it| it.name == name).expect(name);
        assert_eq!((metric.kind, metric.unit), (kind, unit), "{name}");
        assert!(labels.split_whitespace().all(|it| metric.labels.contains(&it)), "{metric:?}");
    }
}

/// Records the name of each span and event, with each of its fields.
#[derive(Clone, Default)]
struct Names(Arc<Mutex<BTreeSet<(String, &'static str)>>>);

impl<S: Subscriber> Layer<S> for Names {
    fn on_new_span(&self, span: &Attributes<'_>, _: &Id, _: Context<'_, S>) {
        let name = span.metadata().name();
        self.0.lock().unwrap().extend(span.fields().iter().map(|it| (name.to_owned(), it.name())));
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut name = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                name = format!("{value:?}");
            }
        });
        self.0.lock().unwrap().extend(event.fields().map(|it| (name.clone(), it.name())));
    }
}

#[tokio::test(start_paused = true)]
async fn spans_and_events_keep_their_names_and_fields() {
    // A subscriber for one thread can miss the call sites that other tests reach first.
    let names = Names::default();
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(names.clone())).unwrap();

    let systems = testing::systems(2, |_| LedgerReplicaServer::new(Replica::default())).await.unwrap();
    systems.connected().await;
    let ledger = LedgerConfiguration::new(systems.system(1.into()).others().unwrap());
    let node = ledger.nodes().next().unwrap();
    ledger.read(entry(0)).all().await.unwrap();
    node.load(entry(u64::MAX)).await.expect_err("the handler panics");
    ledger.append(entry(1)).await.unwrap();
    tokio::spawn(async move { node.load(entry(3600)).await });
    tokio::time::sleep(Duration::from_secs(1)).await;
    systems.stop(1.into()).await.unwrap();

    let connections = [Err(std::io::Error::other("no descriptors")), Ok(tokio::io::duplex(1).0)];
    let server = Server::new(LedgerReplicaServer::new(Replica::default())).max_connections(0);
    server.serve_connections(futures::stream::iter(connections), std::future::pending()).await.unwrap();

    let server = Server::new(LedgerReplicaServer::new(Replica::default()));
    let manager = crate::connect(server, 2, |builder| builder).await;
    LedgerConfiguration::new(manager.configuration()).read(entry(0)).all().await.expect_err("one server counts once");

    let call = "otel.name otel.kind rpc.system.name rpc.system rpc.service rpc.method otel.status_code error.type";
    let names = names.0.lock().unwrap().clone();
    for (name, fields) in [
        ("quorum_call", format!("{call} gorums.deadline gorums.outcome gorums.configuration.id gorums.nodes")),
        ("multicast", format!("{call} gorums.deadline gorums.outcome gorums.configuration.id gorums.nodes")),
        ("node_call", format!("{call} gorums.deadline gorums.outcome gorums.node.id server.address server.port")),
        ("handler", format!("{call} gorums.peer.id rpc.response.status_code")),
        ("handler_panicked", "rpc.method error".into()),
        ("accept_failed", "error count hint".into()),
        ("connection_limit_reached", "limit count hint".into()),
        ("nodes_share_server", "gorums.node.id error".into()),
        ("shutdown_incomplete", "error".into()),
    ] {
        for field in fields.split(' ') {
            assert!(names.contains(&(name.to_owned(), field)), "{name} lacks {field}");
        }
    }
}
