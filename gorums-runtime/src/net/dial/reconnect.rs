//! The attempts to connect to a node.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fmt, io};

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::backoff::Backoff;
use super::happy_eyeballs::{Dial, Established};
use super::options::ConnectionOptions;
use super::preface::{Begun, GivenUp};
use crate::rpc::{NodeAddress, ProvedIdentity};
use crate::util::{AbortOnDrop, Mutex, Tasks};

/// The age from which a connection is checked before its first use.
const MAX_UNCHECKED_AGE: Duration = Duration::from_millis(50);

/// Makes the connections to one node, and spaces out attempts after failures.
///
/// An attempt succeeds when the node has begun HTTP/2. Something may accept connections in place of a node that is down,
/// or the node may refuse the client's certificate after it has accepted the connection.
#[derive(Clone, Debug)]
pub(crate) struct Attempts(Arc<AttemptLog>);

#[derive(Debug)]
struct AttemptLog {
    dial: Dial,
    backoff: Backoff,
    tasks: Tasks,
    state: Mutex<AttemptState>,
}

#[derive(Debug, Default)]
struct AttemptState {
    /// How the latest attempt has failed. `None` if it has not.
    failure: Option<Failure>,
    /// The connections that were made and still exist.
    made: Vec<(SocketAddr, Weak<GivenUp>)>,
    /// The identity that the node proved on the latest connection.
    proved: ProvedIdentity,
    /// When the latest connection was established.
    connected: Option<Instant>,
}

#[derive(Clone, Debug)]
struct Failure {
    cause: Arc<io::Error>,
    /// How many attempts have failed since the last successful one.
    count: u32,
    next_attempt: Instant,
}

impl Attempts {
    pub(crate) fn new(node: &NodeAddress, options: &ConnectionOptions, tasks: Tasks) -> Self {
        Self(Arc::new(AttemptLog {
            dial: Dial::new(node, options),
            backoff: options.backoff,
            tasks,
            state: Mutex::default(),
        }))
    }

    /// Makes a connection. While the back-off lasts, returns the failure of the latest attempt instead.
    pub(crate) async fn connect(&self) -> io::Result<Begun> {
        loop {
            let failure = self.0.state.lock().failure.clone();
            // tonic polls an attempt only while a call waits for it, so this one may have failed long ago.
            if let Some(failure) = failure
                && Instant::now() < failure.next_attempt
            {
                return Err(failure.shared());
            }
            // For the same reason, a connection may have been unattended for long. A fresh one is not checked, because a
            // node that closes each connection at once would then be redialled without a back-off.
            if let Some((mut connection, established)) = self.attempt().await?
                && (established.elapsed() < MAX_UNCHECKED_AGE || connection.is_usable())
            {
                return Ok(connection);
            }
        }
    }

    /// Dials in a task of its own, so that the attempt ends in time even if the call that needs it is cancelled. Returns
    /// the connection and the time at which it was established, or `None` if the attempt fails.
    async fn attempt(&self) -> io::Result<Option<(Begun, Instant)>> {
        let (tell, outcome) = oneshot::channel();
        let attempts = self.clone();
        let _attempt = AbortOnDrop(self.0.tasks.spawn(async move {
            let outcome = attempts.0.dial.once().await;
            let connection = outcome.map_err(|cause| attempts.fail(cause)).ok();
            let connection = connection.map(|established| attempts.succeed(established));
            // Fails only if the node was dropped.
            let _ = tell.send(connection.map(|connection| (connection, Instant::now())));
        }));
        outcome
            .await
            .map_err(|_| io::Error::other("the manager is closed"))
    }

    /// Waits until the back-off of the latest failure has passed.
    pub(crate) async fn until_next(&self) {
        let next = self
            .0
            .state
            .lock()
            .failure
            .as_ref()
            .map(|it| it.next_attempt);
        if let Some(next) = next {
            sleep_until(next).await;
        }
    }

    /// Allows the next attempt now.
    pub(crate) fn hurry(&self) {
        if let Some(failure) = &mut self.0.state.lock().failure {
            failure.next_attempt = Instant::now();
        }
    }

    /// Notes that an attempt has failed.
    fn fail(&self, cause: io::Error) {
        let mut state = self.0.state.lock();
        let before = state.failure.as_ref().map_or(0, |failure| failure.count);
        let count = before.saturating_add(1);
        let now = Instant::now();
        let delay = self.0.backoff.delay(count);
        state.failure = Some(Failure {
            cause: Arc::new(cause),
            count,
            next_attempt: now.checked_add(delay).unwrap_or(now),
        });
    }

    /// Gives up all connections, because the node does not answer on them. The next one leads to another IP address of the
    /// node, if there is any.
    pub(crate) fn give_up(&self) {
        self.0.dial.give_up();
        let made = std::mem::take(&mut self.0.state.lock().made);
        for given_up in made.iter().filter_map(|(_, given_up)| given_up.upgrade()) {
            given_up.set();
        }
    }

    /// Resolves the node's name, and aborts the connections to addresses that it no longer has. Returns `true` if that
    /// leaves no connection.
    pub(crate) async fn abort_stale(&self) -> bool {
        let Ok(current) = self.0.dial.resolve().await else {
            return false;
        };
        let mut state = self.0.state.lock();
        state.made.retain(|(address, given_up)| {
            let Some(given_up) = given_up.upgrade() else {
                return false;
            };
            let is_current = current.contains(address);
            if !is_current {
                given_up.set();
            }
            is_current
        });
        state.made.is_empty()
    }

    /// Returns the identity that the node proved on the latest connection.
    pub(crate) fn proved(&self) -> ProvedIdentity {
        self.0.state.lock().proved
    }

    /// Notes that a connection is established.
    fn succeed(&self, established: Established) -> Begun {
        let Established {
            connection,
            address,
            proved,
        } = established;
        let mut state = self.0.state.lock();
        state.failure = None;
        state.connected = Some(Instant::now());
        state.made.retain(|(_, before)| before.strong_count() > 0);
        state
            .made
            .push((address, Arc::downgrade(connection.given_up())));
        state.proved = proved;
        connection
    }

    /// The IP address that was connected to last. `None` if there was no connection yet.
    pub(crate) fn reached(&self) -> Option<SocketAddr> {
        self.0.dial.reached()
    }

    /// When the latest connection was established; `None` if there was none yet.
    pub(crate) fn connected(&self) -> Option<Instant> {
        self.0.state.lock().connected
    }
}

impl Failure {
    fn shared(self) -> io::Error {
        io::Error::new(self.cause.kind(), Shared(self.cause))
    }
}

/// An error that several calls fail with.
#[derive(Debug)]
struct Shared(Arc<io::Error>);

impl fmt::Display for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Error for Shared {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        let inner = self.0.get_ref();
        inner.map(|inner| inner as &(dyn Error + 'static))
    }
}
