//! Uploads that their caller abandons, or whose source panics.

use std::any::Any;
use std::sync::{Arc, Mutex};

use futures::{FutureExt, StreamExt, stream};
use gorums_runtime::{Manager, Transport};
use tests::generated::rows::Row;
use tests::generated::rows::rows_gorums::{RowsConfiguration, RowsReplicaServer};
use tests::network::Network;
use tests::waiting::Events;
use tests::{SECOND, soon};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::task::yield_now;
use tokio::time::advance;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Code, Status};

use super::fixture::{Call, Client, Handled, Host, node, panic_quietly, row, service};

#[derive(Debug, PartialEq)]
enum Read {
    Row,
    End,
    Error(Code),
}

async fn report_reads(mut call: Call, report: UnboundedSender<Read>) -> Handled {
    let requests = call.requests.as_mut().expect("a request stream");
    let end = loop {
        match requests.message().await {
            Ok(Some(_)) => _ = report.send(Read::Row),
            Ok(None) => break Read::End,
            Err(status) => break Read::Error(status.code()),
        }
    };
    let _ = report.send(end);
    Ok(0)
}

async fn connect() -> (Manager, Events<Read>) {
    let (report, reads) = Events::channel();
    let host = Host::of(service(move |call| report_reads(call, report.clone())));
    (host.manager(Transport::NodeStream).await, reads)
}

/// Returns a source that has one row, and ends with its sender.
fn open_source() -> (UnboundedSender<Row>, UnboundedReceiverStream<Row>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    sender.send(row(1)).expect("the receiver exists");
    (sender, receiver.into())
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Abandon {
    Handle,
    Future,
    EachHandle,
    Manager,
}

/// Gives up an upload and then closes its source, as an early return does.
async fn abandon(way: Abandon) {
    let (manager, mut reads) = connect().await;
    let (sender, rows) = open_source();
    let upload: Box<dyn Any + Send> = match way {
        Abandon::Handle | Abandon::Manager => Box::new(node(&manager).import(rows).start()),
        Abandon::Future => Box::new(node(&manager).import(rows).send()),
        Abandon::EachHandle => {
            let rows = Arc::new(Mutex::new(Some(rows)));
            let call = RowsConfiguration::new(manager.configuration()).each(async move |node| {
                let rows = rows.lock().unwrap().take().expect("a single node");
                node.import(rows).await
            });
            Box::new(call.all().start())
        }
    };
    assert_eq!(reads.next().await, Read::Row);

    // This row wakes the request body before the cancellation wakes the call.
    sender.send(row(1)).expect("the upload is open");
    if way == Abandon::Manager {
        manager.close();
    } else {
        drop(upload);
    }
    drop(sender);

    let mut read = reads.next().await;
    if read == Read::Row {
        read = reads.next().await;
    }
    assert_eq!(read, Read::Error(Code::Cancelled), "{way:?}");
}

async fn abandon_in_each_way() {
    for way in [
        Abandon::Handle,
        Abandon::Future,
        Abandon::EachHandle,
        Abandon::Manager,
    ] {
        abandon(way).await;
    }
}

/// Lets the source of an upload, and then that of a bidirectional call, panic after an await.
async fn panic_in_source() {
    for is_upload in [true, false] {
        let (manager, mut reads) = connect().await;
        let client = Client::Gorums(manager);
        let (sender, rows) = open_source();
        let rows = rows.chain(stream::once(async { panic_quietly() }));

        let call = async {
            if is_upload {
                client.import(rows, None).await
            } else {
                client.echo(rows, None).await
            }
        };
        let provoke = async {
            assert_eq!(reads.next().await, Read::Row);
            drop(sender);
        };
        let ((_, code), ()) = tokio::join!(soon("the end of the call", call), provoke);

        assert_eq!(code, Code::Internal);
        assert_eq!(reads.next().await, Read::Error(Code::Cancelled));
    }
}

#[tokio::test(start_paused = true)]
async fn abandoned_upload_is_cancelled() {
    abandon_in_each_way().await;
}

#[tokio::test(start_paused = true)]
async fn source_panic_fails_both_ends() {
    panic_in_source().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_uploads_fail_on_two_threads() {
    for _ in 0..20 {
        // A task wakes others in another order than the test's own thread.
        tokio::spawn(abandon_in_each_way()).await.expect("no panic");
        abandon_in_each_way().await;
        panic_in_source().await;
    }
}

#[tokio::test(start_paused = true)]
async fn detached_upload_completes() {
    let (manager, mut reads) = connect().await;
    let (sender, rows) = open_source();
    node(&manager).import(rows).start().detach();
    drop(sender);

    assert_eq!(reads.next().await, Read::Row);
    assert_eq!(reads.next().await, Read::End);
}

#[tokio::test(start_paused = true)]
async fn spawned_reader_ends_with_its_upload_however_the_handler_ends() {
    for code in [Code::Ok, Code::Aborted, Code::Internal] {
        let (report, mut reads) = Events::channel();
        let host = Host::of(service(move |call| {
            tokio::spawn(report_reads(call, report.clone()));
            async move {
                yield_now().await;
                yield_now().await;
                match code {
                    Code::Ok => Ok(0),
                    Code::Internal => panic_quietly(),
                    _ => Err(Status::new(code, "as planned")),
                }
            }
        }));

        let client = Client::Gorums(host.manager(Transport::Grpc).await);
        assert_eq!(client.import(stream::pending(), None).await, (0, code));
        assert_eq!(reads.next().await, Read::Error(Code::Cancelled));
    }
}

/// Serves `service` with our server and with tonic's, which assemble requests in different places.
async fn clients_of_both_servers(service: RowsReplicaServer) -> [Client; 2] {
    let network = Network::new(Transport::Grpc);
    network.serve_with_tonic(1, service.clone().into());

    let ours = Host::of(service).manager(Transport::Grpc).await;
    let tonics = network.manager(1).connect().await.expect("it is up");
    [ours, tonics].map(Client::Gorums)
}

#[tokio::test(start_paused = true)]
async fn upload_succeeds_at_the_replica_timeout_only_if_all_its_rows_were_read() {
    for (reads, expected) in [
        (1, (0, Code::DeadlineExceeded)),
        (2, (2, Code::Ok)),
        (3, (2, Code::Ok)),
    ] {
        let service = service(move |call: Call| async move {
            let rows = call.requests.expect("an upload").take(reads).count().await;
            call.ctx.cancelled().await;
            Ok(rows as u32)
        });

        for client in clients_of_both_servers(service.timeout(SECOND)).await {
            // Empty rows must not pass for the end of the stream.
            let outcome = client.import(stream::iter([row(0), row(0)]), None).await;
            assert_eq!(outcome, expected, "{reads} reads");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn whole_upload_succeeds_if_its_handler_blocks_beyond_the_replica_timeout() {
    let service = service(async |call: Call| {
        let rows = call.requests.expect("an upload").take(2).count().await;
        // The first poll moves the clock, so time passes without a yield.
        advance(2 * SECOND).now_or_never();
        assert!(call.ctx.is_cancelled());
        Ok(rows as u32)
    });

    for client in clients_of_both_servers(service.timeout(SECOND)).await {
        let outcome = client.import(stream::iter([row(1), row(1)]), None).await;
        assert_eq!(outcome, (2, Code::Ok));
    }
}
