//! The guards on calls, and on the calls to clients.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use gorums_runtime::interceptors::{AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor};
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Context, MethodDescriptor, NodeId, SystemBuilder};
use tokio::time::sleep;

use crate::replica::{Act, Roster};
use crate::roster::Entry;
use crate::roster::roster_gorums::RosterConfiguration;
use crate::{FIRST, SECOND, TRANSPORTS};

const CLIENT: NodeId = NodeId::new(100);

fn roster() -> Roster {
    Roster::new(1, Act::Reply)
}

/// An interceptor that lets only the clients with the right token receive calls.
struct ClientToken;

impl ServerInterceptor for ClientToken {
    fn admit_client(&self, context: &Context) -> Result<(), Status> {
        match context.metadata().get("token") {
            Some(token) if token == "right" => Ok(()),
            _ => Err(Status::unauthenticated("wrong token")),
        }
    }
}

/// An interceptor that refuses all calls while its flag is set.
#[derive(Clone)]
pub struct Revoked(Arc<AtomicBool>);

impl Revoked {
    pub fn new(is_revoked: bool) -> Self {
        Self(Arc::new(is_revoked.into()))
    }
}

impl ServerInterceptor for Revoked {
    fn admit(&self, _: &MethodDescriptor, _: &Context) -> Result<(), Status> {
        if self.0.load(Ordering::SeqCst) { Err(Status::permission_denied("revoked")) } else { Ok(()) }
    }
}

/// An interceptor that answers each call without its handler.
struct Cache;

impl ServerInterceptor for Cache {
    async fn intercept(&self, _: ServerCall, _: Next<'_>) -> Result<AnyMessage, Status> {
        Ok(AnyMessage::new(Entry { number: 7 }))
    }
}

/// An interceptor that records whether each call goes to clients.
#[derive(Clone, Default)]
struct Directions(Arc<Mutex<Vec<bool>>>);

impl ClientInterceptor for Directions {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        self.0.lock().unwrap().push(call.is_reverse());
        Ok(None)
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_admitted_client_joins_the_clients() {
    for (token, expected_clients, expected_result) in [("right", 1, Ok(())), ("wrong", 0, Err(Code::Unauthenticated))] {
        let systems = testing::systems(1, |_| roster().router().intercept(ClientToken)).await.unwrap();
        let mut metadata = MetadataMap::new();
        metadata.insert("token", token.parse().unwrap());
        let manager = systems.client(CLIENT).metadata(metadata).serve(roster().router()).connect_lazy().await.unwrap();
        sleep(SECOND).await;

        assert_eq!(systems.system(FIRST).clients().configuration().size(), expected_clients);
        let result = RosterConfiguration::new(manager.configuration()).collect(Entry::default()).all().await;
        assert_eq!(result.map(drop).map_err(|error| error.errors()[0].code()), expected_result);
    }
}

#[tokio::test(start_paused = true)]
async fn client_whose_calls_are_refused_receives_calls_by_default() {
    let systems = testing::systems(1, |_| roster().router().intercept(Revoked::new(true))).await.unwrap();
    let _manager = systems.client(CLIENT).serve(roster().router()).connect().await.unwrap();
    sleep(SECOND).await;

    let clients = RosterConfiguration::new(systems.system(FIRST).clients().configuration());
    assert_eq!(clients.collect(Entry::default()).all().await.unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn only_calls_to_clients_are_reverse() {
    let directions = Directions::default();
    let interceptor = directions.clone();
    let configure = move |_, builder: SystemBuilder| builder.manager(|manager| manager.intercept(interceptor.clone()));
    let systems = testing::systems_with(1, configure, |_| roster().router()).await.unwrap();
    let _manager = systems.client(CLIENT).serve(roster().router()).connect().await.unwrap();
    sleep(SECOND).await;

    let system = systems.system(FIRST);
    for nodes in [system.configuration(), system.clients().configuration()] {
        RosterConfiguration::new(nodes).collect(Entry::default()).all().await.unwrap();
    }
    assert_eq!(*directions.0.lock().unwrap(), [false, true]);
}

#[tokio::test(start_paused = true)]
async fn cache_does_not_answer_a_refused_call() {
    for transport in TRANSPORTS {
        for (is_revoked, expected) in [(false, Ok(7)), (true, Err(Code::PermissionDenied))] {
            let router = roster().router().intercept(Cache).intercept(Revoked::new(is_revoked));
            let manager = Servers::start([(router, Link::new())]).client().transport(transport).connect().await.unwrap();

            let result = RosterConfiguration::new(manager.configuration()).collect(Entry::default()).first().await;
            assert_eq!(result.map(|entry| entry.number).map_err(|error| error.errors()[0].code()), expected, "{transport:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn revocation_stops_an_open_streaming_multicast() {
    for transport in TRANSPORTS {
        let roster = roster();
        let revoked = Revoked::new(false);
        let router = roster.router().intercept(revoked.clone());
        let manager = Servers::start([(router, Link::new())]).client().transport(transport).connect().await.unwrap();
        let nodes = RosterConfiguration::new(manager.configuration());

        for number in 0..4 {
            revoked.0.store(number >= 2, Ordering::SeqCst);
            nodes.append(Entry { number }).detach();
            sleep(SECOND).await;
        }
        assert_eq!(roster.appended(), [0, 1], "{transport:?}");
    }
}
