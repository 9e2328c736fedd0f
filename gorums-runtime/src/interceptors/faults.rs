//! An interceptor that injects delays and failures.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tonic::Status;

use crate::client::options::{CallWatch, ClientCall, ClientInterceptor};
use crate::rpc::AnyMessage;
use crate::server::handler::{Next, ServerCall, ServerInterceptor};
use crate::util::Mutex;

/// An interceptor that delays and fails calls, for use in tests.
///
/// Clones are cheap and share their settings, so keep a clone to change the faults while the test
/// runs. No faults are injected initially.
///
/// On a server, the delay comes before the handler runs and holds up later requests on the same
/// node stream. A failed call does not reach its handler. On a client, calls fail before they are
/// sent and are never delayed.
///
/// ```
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(replica: fn() -> register::register_gorums::RegisterReplicaServer) -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
///
/// use gorums_runtime::interceptors::Faults;
/// use gorums_runtime::server::Router;
/// use gorums_runtime::tonic::Status;
/// use gorums_runtime::{Server, testing};
///
/// let faults = Faults::with_seed(1);
/// let served = faults.clone();
/// let systems = testing::systems(3, move |_| {
///     Server::new(Router::new().add_replica(replica())).intercept(served.clone())
/// });
/// let systems = systems.await?;
/// faults.delay(Duration::from_millis(20));
/// faults.fail(0.1, Status::unavailable("one in ten"));
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Faults(Arc<Mutex<State>>);

struct State {
    random: fastrand::Rng,
    delay: Duration,
    /// The fraction of calls to fail, and the status to fail them with.
    failure: Option<(f64, Status)>,
}

impl Faults {
    /// Creates an interceptor with no faults. `seed` determines which calls [`fail`](Self::fail)
    /// selects.
    pub fn with_seed(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State {
            random: fastrand::Rng::with_seed(seed),
            delay: Duration::ZERO,
            failure: None,
        })))
    }

    /// Delays every subsequent call by the given duration.
    pub fn delay(&self, by: Duration) {
        self.0.lock().delay = by;
    }

    /// Fails the given fraction (from 0 to 1) of subsequent calls with `status`.
    pub fn fail(&self, share: f64, status: Status) {
        self.0.lock().failure = Some((share, status));
    }

    /// Stops injecting delays and failures.
    pub fn heal(&self) {
        let mut state = self.0.lock();
        state.delay = Duration::ZERO;
        state.failure = None;
    }

    /// Draws the delay and outcome for the next call.
    fn next(&self) -> (Duration, Result<(), Status>) {
        let mut state = self.0.lock();
        let random = state.random.f64();
        let outcome = match &state.failure {
            Some((share, status)) if random < *share => Err(status.clone()),
            _ => Ok(()),
        };
        (state.delay, outcome)
    }
}

impl ServerInterceptor for Faults {
    fn admit_client(&self, _: &crate::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let (delay, outcome) = self.next();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }

        outcome?;
        next.run(call).await
    }
}

impl ClientInterceptor for Faults {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let (_, outcome) = self.next();
        outcome.map(|()| None)
    }
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.0.lock();
        let failure = state
            .failure
            .as_ref()
            .map(|(share, status)| (share, status.code()));

        f.debug_struct("Faults")
            .field("delay", &state.delay)
            .field("failure", &failure)
            .finish_non_exhaustive()
    }
}
