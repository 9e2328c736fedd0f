//! The check for lost state under the settings of a user's manager and server.

use std::future::pending;
use std::io;

use futures::FutureExt;
use gorums_runtime::interceptors::{
    AllowedPeers, AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall,
    ServerInterceptor,
};
use gorums_runtime::server::Router;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::codec::CompressionEncoding::{Gzip, Zstd};
use gorums_runtime::tonic::metadata::MetadataValue;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{
    Context, Credentials, ManagerBuilder, MethodDescriptor, NodeId, Server, System, SystemBuilder,
    Transport,
};
use rcgen::{CertificateParams, KeyPair, PublicKeyData, SanType};
use tokio::time::{sleep, timeout};
use tracing::subscriber::set_default;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

use super::Log;
use super::cluster::{Cluster, SECOND, Setup};
use crate::store::label::NO_DISK_ID;

const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

const TWO: NodeId = NodeId::new(2);
const THREE: NodeId = NodeId::new(3);

fn warnings() -> Log {
    Log::of(&["lost_state_check_off"])
}

fn over(transport: Transport) -> Setup {
    Setup::default()
        .configure(move |_, builder| builder.manager(|manager| manager.transport(transport)))
}

pub(super) fn with_node_keys(count: u32) -> impl Fn(NodeId, SystemBuilder) -> SystemBuilder {
    let keys: Vec<KeyPair> = (0..count).map(|_| KeyPair::generate().unwrap()).collect();

    move |id, builder| {
        let uri = format!("gorums://node/{id}").try_into().unwrap();
        let mut names = CertificateParams::default();
        names.subject_alt_names.push(SanType::URI(uri));
        let key = &keys[id.get() as usize - 1];
        let certificate = names.self_signed(key).unwrap();

        let public_keys = keys.iter().map(KeyPair::subject_public_key_info);
        let credentials = Credentials::builder()
            .node_keys((1..).map(NodeId::new).zip(public_keys))
            .certificate(certificate.pem(), key.serialize_pem());
        builder.tls(credentials.build().unwrap())
    }
}

/// Makes a stranger of process 3: a client with an id, or a member that has yet to be added.
pub(super) fn without_three(system: &System, router: Router) -> Server {
    if system.id() != THREE {
        system.remove_member(THREE).unwrap();
    }
    router.into()
}

/// A server interceptor that refuses calls without a token, with the given code.
struct DemandToken(Code);

impl ServerInterceptor for DemandToken {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        if context.metadata().contains_key("token") {
            return Ok(());
        }
        Err(Status::new(self.0, "the call needs a token"))
    }
}

struct SendToken;

impl ClientInterceptor for SendToken {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let token = MetadataValue::from_static("secret");
        call.metadata_mut().insert("token", token);
        Ok(None)
    }
}

/// Makes member `id` refuse the calls without a token.
fn guard_at(id: u32, code: Code) -> impl Fn(&System, Router) -> Server {
    move |system, router| {
        if system.id().get() == id {
            return router.intercept(DemandToken(code)).into();
        }
        router.into()
    }
}

// The runtime or the store gives most of these codes a meaning of its own.
const CODES: [Code; 6] = [
    Code::DeadlineExceeded,
    Code::FailedPrecondition,
    Code::PermissionDenied,
    Code::Unauthenticated,
    Code::Unavailable,
    Code::Unimplemented,
];

#[test]
fn refusal_is_no_acceptance_and_is_shown() {
    let cluster = Cluster::used();
    for transport in TRANSPORTS {
        for code in CODES {
            let log = Log::of(&["start_waits", "lost_state_check_off"]);
            let setup =
                over(transport).server(move |_, router| router.intercept(DemandToken(code)).into());

            cluster.run_with(setup, &[1, 2], async |members| {
                assert_eq!(members.serving().await, [], "{transport:?}, {code:?}");

                let problems = members
                    .problems(members.client().intercept(SendToken))
                    .await;
                assert!(problems.contains("the call needs a token"), "{problems}");
                assert_eq!(log.count("the call needs a token"), 2, "{}", log.text());
            });
        }
    }
}

