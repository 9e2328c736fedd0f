//! Checks a quorum function under every order of responses, against a plain model of its rule.
//!
//! Except for `models.rs`, each other file in this folder is included after the listing that it
//! checks.

mod models;

use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use gorums_runtime::Transport;
use gorums_runtime::guide::example::storage::*;
use gorums_runtime::prost::Message;
use gorums_runtime::testing::{Link, Servers};
use tokio::time::{Instant, sleep};

pub(crate) use models::*;

pub(crate) const MS: Duration = Duration::from_millis(1);
pub(crate) const MAX_RESPONSES: usize = 5;
pub(crate) const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

const TIMEOUT: Duration = Duration::from_millis(50);

/// A node's reply, or the code of its error.
pub(crate) type Response<T> = Result<T, Code>;

/// The state of a call, for a model.
pub(crate) struct Seen<T> {
    pub(crate) nodes: usize,
    pub(crate) replies: Vec<T>,
    pub(crate) errors: Vec<Code>,
    pub(crate) elapsed: Duration,
}

impl<T> Seen<T> {
    pub(crate) fn majority(&self) -> usize {
        self.nodes / 2 + 1
    }

    /// Returns the number of nodes that have not responded.
    pub(crate) fn pending(&self) -> usize {
        self.nodes - self.replies.len() - self.errors.len()
    }
}

/// A model's answer to the state of a call.
pub(crate) enum Verdict<O> {
    Wait,
    GiveUp,
    Decide(O),
}

/// The responses of one call, in order of arrival. The other nodes stay silent.
#[derive(Clone, Debug)]
struct Script<T> {
    responses: Vec<Response<T>>,
    /// The time before each response.
    gap: Duration,
    /// The index of the node that responds first. The next ones follow in turn.
    first_node: usize,
}

/// An interceptor that plays one node's part of the current script.
struct Actor<T> {
    index: usize,
    nodes: usize,
    script: Arc<Mutex<Option<Script<T>>>>,
}

impl<T: Message + Clone + 'static> ServerInterceptor for Actor<T> {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, _: Next<'_>) -> Result<AnyMessage, Status> {
        let script = self.script.lock().unwrap().clone().expect("a script");
        let turn = (self.index + self.nodes - script.first_node) % self.nodes;

        let Some(response) = script.responses.get(turn).cloned() else {
            call.context().cancelled().await;
            return Err(Status::deadline_exceeded("silent"));
        };
        sleep(script.gap * (turn as u32 + 1)).await;

        let reply = response.map_err(|code| Status::new(code, "scripted"))?;
        Ok(AnyMessage::new(reply))
    }
}

/// Returns all sequences of up to `max_len` items, in which each item is one of those that `next`
/// returns for its predecessors.
pub(crate) fn sequences<T: Clone>(max_len: usize, next: impl Fn(&[T]) -> Vec<T>) -> Vec<Vec<T>> {
    let mut all = vec![Vec::new()];
    let mut extended = 0;
    while let Some(prefix) = all.get(extended).filter(|it| it.len() < max_len).cloned() {
        for item in next(&prefix) {
            all.push([prefix.as_slice(), &[item]].concat());
        }
        extended += 1;
    }
    all
}

/// A call's result or error kind, and its duration.
type Outcome<O> = (Result<O, QuorumCallErrorKind>, Duration);

/// Asks `model` once in each millisecond of `script`, until the call ends.
fn expected_outcome<T: Clone, O>(
    nodes: usize,
    script: &Script<T>,
    model: impl Fn(&Seen<T>) -> Verdict<O>,
) -> Outcome<O> {
    let mut seen = Seen {
        nodes,
        replies: Vec::new(),
        errors: Vec::new(),
        elapsed: Duration::ZERO,
    };

    while seen.elapsed < TIMEOUT {
        let arrived = nodes - seen.pending();
        let is_due = seen.elapsed == script.gap * (arrived as u32 + 1);
        match script.responses.get(arrived).filter(|_| is_due) {
            Some(Ok(reply)) => seen.replies.push(reply.clone()),
            Some(Err(code)) => seen.errors.push(*code),
            None => {}
        }

        match model(&seen) {
            Verdict::Decide(result) => return (Ok(result), seen.elapsed),
            Verdict::Wait if seen.pending() > 0 => seen.elapsed += MS,
            Verdict::Wait | Verdict::GiveUp => {
                return (Err(QuorumCallErrorKind::Incomplete), seen.elapsed);
            }
        }
    }
    (Err(QuorumCallErrorKind::DeadlineExceeded), TIMEOUT)
}

/// Runs `call` under every sequence of up to five `responses`, on both transports. It must end with
/// the result of `model`, and at the same instant.
///
/// The `nodes` servers never run their handlers. Responses arrive 3 ms apart over node streams, and
/// 7 ms apart over plain gRPC, so that a wait of 20 ms ends after them or among them.
pub(crate) async fn check_all_orders<T, O>(
    nodes: usize,
    server: impl Fn() -> Server,
    responses: &[Response<T>],
    call: impl AsyncFn(Configuration) -> Result<O, QuorumCallError>,
    model: impl Fn(&Seen<T>) -> Verdict<O>,
) where
    T: Message + Clone + Debug + 'static,
    O: PartialEq + Debug,
{
    let current = Arc::new(Mutex::new(None));
    let servers = Servers::start((0..nodes).map(|index| {
        let script = Arc::clone(&current);
        let actor = Actor {
            index,
            nodes,
            script,
        };
        (server().intercept(actor), Link::new())
    }));
    let orders = sequences(nodes.min(MAX_RESPONSES), |_| responses.to_vec());

    for (transport, gap) in TRANSPORTS.into_iter().zip([3 * MS, 7 * MS]) {
        let builder = servers.client().transport(transport);
        let manager = builder.default_timeout(TIMEOUT).connect().await;
        let manager = manager.expect("all servers are up");

        for (case, responses) in orders.iter().cloned().enumerate() {
            let script = Script {
                responses,
                gap,
                first_node: case % nodes,
            };
            *current.lock().unwrap() = Some(script.clone());

            let start = Instant::now();
            let result = call(manager.configuration()).await;
            let outcome = (result.map_err(|error| error.kind()), start.elapsed());

            let expected = expected_outcome(nodes, &script, &model);
            assert_eq!(
                outcome, expected,
                "{nodes} nodes, {transport:?}: {script:?}"
            );

            // Lets the stragglers end.
            sleep(TIMEOUT).await;
        }
    }
}

pub(crate) fn storage_server() -> Server {
    Server::new(StorageReplicaServer::new(Replica::default()))
}

/// Returns the entry with the highest version.
pub(crate) fn newest(entries: &[Entry]) -> Entry {
    let newest = entries.iter().max_by_key(|entry| entry.version);
    newest.expect("an entry").clone()
}
