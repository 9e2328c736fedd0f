//! Shutdowns at moments that only a second thread can reach.

use std::future::ready;
use std::net::TcpListener;
use std::sync::{Arc, Barrier, OnceLock};
use std::task::{Context, Wake, Waker};

use futures::FutureExt;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, NodeId, Server, Transport};
use tests::closure_replica::{first_node, service};
use tests::golden::one_way::Entry;
use tests::golden::one_way::one_way_gorums::{OneWayConfiguration, OneWayReplicaServer};
use tests::network::Network;
use tests::numbered_replica::request;
use tests::transfer::Replica;
use tests::waiting::Events;
use tests::{SECOND, settle, soon};
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::block_in_place;
use tonic::Code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_handler_starts_after_a_shutdown() {
    let (report_start, mut starts) = mpsc::unbounded_channel();
    let service = service(move |_, request| {
        report_start.send(request).expect("the test waits");
        ready(Ok(()))
    });

    // Stalls the request's task before it reaches the service, like a preempted thread.
    let (report_stall, mut stalls) = Events::channel();
    let resume = Arc::new(Barrier::new(2));
    let resumed = Arc::clone(&resume);
    let server = Server::new(service).configure(|server| {
        server.trace_fn(move |_| {
            report_stall.send(()).expect("the test waits");
            block_in_place(|| resumed.wait());
            tracing::Span::none()
        })
    });
    let servers = Servers::start([(server, Link::new())]);
    let manager = servers.client().transport(Transport::Grpc).connect().await;
    let manager = manager.expect("a manager");

    let _call = first_node(&manager.configuration()).call(request(1)).send();
    stalls.next().await;
    manager.close();
    servers.shutdown(NodeId::new(1)).await.expect("a shutdown");
    resume.wait();

    assert_eq!(soon("the replica's drop", starts.recv()).await, None);
}

/// A waker that shuts a manager down at once, as a caller on another thread may.
struct ShutDownOnWake {
    manager: Manager,
    has_succeeded: OnceLock<bool>,
}

impl Wake for ShutDownOnWake {
    fn wake(self: Arc<Self>) {
        let outcome = self.manager.shutdown(SECOND).now_or_never();
        self.has_succeeded
            .get_or_init(|| matches!(outcome, Some(Ok(()))));
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_right_after_a_failed_send_reports_the_lost_messages() {
    let network = Network::new(Transport::NodeStream);
    network.serve(1, OneWayReplicaServer::new(Replica::new().0));
    let manager = network.manager(1).connect().await.expect("a manager");
    let nodes = OneWayConfiguration::new(manager.configuration());
    nodes.append(Entry::default()).await.expect("accepted");
    settle().await;
    network.hang(1);
    settle().await;

    // The large message is lost, and keeps the next one in the queue.
    let text = "x".repeat(2 * 1024 * 1024);
    nodes.append(Entry { text }).await.expect("accepted");
    let mut queued = nodes.append(Entry::default()).into_future();

    let shutdown = Arc::new(ShutDownOnWake {
        manager,
        has_succeeded: OnceLock::new(),
    });
    let waker = Waker::from(Arc::clone(&shutdown));
    let polled = queued.poll_unpin(&mut Context::from_waker(&waker));
    assert!(polled.is_pending());
    network.kill(1);
    settle().await;

    queued.await.expect_err("the stream has failed");
    assert_eq!(shutdown.has_succeeded.get(), Some(&false));
}

#[test]
fn parked_calls_fail_when_their_runtime_ends() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = silent.local_addr().expect("bound").to_string();
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime");
    let builder = Manager::builder().address(address).queue_limit(1, 1024);
    let manager = runtime.block_on(builder.connect_lazy()).expect("a manager");

    let node = first_node(&manager.configuration());
    let calls: Vec<_> = (0..2000)
        .map(|number| node.call(request(number)).send())
        .collect();
    drop(runtime);

    for call in calls {
        let outcome = call.now_or_never().expect("the call has ended");
        assert_eq!(outcome.expect_err("no reply").code(), Code::Unavailable);
    }
}
