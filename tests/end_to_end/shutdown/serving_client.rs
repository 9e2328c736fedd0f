//! The end of a manager that serves calls, and the lifetime of its replica.

use std::sync::{Arc, Mutex, OnceLock, Weak};

use gorums_runtime::server::Clients;
use gorums_runtime::{Manager, ManagerBuilder};
use tests::closure_replica::{first_node, service};
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, settle, soon};
use tokio::time::sleep;

/// The state of a replica, which can hold the manager that serves it.
type State = OnceLock<Manager>;

/// A server that can call its clients.
struct Fixture {
    cluster: Cluster,
    clients: Clients,
}

impl Fixture {
    fn start() -> Self {
        let cluster = Cluster::start(0);
        let clients = Clients::new();
        let router = cluster.router(1).clients(clients.clone());
        cluster.network.serve(1, router);
        Self { cluster, clients }
    }

    /// Returns a client whose replica and handlers own `state`. The handlers obey `Wish::Wait` and
    /// `Wish::Cancelled`.
    fn client(&self, state: Arc<impl Send + Sync + 'static>) -> ManagerBuilder {
        let gate = self.cluster.gate.clone();
        let replica = service(move |ctx, request: Request| {
            let state = Arc::clone(&state);
            let gate = gate.clone();
            async move {
                match request.try_wish().expect("a known wish") {
                    Wish::Wait => gate.pass().await,
                    Wish::Cancelled => ctx.cancelled().await,
                    _ => {}
                }
                drop(state);
                Ok(())
            }
        });
        self.cluster.network.manager(1).serve(replica)
    }

    /// Connects a client whose replica holds its own manager.
    async fn cyclic_client(&self) -> (Manager, Weak<State>) {
        let state = Arc::new(State::new());
        let manager = connect(self.client(Arc::clone(&state))).await;
        state.set(manager.clone()).expect("it is empty");
        (manager, Arc::downgrade(&state))
    }

    /// Returns the server's stub for its oldest client.
    fn first_client(&self) -> NumberedNode {
        first_node(&self.clients.configuration())
    }
}

async fn connect(builder: ManagerBuilder) -> Manager {
    let manager = builder.connect().await.expect("a manager");
    let connectivity = manager.connectivity();
    let connected = soon("the server", connectivity.wait_for(1)).await;
    connected.expect("the server is up");
    manager
}

#[tokio::test(start_paused = true)]
async fn close_frees_a_replica_that_holds_its_manager() {
    let fixture = Fixture::start();
    let (manager, state) = fixture.cyclic_client().await;
    let reply = fixture.first_client().call(request(1)).await;
    reply.expect("the client serves");

    manager.close();
    settle().await;
    assert_eq!(state.strong_count(), 0);
}

#[tokio::test(start_paused = true)]
async fn shutdown_frees_a_replica_with_running_handlers() {
    let fixture = Fixture::start();
    let (manager, state) = fixture.cyclic_client().await;
    let client = fixture.first_client();
    let _running = client.concurrent_call(wish(1, Wish::Cancelled)).start();
    client.unicast(wish(2, Wish::Wait)).await.expect("sent");
    settle().await;

    manager.shutdown(SECOND).await.expect("nothing is lost");
    fixture.cluster.gate.open();
    settle().await;
    assert_eq!(state.strong_count(), 0);
}

#[test]
fn end_of_the_runtime_frees_a_replica_that_holds_its_manager() {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime");
    let (_manager, state) = runtime.block_on(async { Fixture::start().cyclic_client().await });

    drop(runtime);
    assert_eq!(state.strong_count(), 0);
}

#[tokio::test(start_paused = true)]
async fn client_serves_while_its_shutdown_waits() {
    let fixture = Fixture::start();
    let (manager, _) = fixture.cyclic_client().await;
    let server = first_node(&manager.configuration());
    let _unanswered = server.call(wish(1, Wish::Wait)).start();
    let shutdown = tokio::spawn(async move { manager.shutdown(10 * SECOND).await });
    sleep(SECOND).await;

    let reply = fixture.first_client().call(request(2)).await;
    reply.expect("the client serves");

    fixture.cluster.gate.open();
    let ended = shutdown.await.expect("no panic");
    ended.expect("the call is answered");
}

#[tokio::test(start_paused = true)]
async fn replica_that_holds_its_manager_serves_without_other_handles() {
    let fixture = Fixture::start();
    drop(fixture.cyclic_client().await);
    sleep(10 * SECOND).await;

    let reply = fixture.first_client().call(request(1)).await;
    reply.expect("the client serves");
}

#[tokio::test(start_paused = true)]
async fn managers_of_one_builder_close_independently() {
    let fixture = Fixture::start();
    let builder = fixture.client(Arc::new(()));
    let first = connect(builder.clone()).await;
    let _second = connect(builder.clone()).await;

    first.close();
    settle().await;
    let _third = connect(builder).await;

    let clients = fixture.clients.configuration();
    assert_eq!(clients.size(), 2);
    for client in clients.nodes() {
        let reply = NumberedNode::new(client.clone()).call(request(1)).await;
        reply.expect("the client serves");
    }
}

#[tokio::test(start_paused = true)]
async fn close_does_not_drop_the_replica_under_its_callers_lock() {
    struct LocksOnDrop(Arc<Mutex<()>>);

    impl Drop for LocksOnDrop {
        fn drop(&mut self) {
            assert!(self.0.try_lock().is_ok(), "this would deadlock");
        }
    }

    let fixture = Fixture::start();
    let lock = Arc::new(Mutex::new(()));
    let state = Arc::new(LocksOnDrop(Arc::clone(&lock)));
    let manager = connect(fixture.client(state)).await;

    let guard = lock.lock().expect("not poisoned");
    manager.close();
    drop(guard);
}
