//! The cluster's name and its founders.

use gorums_runtime::server::Router;
use gorums_runtime::testing::systems;
use gorums_runtime::tonic::Code;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{NodeId, System, Transport};
use tokio::time::sleep;

use super::Log;
use super::cluster::{Cluster, SECOND, Setup, owner};
use super::handlers::{Reader, read};
use crate::{Owner, Peer, Store};

fn named(name: &'static str) -> Setup {
    Setup::default().configure(move |_, builder| builder.cluster(name))
}

/// Serves the only member of a cluster with this name, and returns the error's message.
fn serve_as(store: Store, name: &'static str) -> Result<(), String> {
    let served = named(name).run(1, async |members| members.serve(store).await);
    served.map_err(|error| error.to_string())
}

fn founder(member: u32, founders: &[u32]) -> Owner {
    let peer = |&id| Peer {
        id,
        address: format!("host-{id}:1"),
    };
    Owner {
        founders: founders.iter().map(peer).collect(),
        ..owner(member)
    }
}

#[tokio::test]
async fn system_needs_a_name_and_the_id_of_the_file() {
    let cluster = Cluster::new(2);
    let systems = systems(1, System::status_service).await.unwrap();
    let system = systems.system(NodeId::new(1));

    for (id, expected) in [(1, "needs a cluster name"), (2, "the system has the id 1")] {
        let error = cluster.open(id).serve(&system, Router::new()).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
        assert_eq!(cluster.label(id).runs, []);
    }
}

#[test]
fn store_is_served_once() {
    let store = Cluster::new(1).open(1);
    serve_as(store.clone(), "prod").unwrap();

    let error = serve_as(store, "prod").unwrap_err();
    assert!(error.contains("has been served before"), "{error}");
}

#[test]
fn file_keeps_its_name_until_it_is_renamed() {
    let cluster = Cluster::new(1);
    serve_as(cluster.open_as(founder(1, &[1])), "prod").unwrap();
    serve_as(cluster.open(1), "prod").unwrap();

    let error = serve_as(cluster.open(1), "test").unwrap_err();
    assert!(
        error.contains(r#"cluster "prod", not to "test""#),
        "{error}"
    );

    let store = cluster.open(1);
    store.forget_cluster();
    serve_as(store, "test").unwrap();
    serve_as(cluster.open(1), "prod").unwrap_err();
}

#[test]
fn member_with_another_name_waits_and_shows_both() {
    let log = Log::of(&["start_waits"]);
    let cluster = Cluster::used();
    let setup = Setup::default().configure(|id, builder| match id.get() {
        1 => builder.cluster("typo"),
        _ => builder,
    });

    cluster.run_with(setup, &[2, 3], async |members| {
        let store = cluster.open(1);
        store.forget_cluster();
        members.start(store).await.unwrap();
        assert_eq!(members.serving().await, [2, 3]);

        let expected = r#"the cluster "typo", and its peer to "test""#;
        let problems = members.problems(members.client().cluster("typo")).await;
        assert!(problems.contains(expected), "{problems}");
        assert!(log.count(expected) > 0, "{}", log.text());
    });
}

#[test]
fn members_with_other_founders_refuse_all_calls_of_each_other() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let cluster = Cluster::new(3);
        let (reader, setup) = Reader::serve();
        let setup = setup
            .configure(move |_, builder| builder.manager(|manager| manager.transport(transport)));

        cluster.run_with(setup, &[], async |members| {
            for owner in [founder(1, &[1, 3]), founder(2, &[1, 2]), owner(3)] {
                let store = cluster.open_as(owner);
                store.found_alone().unwrap();
                members.serve(store).await.unwrap();
            }
            sleep(SECOND).await;

            for (from, to) in [(1, 2), (2, 1)] {
                let error = read(members.system(from).manager(), to).await.unwrap_err();
                assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
                assert!(error.to_string().contains("founders are"), "{error}");
            }
            assert_eq!(reader.calls(), 0);

            // A member that has joined later has no founders.
            for (from, to) in [(1, 3), (3, 1), (1, 1)] {
                read(members.system(from).manager(), to).await.unwrap();
            }
        });
    }
}

#[test]
fn founders_in_a_callers_header_are_compared() {
    let cluster = Cluster::new(1);
    let (_, setup) = Reader::serve();
    cluster.run_with(setup, &[], async |members| {
        members
            .serve(cluster.open_as(founder(1, &[1, 2])))
            .await
            .unwrap();

        for (founders, is_accepted) in [("map:1,2", true), ("map:1,2,3", false)] {
            let mut headers = MetadataMap::new();
            headers.insert("gorums-node-id", 2.into());
            headers.insert("founders", founders.parse().unwrap());
            let caller = members.client().metadata(headers);
            let caller = caller.connect_lazy().await.unwrap();
            assert_eq!(read(&caller, 1).await.is_ok(), is_accepted);
        }
    });
}

#[test]
fn waiting_file_takes_a_corrected_list_and_name() {
    let cluster = Cluster::new(3);
    cluster.run_with(named("typo"), &[], async |members| {
        members
            .start(cluster.open_as(founder(1, &[1, 2])))
            .await
            .unwrap();
        assert!(members.ready(1).await.is_none());
    });

    cluster.run(&[], async |members| {
        for id in cluster.ids() {
            members
                .start(cluster.open_as(founder(id, &[1, 2, 3])))
                .await
                .unwrap();
        }
        assert_eq!(members.serving().await, [1, 2, 3]);
    });
    assert_eq!(cluster.open_as(founder(1, &[1])).founders().len(), 3);
}
