//! The ends of reply streams that the table does not cover.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join;
use gorums_runtime::Server;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::Link;
use tests::waiting::Events;
use tests::{MS, SECOND, soon};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use super::fixture::{ClientKind, Host, panic_quietly, row, sending_service, service};

const MIB: usize = 1024 * 1024;

#[tokio::test(start_paused = true)]
async fn producer_failure_follows_its_replies_even_while_the_handler_waits() {
    for kind in ClientKind::ALL {
        for code in [Code::DataLoss, Code::Internal, Code::OutOfRange] {
            for handler_waits in [false, true] {
                let service = sending_service(move |call, sink| {
                    Box::pin(async move {
                        let sink = sink.detach();
                        tokio::spawn(async move {
                            for _ in 0..3 {
                                sink.send(row(MIB)).await.expect("the call is open");
                            }
                            match code {
                                Code::Internal => panic_quietly(),
                                Code::OutOfRange => _ = sink.send(row(5 * MIB)).await,
                                _ => sink.fail(Status::new(code, "a bad block")),
                            }
                            std::future::pending::<()>().await;
                        });

                        if handler_waits {
                            call.ctx.cancelled().await;
                        }
                        Ok(0)
                    })
                });
                let link = Link::new().with_delay(20 * MS).with_rate(400_000_000);
                let host = Host::start(Server::new(service), link);
                let client = host.client(kind).await;

                let case = format!("{kind:?}, {code:?}, {handler_waits}");
                assert_eq!(soon(&case, client.scan(None)).await, (3, code), "{case}");
                assert!(client.is_served().await, "{case}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn first_failure_ends_the_call_and_is_never_a_success() {
    for (code, expected) in [(Code::DataLoss, Code::DataLoss), (Code::Ok, Code::Unknown)] {
        let host = Host::of(sending_service(move |_, sink| {
            Box::pin(async move {
                sink.send(row(1)).await?;
                sink.fail(Status::new(code, "the first"));
                sink.fail(Status::aborted("the second"));
                sink.send(row(1)).await?;
                Ok(0)
            })
        }));

        for kind in ClientKind::ALL {
            let outcome = host.client(kind).await.scan(None).await;
            assert_eq!(outcome, (1, expected), "{kind:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn complete_stream_may_reach_a_tonic_client_after_its_deadline() {
    let service = sending_service(|call, sink| {
        Box::pin(async move {
            for _ in 0..4 {
                assert!(!call.ctx.is_cancelled());
                sink.send(row(MIB / 8)).await?;
            }
            Ok(0)
        })
    });
    let host = Host::start(Server::new(service), Link::new().with_rate(8_000_000));

    let client = host.client(ClientKind::Tonic).await;
    assert_eq!(client.scan(Some(100 * MS)).await, (4, Code::Ok));
}

#[tokio::test(start_paused = true)]
async fn stored_sink_keeps_no_unsent_replies_of_a_lost_connection() {
    for kind in ClientKind::ALL {
        let stored = Arc::new(Mutex::new(Vec::new()));
        let service = sending_service(move |_, sink| {
            let stored = Arc::clone(&stored);
            Box::pin(async move {
                for _ in 0..8 {
                    sink.send(row(MIB / 8)).await?;
                }
                stored.lock().unwrap().push(sink.detach());
                Ok(0)
            })
        });
        let host = Host::start(Server::new(service), Link::new().with_rate(1_000_000));
        let client = host.client(kind).await;

        let cut = async {
            sleep(SECOND).await;
            assert!(host.holds_memory());
            host.link.reset();
        };
        join(client.scan(None), cut).await;
        drop(client);

        sleep(3 * SECOND).await;
        assert!(!host.holds_memory(), "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn feed_that_never_pauses_stops_at_the_stall_timeout() {
    /// Far more than the buffers hold.
    const MAX_ROWS: u32 = 10_000;

    for kind in ClientKind::ALL {
        let (report, mut sent) = Events::channel();
        let service = sending_service(move |call, sink| {
            let report = report.clone();
            Box::pin(async move {
                let mut rows = 0;
                while rows < MAX_ROWS && !call.ctx.is_cancelled() {
                    let _ = sink.send(row(MIB / 16)).await;
                    rows += 1;
                }
                report.send(rows).expect("the test waits");
                Ok(0)
            })
        });
        let limits = StreamLimits::new().stall_timeout(SECOND);
        let link = Link::new().with_rate(8_000_000);
        let host =
            Host::start(Server::new(service).stream_limits(limits), link).with_small_windows();
        let client = host.client(kind).await;

        let freeze = async {
            sleep(100 * MS).await;
            host.link.reversed().set_paused(true);
        };
        let _ = timeout(3 * SECOND, join(client.scan(None), freeze)).await;
        assert!(sent.next().await < MAX_ROWS, "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn feed_that_is_slower_than_its_client_sees_the_cancellation() {
    const MAX_ROWS: u32 = 20_000;

    for kind in ClientKind::ALL {
        let (report, mut sent) = Events::channel();
        let host = Host::of(sending_service(move |_, sink| {
            let report = report.clone();
            Box::pin(async move {
                let mut rows = 0;
                report.send(rows).expect("the test waits");
                while rows < MAX_ROWS && sink.send(row(1024)).await.is_ok() {
                    std::hint::black_box((0..10_000_u64).map(std::hint::black_box).max());
                    rows += 1;
                }
                report.send(rows).expect("the test waits");
                Ok(0)
            })
        }));

        let client = host.client(kind).await;
        tokio::select! {
            outcome = client.scan(None) => panic!("{outcome:?}"),
            _ = sent.next() => {}
        }
        assert!(sent.next().await < MAX_ROWS, "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn logging_the_context_does_not_fail_a_tonic_clients_late_stream() {
    let host = Host::of(sending_service(|call, sink| {
        Box::pin(async move {
            for _ in 0..4 {
                sleep(SECOND).await;
                assert_eq!(call.ctx.remaining(), Some(Duration::ZERO));
                sink.send(row(1)).await?;
            }

            Ok(0)
        })
    }));

    let client = host.client(ClientKind::Tonic).await;
    assert_eq!(client.scan(Some(100 * MS)).await, (4, Code::Ok));
}

#[tokio::test(start_paused = true)]
async fn handler_that_supervises_its_producer_keeps_its_error_and_its_nested_calls() {
    let backend = Host::of(service(async |_| Ok(0)));
    let backend = backend.client(ClientKind::NodeStream).await;

    let panics = ClientKind::ALL.map(|kind| (kind, true));
    for (kind, panics) in panics.into_iter().chain([(ClientKind::NodeStream, false)]) {
        let backend = backend.clone();
        let host = Host::of(sending_service(move |_, sink| {
            let backend = backend.clone();
            let sink = sink.detach();
            Box::pin(async move {
                let producer = tokio::spawn(async move {
                    if panics {
                        panic_quietly();
                    }
                    sink.send(row(5 * MIB)).await
                });

                assert!(!matches!(producer.await, Ok(Ok(()))));
                assert!(backend.is_served().await);
                Err(Status::aborted("the producer has failed"))
            })
        }));

        let outcome = host.client(kind).await.scan(None).await;
        assert_eq!(outcome, (0, Code::Aborted), "{kind:?}, {panics}");
    }
}

#[tokio::test(start_paused = true)]
async fn failure_of_a_stored_sink_ends_a_waiting_send() {
    for kind in ClientKind::ALL {
        let (store, mut stored) = Events::channel();
        let host = Host::of(sending_service(move |call, sink| {
            let _ = store.send((call, sink.detach()));
            Box::pin(async { Ok(0) })
        }));
        let client = host.client(kind).await;

        let evict = async {
            let (call, sink) = stored.next().await;
            host.link.reversed().set_paused(true);

            let mut accepted = 0;
            let produce = async {
                while sink.send(row(MIB)).await.is_ok() {
                    accepted += 1;
                }
            };
            let fail = async {
                sleep(SECOND).await;
                sink.fail(Status::aborted("the watcher is too slow"));
                call.ctx.cancelled().await;
            };
            timeout(2 * SECOND, join(produce, fail))
                .await
                .expect("both end at the failure");

            host.link.reversed().set_paused(false);
            accepted
        };
        let (outcome, accepted) = join(client.scan(None), evict).await;
        assert_eq!(outcome, (accepted, Code::Aborted), "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn producer_that_passes_on_the_error_of_send_reports_the_timeout() {
    let host = Host::of(sending_service(|call, sink| {
        Box::pin(async move {
            let sink = sink.detach();
            tokio::spawn(async move {
                call.ctx.cancelled().await;
                sink.fail(sink.send(row(1)).await.expect_err("too late"));
            });
            sleep(2 * SECOND).await;
            Ok(0)
        })
    }));

    for kind in ClientKind::ALL {
        let outcome = host.client(kind).await.scan(Some(SECOND)).await;
        assert_eq!(outcome, (0, Code::DeadlineExceeded), "{kind:?}");
    }
}
