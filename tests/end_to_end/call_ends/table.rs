//! Crosses the idioms of handlers with the ends of calls and the kinds of client.

use std::panic::catch_unwind;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::{StreamExt, stream};
use gorums_runtime::Server;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::Link;
use tests::{MS, SECOND, sample, soon};
use tokio::runtime::Builder;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Code;

use super::fixture::{Client, ClientKind, Host, NODE, Outcome, row, service_with_sinks};
use super::handlers::{Handler, Idiom, PACE, ROWS, Seen};

/// The time at which a call is interrupted.
const INTERRUPTION: Duration = Duration::from_millis(450);

const GRACE: Duration = Duration::from_millis(100);

/// A size at which a few rows fill the buffers of HTTP/2 and of the link.
const LARGE_ROW_BYTES: usize = 30 * 1024;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Method {
    Scan,
    Import,
    Echo,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Normal,
    Cancel,
    Deadline,
    ReplicaTimeout,
    Stall,
    LostConnection,
    GoAway,
    ServerShutdown,
    ClientShutdown,
    Panic,
}

impl End {
    const ALL: [Self; 10] = [
        Self::Normal,
        Self::Cancel,
        Self::Deadline,
        Self::ReplicaTimeout,
        Self::Stall,
        Self::LostConnection,
        Self::GoAway,
        Self::ServerShutdown,
        Self::ClientShutdown,
        Self::Panic,
    ];
}

#[derive(Clone, Copy, Debug)]
struct Cell {
    method: Method,
    idiom: Idiom,
    releases: bool,
    end: End,
    client: ClientKind,
}

impl Cell {
    fn exists(self) -> bool {
        match self.end {
            // A single small reply cannot stall.
            End::Stall => self.method != Method::Import,
            End::ClientShutdown => self.client != ClientKind::Tonic,
            _ => true,
        }
    }

    /// Returns the code that the caller must get. `ReplySink` documents the differences between the
    /// clients.
    fn code(self) -> Code {
        let is_tonic = self.client == ClientKind::Tonic;
        match self.end {
            End::Normal | End::GoAway => Code::Ok,
            End::Cancel => Code::Cancelled,
            End::Deadline if self.outlives_deadline() => Code::Ok,
            End::Deadline if is_tonic && self.method == Method::Import => Code::Cancelled,
            End::Deadline | End::ReplicaTimeout => Code::DeadlineExceeded,
            End::Stall if self.is_on_node_stream() => Code::Unavailable,
            End::Stall => Code::ResourceExhausted,
            End::LostConnection | End::ServerShutdown if is_tonic => Code::Unknown,
            End::LostConnection | End::ServerShutdown | End::ClientShutdown => Code::Unavailable,
            End::Panic => Code::Internal,
        }
    }

    /// Returns whether the deadline ends only the requests of a bidirectional call, whose client is
    /// always tonic's. The replies of a watch go on.
    fn keeps_sink_open(self) -> bool {
        self.method == Method::Echo && self.end == End::Deadline && self.idiom != Idiom::Select
    }

    fn is_on_node_stream(self) -> bool {
        self.method == Method::Scan && self.client == ClientKind::NodeStream
    }

    /// Returns whether neither the client nor the handler acts on the deadline.
    fn outlives_deadline(self) -> bool {
        let watches_context = matches!(self.idiom, Idiom::Select | Idiom::Check);
        self.method == Method::Scan && self.client == ClientKind::Tonic && !watches_context
    }

    /// Returns whether a stored sink keeps the client's next request from starting.
    fn holds_up_client(self) -> bool {
        self.is_on_node_stream() && self.idiom == Idiom::Store && !self.releases
    }

    /// Returns whether only the link slows the handler down.
    fn is_paced_by_link(self) -> bool {
        self.method == Method::Scan && !self.idiom.pauses()
    }

    fn row_bytes(self) -> usize {
        if self.end == End::Stall || self.is_paced_by_link() {
            LARGE_ROW_BYTES
        } else {
            16
        }
    }

    fn host(self, handler: Arc<Handler>) -> Host {
        let mut service =
            service_with_sinks(move |call, sink| Box::pin(Arc::clone(&handler).handle(call, sink)));
        if self.end == End::ReplicaTimeout {
            service = service.timeout(INTERRUPTION);
        }

        // `Client::is_served` needs both slots.
        let limits = StreamLimits::new().handlers(2).stall_timeout(INTERRUPTION);
        let mut server = Server::new(service).stream_limits(limits).grace(GRACE);
        if self.end == End::GoAway {
            server = server.max_connection_age(INTERRUPTION).grace(SECOND);
        }

        let mut link = Link::new().with_delay(2 * MS).with_buffer(16 * 1024);
        if self.is_paced_by_link() {
            let rows_per_second = SECOND.div_duration_f64(PACE) as u64;
            link = link.with_rate(rows_per_second * 8 * LARGE_ROW_BYTES as u64);
        }

        // A direct stream has no window, so only its socket can stall.
        let has_window = !self.is_on_node_stream() || !tests::has_direct_streams();
        match self.end {
            End::Stall if has_window => Host::start(server, link).with_small_windows(),
            _ => Host::start(server, link),
        }
    }