#[test]
fn refused_greetings_of_a_serving_member_cause_a_warning_whatever_their_code() {
    let cluster = Cluster::new(2);
    for transport in TRANSPORTS {
        for code in CODES {
            let log = warnings();
            cluster.run_with(
                over(transport).server(guard_at(2, code)),
                &[2],
                async |members| {
                    members.serve(cluster.open_alone(1)).await.unwrap();

                    // The first retries are quick, so their number must not count.
                    sleep(4 * SECOND).await;
                    assert_eq!(log.text(), "", "{transport:?}, {code:?}");
                    sleep(4 * SECOND).await;
                    assert_eq!(
                        log.count("the call needs a token"),
                        1,
                        "{transport:?}, {code:?}"
                    );
                },
            );
        }
    }
}

#[test]
fn warning_repeats_while_the_member_commits_and_is_healthy() {
    let log = warnings();
    let setup = Setup::default().server(guard_at(2, Code::PermissionDenied));

    Cluster::used().run_with(setup, &[1, 2, 3], async |members| {
        sleep(130 * SECOND).await;
        for part in [
            "WARN",
            "check for lost state is off",
            "and node 2",
            "store.Members/Meet keeps",
        ] {
            assert_eq!(log.count(part), 6, "{}", log.text());
        }

        assert_eq!(
            members
                .problems(members.client().intercept(SendToken))
                .await,
            ""
        );
        members.commit(1).await.unwrap();
    });
}

#[test]
fn greeting_over_a_size_limit_is_shown() {
    let cluster = Cluster::used();
    for transport in TRANSPORTS {
        for (manager_bytes, server_bytes) in [(1024, 8), (8, 1024)] {
            let log = Log::of(&["start_waits"]);
            let limit = move |manager: ManagerBuilder| manager.max_message_size(manager_bytes);
            let setup = over(transport)
                .configure(move |_, builder| builder.manager(limit))
                .server(move |_, router| router.max_message_size(server_bytes).into());

            cluster.run_with(setup, &[1, 2], async |_| sleep(10 * SECOND).await);
            assert_eq!(
                log.count("it: 2 (OutOfRange"),
                1,
                "{transport:?}: {}",
                log.text()
            );
        }
    }
}

#[test]
fn check_works_with_a_token_and_with_the_managers_compression() {
    let log = warnings();
    for transport in TRANSPORTS {
        for encoding in [Gzip, Zstd] {
            let configure = move |manager: ManagerBuilder| {
                let manager = manager.intercept(SendToken);
                manager
                    .send_compressed(encoding)
                    .accept_compressed(encoding)
            };
            let setup = over(transport)
                .configure(move |_, builder| builder.manager(configure))
                .server(|_, router| router.intercept(DemandToken(Code::PermissionDenied)).into());

            let cluster = Cluster::new(2);
            cluster.run_with(setup, &[1, 2], async |members| {
                assert_eq!(members.serving().await, [1, 2]);
                sleep(10 * SECOND).await;

                members.kill(2);
                members.start(Cluster::new(2).open(2)).await.unwrap();
                assert!(members.is_rejected(2).await, "{transport:?}, {encoding:?}");
            });
        }
    }
    assert_eq!(log.text(), "");
}

/// A server interceptor that never answers a status query, and so keeps its server draining.
struct HoldStatus;

impl ServerInterceptor for HoldStatus {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        if call.name().starts_with("gorums.status") {
            call.context().release();
            pending::<()>().await;
        }
        next.run(call).await
    }
}

#[test]
fn member_that_is_down_silent_or_stopping_causes_no_warning() {
    let log = warnings();
    let slow_to_stop = |_: &System, router| {
        Server::new(router)
            .intercept(HoldStatus)
            .grace(100 * SECOND)
    };

    let cluster = Cluster::used();
    for transport in TRANSPORTS {
        for state in ["down", "silent", "stopping"] {
            for is_met in [false, true] {
                cluster.run_with(
                    over(transport).server(slow_to_stop),
                    &[2, 3],
                    async |members| {
                        if is_met {
                            members.serve(cluster.open(1)).await.unwrap();
                        }

                        let others = members.system(3).configuration();
                        let outage = async {
                            match state {
                                "down" => members.kill(2),
                                "silent" => members.systems.cut_off(TWO),
                                _ => {
                                    let stop =
                                        sleep(SECOND / 2).then(|()| members.systems.stop(TWO));
                                    _ = tokio::join!(
                                        ClusterStatus::query(&others, 100 * SECOND),
                                        stop
                                    );
                                }
                            }
                        };
                        let load = async {
                            sleep(SECOND).await;
                            if !is_met {
                                members.serve(cluster.open(1)).await.unwrap();
                            }
                            loop {
                                members.commit(1).await.unwrap();
                                sleep(SECOND).await;
                            }
                        };
                        let _ = timeout(30 * SECOND, async { tokio::join!(outage, load) }).await;
                    },
                );
                assert_eq!(log.text(), "", "{transport:?}, {state}, {is_met}");
            }
        }
    }
}

