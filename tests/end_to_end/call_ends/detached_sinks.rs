//! A stream with detached sinks succeeds only if its handler and each of them succeed.

use futures::future::join;
use futures::stream;
use gorums_runtime::testing::Link;
use gorums_runtime::{DetachedSink, Server};
use tests::generated::rows::Row;
use tests::waiting::Events;
use tests::{MS, SECOND, soon};
use tokio::runtime::Builder;
use tokio::time::sleep;
use tonic::{Code, Status};

use super::fixture::{ClientKind, Host, Sink, panic_quietly, row, sending_service};

const ROW_BYTES: usize = 128 * 1024;

async fn send_rows(sink: &Sink, rows: u32) -> Result<(), Status> {
    for _ in 0..rows {
        sink.send(row(ROW_BYTES)).await?;
    }
    Ok(())
}

/// The way in which the owner of a detached sink stops.
#[derive(Clone, Copy, Debug)]
enum Stop {
    Finish,
    EarlyReturn,
    Abort,
    RuntimeShutdown,
    Panic,
}

impl Stop {
    const ALL: [Self; 5] = [
        Self::Finish,
        Self::EarlyReturn,
        Self::Abort,
        Self::RuntimeShutdown,
        Self::Panic,
    ];

    fn code(self) -> Code {
        match self {
            Self::Finish => Code::Ok,
            _ => Code::Internal,
        }
    }

    fn apply(self, sink: DetachedSink<Row>) {
        let task = async move {
            match self {
                Self::EarlyReturn => {}
                Self::Panic => panic_quietly(),
                _ => sink.finish(),
            }
        };

        match self {
            Self::Abort => tokio::spawn(task).abort(),
            Self::RuntimeShutdown => {
                let runtime = Builder::new_current_thread().build().expect("a runtime");
                runtime.spawn(task);
                runtime.shutdown_background();
            }
            _ => drop(tokio::spawn(task)),
        }
    }
}

/// Returns a host whose handlers hand `count` detached sinks each to the test, and return `Ok`.
fn detaching_host(count: usize, link: Link) -> (Host, Events<DetachedSink<Row>>) {
    let (store, stored) = Events::channel();
    let service = sending_service(move |_, sink| {
        for _ in 0..count {
            store.send(sink.detach()).expect("the test waits");
        }
        Box::pin(async { Ok(0) })
    });
    (Host::start(Server::new(service), link), stored)
}

#[tokio::test(start_paused = true)]
async fn stream_fails_after_its_rows_unless_the_sink_finishes() {
    for kind in ClientKind::ALL {
        for stop in Stop::ALL {
            let link = Link::new().with_delay(20 * MS).with_rate(100_000_000);
            let (host, mut stored) = detaching_host(1, link);
            let client = host.client(kind).await;

            let mut produce = async || {
                let sink = stored.next().await;
                send_rows(&sink, 40).await.expect("the call is open");
                stop.apply(sink);
            };
            let (scanned, ()) = join(client.scan(None), produce()).await;
            let (echoed, ()) = join(client.echo(stream::empty(), None), produce()).await;

            assert_eq!(scanned, (40, stop.code()), "{kind:?}, {stop:?}");
            assert_eq!(echoed, (40, stop.code()), "{kind:?}, {stop:?}");
            assert!(client.is_served().await, "{kind:?}, {stop:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn stream_waits_for_each_of_its_sinks() {
    for kind in ClientKind::ALL {
        for (first, second, expected) in [
            (Stop::Finish, Stop::Finish, (5, Code::Ok)),
            (Stop::Finish, Stop::Abort, (5, Code::Internal)),
            (Stop::Abort, Stop::Finish, (2, Code::Internal)),
            (Stop::Panic, Stop::Finish, (2, Code::Internal)),
        ] {
            let (host, mut stored) = detaching_host(2, Link::new());
            let client = host.client(kind).await;

            let produce = async {
                for (rows, stop) in [(2, first), (3, second)] {
                    let sink = stored.next().await;
                    let _ = send_rows(&sink, rows).await;
                    stop.apply(sink);
                    sleep(SECOND).await;
                }
            };
            let (outcome, ()) = join(client.scan(None), produce).await;
            assert_eq!(outcome, expected, "{kind:?}, {first:?}, {second:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn error_of_the_handler_fails_the_call_whatever_its_sink_does() {
    for kind in ClientKind::ALL {
        for stop in Stop::ALL {
            let host = Host::of(sending_service(move |_, sink| {
                Box::pin(async move {
                    send_rows(sink, 1).await?;
                    stop.apply(sink.detach());
                    sleep(SECOND).await;
                    Err(Status::not_found("no such table"))
                })
            }));

            let outcome = host.client(kind).await.scan(None).await;
            assert_eq!(outcome, (1, Code::NotFound), "{kind:?}, {stop:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn handler_may_send_after_its_detached_sink_has_finished() {
    let host = Host::of(sending_service(|_, sink| {
        Box::pin(async move {
            sink.detach().finish();
            sleep(SECOND).await;
            send_rows(sink, 3).await?;
            Ok(0)
        })
    }));

    for kind in ClientKind::ALL {
        let outcome = host.client(kind).await.scan(None).await;
        assert_eq!(outcome, (3, Code::Ok), "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn dropped_sink_never_loses_the_race_with_the_handlers_return() {
    let host = Host::of(sending_service(|_, sink| {
        Stop::Finish.apply(sink.detach());
        Stop::EarlyReturn.apply(sink.detach());
        Box::pin(async { Ok(0) })
    }));

    for kind in ClientKind::ALL {
        let client = host.client(kind).await;
        for _ in 0..300 {
            let outcome = soon("the end of the call", client.scan(None)).await;
            assert_eq!(outcome, (0, Code::Internal), "{kind:?}");
        }
    }
}