    async fn call(self, client: &Client) -> Outcome {
        let limit = (self.end == End::Deadline).then_some(INTERRUPTION);
        let rows = stream::iter(0..ROWS).then(move |_| async move {
            sleep(PACE).await;
            row(self.row_bytes())
        });
        let call = async {
            match self.method {
                Method::Scan => client.scan(limit).await,
                Method::Import => client.import(rows, limit).await,
                Method::Echo => client.echo(rows, limit).await,
            }
        };

        if self.end == End::Cancel {
            let outcome = timeout(INTERRUPTION, call).await;
            return outcome.unwrap_or((0, Code::Cancelled));
        }
        soon("the end of the call", call).await
    }

    async fn interrupt(self, host: &Host, client: &Client) {
        if self.end == End::Stall {
            sleep(PACE / 2).await;
            host.link.reversed().set_paused(true);
        }
        sleep(INTERRUPTION).await;

        match (self.end, client) {
            (End::Stall, _) => {
                sleep(SECOND).await;
                host.link.reversed().set_paused(false);
            }
            (End::LostConnection, _) => host.link.reset(),
            (End::ServerShutdown, _) => host.servers.shutdown(NODE).await.expect("a shutdown"),
            (End::ClientShutdown, Client::Gorums(manager)) => {
                let shutdown = manager.shutdown(GRACE).await;
                assert_eq!(shutdown.is_err(), self.method == Method::Import);
            }
            _ => {}
        }
    }

    async fn check(self) {
        let handler = Arc::new(Handler {
            idiom: self.idiom,
            releases: self.releases,
            panics: self.end == End::Panic,
            row_bytes: self.row_bytes(),
            resume: CancellationToken::new(),
            seen: OnceLock::new(),
        });
        let host = self.host(Arc::clone(&handler));
        let client = host.client(self.client).await;

        // A tonic client's call ends at its deadline only if the handler reads on.
        let must_read = self.method == Method::Echo && self.end == End::Deadline;
        if self.code() == Code::Ok || self.end == End::Panic || must_read {
            handler.resume.cancel();
        }

        let ((rows, code), ()) = tokio::join!(self.call(&client), self.interrupt(&host, &client));
        assert_eq!(code, self.code(), "after {rows} rows");
        assert_eq!(rows == ROWS, code == Code::Ok, "{rows} rows");
        sleep(SECOND).await;

        if self.end != End::ServerShutdown {
            self.check_baseline(&host, client, &handler).await;
        }

        handler.resume.cancel();
        sleep(SECOND).await;
        let expected = match code {
            Code::Ok => Some(&Seen::Completion),
            Code::Internal => None,
            _ if self.keeps_sink_open() => Some(&Seen::OpenSink),
            _ => Some(&Seen::Interruption),
        };
        assert_eq!(handler.seen.get(), expected);
    }

    /// Checks that the call has left nothing behind, even while its streams are still stored.
    async fn check_baseline(self, host: &Host, client: Client, handler: &Handler) {
        let other = host.client(self.client).await;
        assert!(other.is_served().await, "another client is not served");
        drop(other);

        if self.holds_up_client() && !handler.resume.is_cancelled() {
            assert!(!client.is_served().await, "a request overtook the task");
            handler.resume.cancel();
            sleep(SECOND).await;
        }
        if self.end != End::ClientShutdown {
            assert!(client.is_served().await, "a handler slot is still taken");
        }

        drop(client);
        sleep(3 * SECOND).await;
        assert!(!host.holds_memory(), "memory is still charged");

        let start = Instant::now();
        host.servers.shutdown(NODE).await.expect("a shutdown");
        assert!(start.elapsed() < GRACE, "a handler is still running");
    }

    fn passes(self) -> bool {
        let outcome = catch_unwind(|| {
            let mut builder = Builder::new_current_thread();
            let runtime = builder.enable_time().start_paused(true).build();
            runtime.expect("a runtime").block_on(self.check());
        });
        outcome.inspect_err(|_| eprintln!("in {self:?}")).is_ok()
    }
}

fn check_table(method: Method) {
    let mut cells = Vec::new();
    for end in End::ALL {
        for client in ClientKind::ALL {
            for idiom in Idiom::ALL {
                cells.extend([false, true].map(|releases| Cell {
                    method,
                    idiom,
                    releases,
                    end,
                    client,
                }));
            }
        }
    }
    cells.retain(|cell| cell.exists());

    let cells = Vec::from_iter(sample(cells, 11));
    let failed = cells.iter().filter(|cell| !cell.passes()).count();
    assert!(failed == 0, "{failed} of {} cells failed", cells.len());
}

#[test]
fn reply_stream_is_complete_or_fails() {
    check_table(Method::Scan);
}

#[test]
fn upload_is_complete_or_fails() {
    check_table(Method::Import);
}

#[test]
fn bidirectional_call_is_complete_or_fails() {
    check_table(Method::Echo);
}