#[test]
fn member_without_a_store_causes_no_warning_if_another_has_one() {
    let log = warnings();
    let cluster = Cluster::used();
    for transport in TRANSPORTS {
        cluster.run_with(over(transport), &[1, 2], async |members| {
            members.systems.start(THREE).await.unwrap();
            assert_eq!(members.serving().await, [1, 2]);
            sleep(20 * SECOND).await;
        });
    }
    assert_eq!(log.text(), "");
}

#[test]
fn new_member_starts_without_a_warning_and_is_recorded_once_it_is_listed() {
    let log = warnings();
    for guard in ["none", "node keys", "AllowedPeers"] {
        let node_keys = with_node_keys(3);
        let setup = Setup::default()
            .configure(move |id, builder| match guard {
                "node keys" => node_keys(id, builder),
                _ => builder,
            })
            .server(move |system, router| match guard {
                "AllowedPeers" => without_three(system, router).intercept(AllowedPeers::members()),
                _ => without_three(system, router),
            });

        let cluster = Cluster::new(3);
        cluster.run_with(setup, &[1, 2, 3], async |members| {
            assert_eq!(members.serving().await, [1, 2, 3], "{guard}");
            sleep(20 * SECOND).await;
            assert_eq!(
                cluster.label(1).has_record_of(3, NO_DISK_ID),
                guard == "none",
                "{guard}"
            );

            // A member that is not listed yet also restarts.
            members.kill(3);
            members.serve(cluster.open(3)).await.unwrap();

            let address = &members.system(3).manager().status().nodes[2].address;
            members.system(1).add_member(THREE, address).unwrap();
            sleep(20 * SECOND).await;
            assert!(cluster.label(1).has_record_of(3, NO_DISK_ID), "{guard}");
        });
        assert_eq!(log.text(), "", "{guard}");
    }
}

#[test]
fn refusal_by_a_member_that_remembers_the_id_is_no_acceptance() {
    for transport in TRANSPORTS {
        for is_empty in [false, true] {
            let cluster = Cluster::used();
            if is_empty {
                cluster.wipe(3);
            }

            let setup = over(transport)
                .configure(with_node_keys(3))
                .server(without_three);
            let serving =
                cluster.run_with(setup, &[1, 2, 3], async |members| members.serving().await);
            assert_eq!(serving, [1, 2], "{transport:?}, {is_empty}");
        }
    }
}

#[test]
fn greeting_with_a_clients_node_key_does_not_stop_a_member() {
    let earlier = Cluster::used();
    let setup = Setup::default()
        .configure(with_node_keys(3))
        .server(without_three);

    Cluster::new(3).run_with(setup, &[1, 2], async |members| {
        members.start(earlier.open(3)).await.unwrap();
        assert!(!members.is_rejected(1).await);
        members.commit(1).await.unwrap();
    });
}

#[test]
fn member_warns_and_serves_although_the_subscriber_panics() {
    let subscriber = tracing_subscriber::fmt().with_writer(|| -> io::Sink { panic!("no log") });
    let own_events = filter_fn(|event| event.target().starts_with("gorums_store"));
    let _logging = set_default(subscriber.finish().with(own_events));

    let cluster = Cluster::used();
    cluster.run(&[1], async |members| {
        assert!(members.ready(1).await.is_none());
        members.start(cluster.open(2)).await.unwrap();
        assert_eq!(members.serving().await, [1, 2]);
    });
}
