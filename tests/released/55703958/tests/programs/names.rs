//! The new names that log queries use.

use std::fmt::Debug;
use std::future::{pending, ready};
use std::io;
use std::sync::{Arc, Mutex};

use futures::channel::mpsc;
use gorums_runtime::server::{Router, StreamLimits};
use gorums_runtime::testing::Link;
use gorums_runtime::{Manager, NodeId, Server, System, testing};
use tokio::time::sleep;
use tracing::field::Field;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::SECOND;
use crate::replica::{Act, Survey};
use crate::survey::Question;
use crate::survey::survey_gorums::{SurveyConfiguration, SurveyReplicaServer};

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

fn router() -> Router {
    Router::new().add_replica(SurveyReplicaServer::new(Survey { seconds: 1, act: Act::Reply(1) }))
}

async fn exceed_the_stream_limit() {
    let server = Server::new(router()).stream_limits(StreamLimits::new().streams_per_address(1));
    let (accept, incoming) = mpsc::unbounded();
    tokio::spawn(server.serve_connections(incoming, pending()));

    let mut managers = Vec::new();
    for port in [5001, 5002] {
        let accept = accept.clone();
        let connector = move |_| {
            // Only clients with an IP address are limited.
            let (near, far) = Link::new().connect();
            accept.unbounded_send(io::Result::Ok(far.with_peer_address(([10, 0, 0, 2], port).into()))).unwrap();
            ready(io::Result::Ok(near))
        };
        let manager = Manager::builder().addresses(["10.0.0.1:4000"]).connector(connector).connect_lazy().await.unwrap();
        let answer = SurveyConfiguration::new(manager.configuration()).collect_async(Question {}).first().await;
        assert_eq!(answer.is_ok(), managers.is_empty());
        managers.push(manager);
    }
}

async fn exhaust_the_client_ids() {
    // The ids of clients start above this one.
    let id = u32::MAX - 1;
    let configure = move |_, _| System::builder(id, [(id, "10.0.0.1:4000")]);
    let systems = testing::systems_with(1, configure, |_| router()).await.unwrap();

    let _manager = systems.client(NodeId::new(100)).serve(router()).connect().await.unwrap();
    sleep(SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn warnings_keep_their_names_and_fields() {
    let recorder = Recorder::default();
    let subscriber = tracing_subscriber::registry().with(recorder.clone()).with(LevelFilter::WARN);
    tracing::subscriber::set_global_default(subscriber).unwrap();

    exceed_the_stream_limit().await;
    exhaust_the_client_ids().await;

    let events = recorder.0.lock().unwrap().clone();
    for (name, fields) in [
        ("stream_limit_reached", &["client.address", "client.port", "limit", "count", "hint"][..]),
        ("client_ids_exhausted", &["error", "count", "hint"]),
    ] {
        let (_, event) = events.iter().find(|(message, _)| message == name).expect(name);
        assert_eq!((event.target(), *event.level()), ("gorums_runtime", Level::WARN));
        for field in fields {
            assert!(event.fields().field(field).is_some(), "{name} lacks {field}");
        }
    }
}
