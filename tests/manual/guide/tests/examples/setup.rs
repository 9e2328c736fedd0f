//! The setup and the checks that the guide's examples omit.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use gorums_runtime::guide::example::storage::*;
use gorums_runtime::server::RunningServer;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CredentialsBuilder, SystemBuilder};
use rcgen::{CertificateParams, KeyPair, SanType};
use tokio::time::{sleep, timeout};

use crate::Result;

const SECOND: Duration = Duration::from_secs(1);
/// Longer than any example may take.
const HANG: Duration = Duration::from_secs(30);
const FIRST: NodeId = NodeId::new(1);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    Down(u32),
    Hung(u32),
}

/// An interceptor that delays every handler by [`HANG`] once it is set.
#[derive(Clone, Default)]
struct Hang(Arc<AtomicBool>);

impl ServerInterceptor for Hang {
    fn admit_client(&self, _: &gorums_runtime::Context) -> std::result::Result<(), Status> {
        Ok(())
    }

    async fn intercept(
        &self,
        call: ServerCall,
        next: Next<'_>,
    ) -> std::result::Result<AnyMessage, Status> {
        if self.0.load(Ordering::Relaxed) {
            sleep(HANG).await;
        }
        next.run(call).await
    }
}

fn server() -> Server {
    let storage = StorageReplicaServer::new(Replica::default());
    let router = Router::new().add_replica(storage);
    Server::new(router.add_replica(crate::tour::service()))
}

/// Runs `example` on a healthy cluster, and with each node down or hung.
pub(crate) fn with_each_fault(
    may_fail: bool,
    example: impl AsyncFn(Servers, Manager, StorageConfiguration<Majority>) -> Result,
) -> Result {
    let faults = (1..=3).flat_map(|id| [Fault::Down(id), Fault::Hung(id)]);
    for fault in std::iter::once(Fault::None).chain(faults) {
        println!("the fault is {fault:?}");
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().start_paused(true).build()?;
        let result = runtime.block_on(async {
            let (replicas, manager) = cluster(fault).await.expect("the cluster starts");
            let storage = majority_of(&manager.configuration());
            timeout(10 * SECOND, example(replicas.clone(), manager, storage)).await
        })?;
        if fault == Fault::None || !may_fail {
            result?;
        }
    }
    Ok(())
}

/// Starts three replicas that store the value `one`, and then injects `fault`.
async fn cluster(fault: Fault) -> Result<(Servers, Manager)> {
    let hangs = [(); 3].map(|()| Hang::default());
    let servers = hangs.clone().map(|hang| server().intercept(hang));
    let replicas = Servers::start(servers.map(|server| (server, Link::new())));
    let manager = replicas.client().default_timeout(SECOND).connect().await?;
    let storage = majority_of(&manager.configuration());
    let written = storage.each(async |node| node.write(entry("one", 1)).await);
    written.all().await?;
    match fault {
        Fault::None => {}
        Fault::Down(id) => replicas.kill(NodeId::new(id)),
        Fault::Hung(id) => hangs[id as usize - 1].0.store(true, Ordering::Relaxed),
    }
    Ok((replicas, manager))
}

/// A committee whose members sign entries with their key's name.
pub(crate) struct Committee;

impl Committee {
    pub(crate) fn has_signed(&self, _: NodeId, entry: &Entry) -> bool {
        entry.key == key().name
    }
}

fn builder() -> SystemBuilder {
    let builder = System::builder(1, [(1, "10.0.0.1:4000")]).listen("127.0.0.1:0");
    builder.manager(|manager| manager.default_timeout(60 * SECOND))
}

/// Binds the only member of a system.
pub(crate) async fn member() -> Result<System> {
    Ok(builder().bind().await?)
}

static NETWORK_KEY: LazyLock<KeyPair> = LazyLock::new(|| KeyPair::generate().expect("a key"));

fn committee() -> CredentialsBuilder {
    Credentials::builder().node_keys([(FIRST, NETWORK_KEY.public_key_pem())])
}

/// Returns a validator's credentials as the chapter on certificates makes them, its system's
/// builder, and two services.
pub(crate) fn validator() -> Result<(Credentials, SystemBuilder, Server, Router)> {
    let mut names = CertificateParams::default();
    names.subject_alt_names = vec![SanType::URI("gorums://node/1".try_into()?)];
    let certificate = names.self_signed(&*NETWORK_KEY)?;
    let credentials = committee().certificate(certificate.pem(), NETWORK_KEY.serialize_pem());
    let credentials = credentials.optional_client_certificates().build()?;
    let public = Router::new().add_replica(StorageReplicaServer::new(Replica::default()));
    Ok((credentials, builder(), server(), public))
}

/// Checks that a client without a certificate can call `public`, but not `system`.
pub(crate) async fn assert_wallet_reaches_only(public: &RunningServer, system: &System) -> Result {
    let private = system.address().ok_or("no port")?;
    for (address, is_served) in [(public.address(), true), (private, false)] {
        let wallet = Manager::builder().node(FIRST, address.to_string());
        let wallet = wallet.tls(committee().build()?).connect_lazy().await?;
        let read = majority_of(&wallet.configuration()).read(key()).await;
        assert_eq!(read.is_ok(), is_served, "{read:?}");
    }
    Ok(())
}

/// Checks that `interceptor` drops a hung read, but not a late one-way message.
pub(crate) async fn assert_drops_cancelled_handlers(interceptor: impl ServerInterceptor) -> Result {
    let hang = Hang::default();
    let server = server().intercept(interceptor).intercept(hang.clone());
    let replicas = Servers::start([(server, Link::new())]);
    let manager = replicas.client().default_timeout(SECOND).connect().await?;
    let storage = majority_of(&manager.configuration());
    hang.0.store(true, Ordering::Relaxed);
    storage.read(key()).await.expect_err("the handler hangs");
    hang.0.store(false, Ordering::Relaxed);
    storage.read(key()).await?;

    hang.0.store(true, Ordering::Relaxed);
    storage.spread(entry("late", 1)).await?;
    sleep(HANG + SECOND).await;
    hang.0.store(false, Ordering::Relaxed);
    assert_eq!(storage.read(key()).await?.value, "late");
    Ok(())
}
