//! A program that drops its last handle to a manager, instead of shutting it down.

use std::thread;

use futures::StreamExt;
use gorums_runtime::{CallOptions, Correction, Manager, Transport};
use tests::courier::parcel;
use tests::depot::Depots;
use tests::disk_replica::IDS;
use tests::generated::courier::Task;
use tests::generated::courier::depot_gorums::DepotConfiguration;
use tests::soon;
use tokio::runtime::{Builder, Runtime};
use tokio::task::yield_now;

const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

/// Replicas that outlive the runtimes of their clients.
struct Site {
    cluster: Depots,
    runtime: Runtime,
}

impl Site {
    fn start() -> Self {
        let runtime = multi_threaded();
        let cluster = runtime.block_on(async { Depots::start() });
        Self { cluster, runtime }
    }

    /// Runs `main` as `#[tokio::main]` does, with a new client.
    fn run(&self, transport: Transport, main: impl AsyncFnOnce(&Manager, &DepotConfiguration)) {
        multi_threaded().block_on(async {
            let (manager, depots) = self.connect(transport).await;
            main(&manager, &depots).await;
        });
    }

    async fn connect(&self, transport: Transport) -> (Manager, DepotConfiguration) {
        self.cluster.connect(transport).await
    }

    fn until_stored(&self, parcels: [usize; 3]) {
        self.runtime.block_on(soon("the parcels", async {
            while self.cluster.stored() != parcels {
                yield_now().await;
            }
        }));
    }
}

fn multi_threaded() -> Runtime {
    let mut builder = Builder::new_multi_thread();
    let runtime = builder.worker_threads(2).enable_all().build();
    runtime.expect("a runtime")
}

fn broadcast(depots: &DepotConfiguration) {
    depots.broadcast(parcel(Task::Answer, 0)).detach();
}

#[test]
fn messages_and_stragglers_arrive_after_main_has_returned() {
    for transport in TRANSPORTS {
        let site = Site::start();
        site.run(transport, async |_, depots| {
            for _ in 0..10 {
                let awaited = depots.broadcast(parcel(Task::Answer, 0));
                awaited.await.expect("all are up");
                let write = depots.store(parcel(Task::Answer, 0)).first();
                write.await.expect("all are up");
            }
            for _ in 0..20 {
                depots.broadcast_stream(parcel(Task::Answer, 0)).detach();
                broadcast(depots);
            }
        });
        site.until_stored([60; 3]);
    }
}

#[test]
fn calls_in_tasks_do_not_end_the_wait() {
    for transport in TRANSPORTS {
        for case in 0..7 {
            let site = Site::start();
            site.run(transport, async |_, depots| {
                let store = || depots.store(parcel(Task::Answer, 0));
                let each = depots.each(async |node| node.store(parcel(Task::Answer, 0)).await);
                match case {
                    0 => store().all().start().detach(),
                    1 => each.all().start().detach(),
                    2 => store().correctable(|_| None::<Correction<()>>).detach(),
                    3 => store().first().start_with_rest().detach(),
                    4 => {
                        let (_, rest) = store().first().with_rest().await.expect("all are up");
                        tokio::spawn(rest.count());
                    }
                    5 => {
                        for node in depots.nodes() {
                            node.store(parcel(Task::Answer, 0)).start().detach();
                        }
                    }
                    _ => {
                        // This call is cancelled, and stores nothing.
                        let lane = CallOptions::inherit().with_lane("hung");
                        site.cluster
                            .replicas
                            .iter()
                            .for_each(|it| it.set_hung(true));
                        let hung = depots.with_options(lane).store(parcel(Task::Wait, 0));
                        let _unfinished = hung.all().start();
                        broadcast(depots);
                    }
                }
                (0..20).for_each(|_| broadcast(depots));
            });
            site.until_stored([21; 3]);
        }
    }
}

#[test]
fn program_ends_despite_a_frozen_node() {
    for transport in TRANSPORTS {
        let site = Site::start();
        site.run(transport, async |_, depots| {
            site.cluster.links[2].set_paused(true);
            broadcast(depots);
        });
        site.until_stored([1, 1, 0]);
    }
}

/// Each wait would take two seconds, so a wait for all clients would exceed the limit of `soon`.
#[test]
fn drop_does_not_wait_without_requests_for_a_dead_node_or_after_close() {
    multi_threaded().block_on(soon("the drops", async {
        for transport in TRANSPORTS {
            let cluster = Depots::start();
            let mut clients = Vec::new();
            for _ in 0..120 {
                clients.push(cluster.connect(transport).await);
            }
            cluster.links[0].set_paused(true);
            cluster.servers.kill(IDS[1]);

            for (number, (manager, depots)) in clients.into_iter().enumerate() {
                match number % 3 {
                    0 => {}
                    1 => {
                        let dead = depots.node(IDS[1]).expect("a node");
                        dead.deliver(parcel(Task::Answer, 0)).detach();
                    }
                    _ => {
                        broadcast(&depots);
                        manager.close();
                    }
                }
            }
        }
    }));
}

/// The link resumes only after the drop, so the message would be lost after a wait.
#[test]
fn drop_blocks_no_task_and_no_other_executor() {
    for case in 0..4 {
        let site = Site::start();
        let own = multi_threaded();
        let handles = own.block_on(site.connect(Transport::NodeStream));
        site.cluster.links[2].set_paused(true);
        broadcast(&handles.1);

        let dropping = async move { drop(handles) };
        match case {
            0 => own.block_on(own.spawn(dropping)).expect("no panic"),
            1 => multi_threaded().block_on(dropping),
            _ => {
                let entered = (case == 3).then(|| own.handle().clone());
                let executor = thread::spawn(move || {
                    let _entered = entered.as_ref().map(|runtime| runtime.enter());
                    futures::FutureExt::now_or_never(dropping);
                });
                executor.join().expect("no panic");
            }
        }

        site.cluster.links[2].set_paused(false);
        site.until_stored([1; 3]);
    }
}
