//! Accepts connections, up to a limit.

mod connection;

pub(crate) use connection::{Closable, Closing, ConnectionInfo};

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{BoxStream, unfold};
use futures::{Stream, StreamExt};
use http::Extensions;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;
use tonic::transport::server::Connected;

#[cfg(feature = "_tls-any")]
use crate::net::io::Wrapped;
use crate::net::io::{BoxedConnection, Connection};
#[cfg(feature = "_tls-any")]
use crate::net::tls::{Accepted, RotatingCredentials};
use crate::observe::telemetry::{self, Throttle};

/// Wait after the first failure to accept a connection. It doubles with each further failure.
const FIRST_DELAY: Duration = Duration::from_millis(5);

/// Upper bound of that wait.
const LONGEST_DELAY: Duration = Duration::from_secs(1);

/// Where the connections of a server come from.
pub(crate) enum Incoming {
    /// TCP.
    Tcp(TcpListener),
    /// A stream of the user's, of connections of any kind.
    Connections(BoxStream<'static, io::Result<BoxedConnection>>),
}

/// A connection of any kind that was accepted. All have this type, so that what serves them is compiled once.
pub(crate) struct AcceptedConnection {
    connection: BoxedConnection,
    origin: Origin,
}

/// Adds what is known of a connection to the extensions of its requests.
type Origin = Arc<dyn Fn(&mut Extensions) + Send + Sync>;

// It need not be TCP, and has no addresses then. Of any lifetime, because the compiler forgets in futures which one it is.
impl Connected for Pin<Box<dyn Connection + '_>> {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

impl AcceptedConnection {
    pub(super) fn new(
        connection: impl Connection,
        origin: impl Fn(&mut Extensions) + Send + Sync + 'static,
    ) -> Self {
        Self {
            connection: Box::pin(connection),
            origin: Arc::new(origin),
        }
    }

    /// A connection that is not encrypted.
    pub(super) fn plain(connection: impl Connection + Connected) -> Self {
        let info = connection.connect_info();
        Self::new(connection, move |extensions| {
            extensions.insert(info.clone());
        })
    }

    /// A connection by TLS, with the credentials that are current now.
    #[cfg(feature = "_tls-any")]
    pub(super) fn encrypted(
        connection: impl Connection + Connected,
        credentials: &RotatingCredentials,
    ) -> Self {
        let accepted = Accepted::new(connection, credentials, telemetry::handshake_failed);
        let peer = accepted.peer().clone();
        Self::new(Wrapped(accepted), move |extensions| peer.reveal(extensions))
    }
}

/// Why no connection was accepted.
pub(super) type AcceptError = Box<dyn std::error::Error + Send + Sync>;

/// Accepts the connections of `incoming`, at most `max` at once. Closes further ones.
///
/// Backs off after a failure that would recur at once, such as a lack of file descriptors.
pub(super) fn accepting<C>(
    incoming: impl Stream<Item = Result<C, AcceptError>> + Unpin,
    max: usize,
) -> impl Stream<Item = Result<(C, OwnedSemaphorePermit), AcceptError>> {
    let permits = Arc::new(Semaphore::new(max.min(Semaphore::MAX_PERMITS)));
    unfold(
        (incoming, AcceptState::default()),
        move |(mut incoming, mut state)| {
            let permits = Arc::clone(&permits);
            async move {
                if let Some(delay) = state.backoff {
                    sleep(delay).await;
                }
                loop {
                    let connection = match incoming.next().await? {
                        Ok(connection) => connection,
                        Err(error) => {
                            state.record_failure(&*error);
                            return Some((Err(error), (incoming, state)));
                        }
                    };
                    state.backoff = None;
                    if let Ok(permit) = Arc::clone(&permits).try_acquire_owned() {
                        return Some((Ok((connection, permit)), (incoming, state)));
                    }
                    if let Some(count) = state.rejections.record() {
                        telemetry::connection_limit_reached(max, count);
                    }
                }
            }
        },
    )
}

#[derive(Default)]
struct AcceptState {
    /// The wait before the next attempt.
    backoff: Option<Duration>,
    failures: Throttle,
    rejections: Throttle,
}

impl AcceptState {
    fn record_failure(&mut self, error: &(dyn std::error::Error + 'static)) {
        if is_of_one_connection(error) {
            self.backoff = None;
            return;
        }
        let delay = self.backoff.map_or(FIRST_DELAY, |delay| 2 * delay);
        self.backoff = Some(delay.min(LONGEST_DELAY));
        if let Some(count) = self.failures.record() {
            telemetry::accept_failed(error, count);
        }
    }
}

/// Returns whether `error` concerns one connection only, so that the next one may well succeed.
fn is_of_one_connection(error: &(dyn std::error::Error + 'static)) -> bool {
    let error = error.downcast_ref::<io::Error>();
    error.is_some_and(|error| {
        matches!(
            error.kind(),
            io::ErrorKind::ConnectionAborted
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::BrokenPipe
                | io::ErrorKind::Interrupted
        )
    })
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_wait_after_a_failure_grows_to_its_bound_and_begins_anew_after_a_success() {
        let outcomes = (0..20).map(|n| match n {
            15 => Ok(()),
            _ => Err(io::Error::other("too many open files").into()),
        });
        let mut accepting = pin!(accepting(futures::stream::iter(outcomes), 1));
        let mut waits = Vec::new();
        let mut before = Instant::now();
        while accepting.next().await.is_some() {
            waits.push(before.elapsed().as_millis());
            before = Instant::now();
        }
        assert_eq!(waits[..4], [0, 5, 10, 20]);
        assert_eq!(waits[14], 1000);
        assert_eq!(waits[16..19], [0, 5, 10]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_breaks_before_it_is_accepted_does_not_delay_the_next() {
        let aborted = io::Error::from(io::ErrorKind::ConnectionAborted);
        let outcomes = [Err(aborted.into()), Ok(())];
        let mut accepting = pin!(accepting(futures::stream::iter(outcomes), 1));
        let before = Instant::now();
        let [failed, accepted] = [accepting.next().await, accepting.next().await];
        assert!(failed.expect("an outcome").is_err());
        assert!(accepted.expect("an outcome").is_ok());
        assert_eq!(before.elapsed(), Duration::ZERO);
    }
}
