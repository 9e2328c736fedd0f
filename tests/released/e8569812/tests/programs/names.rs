//! The new names that log queries use.

use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use gorums_runtime::server::{Clients, Router};
use gorums_runtime::{Credentials, Server, System, SystemBuilder, testing};
use gorums_store::{Owner, Store};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, SanType};
use tempfile::TempDir;
use tokio::time::timeout;
use tracing::field::Field;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::access::Revoked;
use crate::{FIRST, SECOND};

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

/// Returns credentials for member 1 whose CA has not signed their certificate.
fn untrusted_credentials() -> Credentials {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, "authority");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = authority.self_signed(&KeyPair::generate().unwrap()).unwrap();

    let key = KeyPair::generate().unwrap();
    let mut member = CertificateParams::default();
    member.subject_alt_names.push(SanType::URI("gorums://node/1".try_into().unwrap()));
    Credentials::from_pem(member.self_signed(&key).unwrap().pem(), key.serialize_pem(), authority.pem()).unwrap()
}

async fn start_misconfigured_member() {
    let credentials = untrusted_credentials();
    let configure = move |_, builder: SystemBuilder| builder.tls(credentials.clone());
    let server = |system: &System| Server::new(system.status_service()).clients(Clients::new());
    testing::systems_with(1, configure, server).await.unwrap();
}

async fn watch_members_that_refuse_each_other() {
    let dir = TempDir::new().unwrap();
    let stores = [1, 2].map(|member| {
        let owner = Owner { system: "map", member, founders: Vec::new(), replacement: "replace it" };
        let store = Store::open(dir.path().join(format!("{member}.redb")), owner).unwrap();
        store.start().unwrap();
        store
    });

    let served = stores.clone();
    let refusing = move |system: &System| Router::new().add_replica(served[system.id().get() as usize - 1].service()).intercept(Revoked::new(true));
    let systems = testing::systems(2, refusing).await.unwrap();

    let system = systems.system(FIRST);
    stores[0].meet(&system).await.unwrap();
    timeout(60 * SECOND, stores[0].watch(&system)).await.expect_err("the member keeps running");
}

#[tokio::test(start_paused = true)]
async fn warnings_keep_their_names_and_fields() {
    let recorder = Recorder::default();
    let subscriber = tracing_subscriber::registry().with(recorder.clone()).with(LevelFilter::WARN);
    tracing::subscriber::set_global_default(subscriber).unwrap();

    start_misconfigured_member().await;
    watch_members_that_refuse_each_other().await;

    let events = recorder.0.lock().unwrap().clone();
    assert!(events.iter().any(|(_, event)| event.name() == "lost_state_check_off"));
    for name in ["clients_ignored", "own_certificate_untrusted"] {
        let (_, event) = events.iter().find(|(message, _)| message == name).expect(name);
        assert_eq!(event.target(), "gorums_runtime");
        assert!(event.fields().field("error").is_some(), "{name}");
        assert!(event.fields().field("hint").is_some(), "{name}");
    }
}
