//! The identity of callers, and the restrictions on them.

use gorums_runtime::interceptors::{AllowedPeers, ServerInterceptor};
use gorums_runtime::server::Router;
use gorums_runtime::testing::{self, Link, Servers};
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{CallOptions, Context, MethodDescriptor, NodeId, SystemBuilder, Transport};
use tokio::time::sleep;

use crate::journal::Entry;
use crate::journal::journal_gorums::{JournalConfiguration, JournalReplicaServer};
use crate::replica::Journal;
use crate::{FIRST, SECOND, TRANSPORTS};

const OTHER_MEMBER: NodeId = NodeId::new(2);
const CLIENT: NodeId = NodeId::new(100);

/// An interceptor that admits only the user whom a proxy has named.
struct OnlyAlice;

impl ServerInterceptor for OnlyAlice {
    fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        match context.http_headers().get("x-user") {
            Some(user) if user == "alice" => Ok(()),
            _ => Err(Status::permission_denied("for alice only")),
        }
    }
}

fn user(name: &str) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    metadata.insert("x-user", name.parse().unwrap());
    metadata
}

fn router(journal: Journal) -> Router {
    Router::new().add_replica(JournalReplicaServer::new(journal))
}

#[tokio::test(start_paused = true)]
async fn call_metadata_does_not_override_the_headers_of_a_node_stream() {
    let servers = Servers::start([(router(Journal::default()).intercept(OnlyAlice), Link::new())]);

    for (in_headers, in_call, expected) in [("alice", "bob", Ok(())), ("bob", "alice", Err(Code::PermissionDenied))] {
        let builder = servers.client().transport(Transport::NodeStream).metadata(user(in_headers));
        let manager = builder.connect().await.unwrap();
        let options = CallOptions::inherit().metadata(user(in_call));
        let nodes = JournalConfiguration::new(manager.configuration()).with_options(options);

        let result = nodes.get(Entry::default()).all().await;
        assert_eq!(result.map(drop).map_err(|error| error.errors()[0].code()), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn each_spelling_of_a_name_restricts_its_method() {
    for name in ["journal.Journal/Get", "/journal.Journal/Get", "journal.Journal.Get"] {
        let guarded = router(Journal::default()).intercept(AllowedPeers::members().of(name));
        let systems = testing::systems(1, move |_| guarded.clone()).await.unwrap();
        let manager = systems.client(CLIENT).connect().await.unwrap();
        let nodes = JournalConfiguration::new(manager.configuration());

        let error = nodes.get(Entry::default()).all().await.expect_err(name);
        assert_eq!(error.errors()[0].code(), Code::PermissionDenied, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn removed_member_is_refused_on_its_open_stream() {
    for transport in TRANSPORTS {
        let journal = Journal::default();
        let guarded = router(journal.clone()).intercept(AllowedPeers::members());
        let configure = move |_, builder: SystemBuilder| builder.manager(|manager| manager.transport(transport));
        let systems = testing::systems_with(2, configure, move |_| guarded.clone()).await.unwrap();
        let others = JournalConfiguration::new(systems.system(OTHER_MEMBER).others().unwrap());

        others.append(Entry { number: 1 }).detach();
        sleep(10 * SECOND).await;

        systems.system(FIRST).manager().remove_node(OTHER_MEMBER).unwrap();
        sleep(10 * SECOND).await;

        others.append(Entry { number: 2 }).detach();
        sleep(10 * SECOND).await;
        assert_eq!(journal.appended(), [1], "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn member_does_not_handle_a_request_for_another_member() {
    for transport in TRANSPORTS {
        let journal = Journal::default();
        let served = router(journal.clone());
        let systems = testing::systems(1, move |_| served.clone()).await.unwrap();
        let address = systems.system(FIRST).manager().node(FIRST).unwrap().socket_address().unwrap();

        let builder = systems.client(CLIENT).transport(transport).check_node_ids();
        let manager = builder.connect_lazy().await.unwrap();
        manager.set_nodes([(OTHER_MEMBER, address.to_string())]).unwrap();
        let nodes = JournalConfiguration::new(manager.configuration());

        nodes.append(Entry::default()).detach();
        sleep(10 * SECOND).await;
        assert!(journal.appended().is_empty(), "{transport:?}");

        let error = nodes.get(Entry::default()).all().await.unwrap_err();
        assert_eq!(error.errors()[0].code(), Code::FailedPrecondition, "{transport:?}");
        assert!(!error.may_be_handled(), "{transport:?}");
    }
}
