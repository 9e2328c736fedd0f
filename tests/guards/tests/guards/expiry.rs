//! The manual's check of a certificate's expiry.

use std::time::{Duration, SystemTime};

use gorums_runtime::interceptors::ServerInterceptor;
use gorums_runtime::server::Router;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{Context, MethodDescriptor, NodeId, Server, SystemBuilder, testing};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::{Cluster, request};

use crate::host::{NodeKey, SERVER};

struct Unexpired;

impl ServerInterceptor for Unexpired {
    fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        self.admit_client(context)
    }

    fn admit_client(&self, context: &Context) -> Result<(), Status> {
        match context.peer_certificates() {
            Some([leaf, ..]) if leaf.not_after() < SystemTime::now() => {
                Err(Status::unauthenticated("the certificate has expired"))
            }
            // A member's call to itself has no certificate.
            _ => Ok(()),
        }
    }
}

fn server(services: Router) -> Server {
    Server::new(services)
        .intercept(Unexpired)
        .max_connection_age(Duration::from_secs(600))
}

#[test]
fn manual_shows_this_check() {
    let page = include_str!("../../../../docs/identity.md");
    let (_, rest) = page.split_once("```rust,ignore\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    assert!(include_str!("expiry.rs").contains(example), "{example}");
}

/// Node keys let a connection have an expired certificate without a wait in real time.
#[tokio::test(start_paused = true)]
async fn check_refuses_only_the_connections_with_an_expired_certificate() {
    let member = NodeKey::new(SERVER, 4000);
    let current = NodeKey::new(NodeId::new(100), 4000);
    let expired = NodeKey::new(NodeId::new(101), 2001);

    let credentials = member.trusting(&[&member, &current, &expired]);
    let configure = move |_, builder: SystemBuilder| builder.tls(credentials.clone());
    let router = Cluster::start(0).router(1);
    let systems = testing::systems_with(1, configure, move |_| server(router.clone()));
    let systems = systems.await.unwrap();

    let mut managers = vec![systems.system(SERVER).manager().clone()];
    for key in [current, expired] {
        let builder = systems.client(NodeId::new(100));
        let builder = builder.tls(key.trusting(&[&member]));
        managers.push(builder.connect().await.unwrap());
    }

    let mut codes = Vec::new();
    for manager in managers {
        let node = NumberedNode::new(manager.node(SERVER).unwrap());
        let reply = node.call(request(1)).await;
        codes.push(reply.map_or_else(|error| error.code(), |_| Code::Ok));
    }
    assert_eq!(codes, [Code::Ok, Code::Ok, Code::Unauthenticated]);
}
