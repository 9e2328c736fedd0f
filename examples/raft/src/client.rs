//! A client with leader discovery and retries (section 8; dissertation, chapter 6).

use std::sync::Mutex as Locked;
use std::sync::PoisonError;
use std::time::Duration;

use gorums_runtime::errors::{ManagerError, NodeError};
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, Manager, NodeId};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::configuration::Members;
use crate::proto::client_request::Request;
use crate::proto::client_response::Outcome;
use crate::proto::clients_gorums::ClientsConfiguration;
use crate::proto::{ClientRequest, Command, Expected, Inspection, Refusal};

/// The delay before trying another server when no leader is known.
const PAUSE: Duration = Duration::from_millis(20);

/// A client of the replicated map, with a session of its own.
///
/// It tries servers in turn to find the leader, and retries each operation until its deadline. A
/// retried command takes effect only once.
#[derive(Debug)]
pub struct Client {
    servers: ClientsConfiguration,
    timeout: Duration,
    /// The server to try first.
    leader: Locked<Option<NodeId>>,
    /// Commands of a session run one after another.
    session: Mutex<Session>,
}

#[derive(Debug, Default)]
struct Session {
    /// `None` before the first command.
    client_id: Option<u64>,
    sequence: u64,
}

/// An error from a client operation.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No server answered in time. A command may still take effect, now or later.
    #[error("no leader answered within {timeout:?}{}", reason(.last))]
    TimedOut {
        /// The deadline of the operation.
        timeout: Duration,
        /// The most recent error.
        last: Option<NodeError>,
    },
    /// The session was evicted because there were too many sessions. The command may have taken
    /// effect. The next command opens a new session.
    #[error("the client's session has expired; the command may or may not have taken effect")]
    SessionExpired,
    /// Another membership change is in progress.
    #[error("another membership change is in progress; try again later")]
    ChangeUnderWay,
    /// The new membership is invalid.
    #[error("invalid membership: {0}")]
    Members(#[from] ManagerError),
    /// The server does not accept the request, for example because it is too large to replicate.
    #[error("the server refused the request: {}", explain(.0))]
    Refused(Outcome),
}

fn reason(last: &Option<NodeError>) -> String {
    let reason = last.as_ref().map(|error| format!("; last: {error}"));
    reason.unwrap_or_default()
}

fn explain(outcome: &Outcome) -> String {
    if *outcome != Outcome::Refusal(Refusal::Malformed.into()) {
        return format!("{outcome:?}");
    }
    "it is malformed, or a log entry is too large to replicate; use a smaller value (a message \
     holds 4 MiB by default)"
        .to_owned()
}

impl Client {
    /// Creates a client whose operations each take at most `timeout`.
    pub fn new(servers: ClientsConfiguration, timeout: Duration) -> Self {
        // One unresponsive server must not use up the whole timeout.
        let attempt = CallOptions::inherit().with_timeout(timeout / 3);
        Self {
            servers: servers.with_options(attempt),
            timeout,
            leader: Locked::default(),
            session: Mutex::default(),
        }
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    ///
    /// See [`ClientError`].
    pub async fn get(&self, key: &str) -> Result<Option<String>, ClientError> {
        match self.ask(Request::Query(key.to_owned())).await? {
            Outcome::Queried(queried) => Ok(queried.value),
            outcome => Err(ClientError::of(outcome)),
        }
    }

    /// Sets a key.
    ///
    /// # Errors
    ///
    /// See [`ClientError`].
    pub async fn put(&self, key: &str, value: &str) -> Result<(), ClientError> {
        self.command(key, Some(value), None).await?;
        Ok(())
    }

    /// Removes a key. Returns whether it existed.
    ///
    /// # Errors
    ///
    /// See [`ClientError`].
    pub async fn remove(&self, key: &str) -> Result<bool, ClientError> {
        self.command(key, None, None).await
    }

    /// Sets a key if its value is `expected`, where `None` means absent. Returns whether the value
    /// matched.
    ///
    /// # Errors
    ///
    /// See [`ClientError`].
    pub async fn compare_and_swap(
        &self,
        key: &str,
        expected: Option<&str>,
        value: &str,
    ) -> Result<bool, ClientError> {
        let value_expected = expected.map(str::to_owned);
        let expected = Expected {
            value: value_expected,
        };
        self.command(key, Some(value), Some(expected)).await
    }

    /// Replaces the members.
    ///
    /// # Errors
    ///
    /// See [`ClientError`].
    pub async fn change_members(&self, members: &Members) -> Result<(), ClientError> {
        Manager::check_nodes(members.addresses())?;
        match self.ask(Request::ChangeMembers(members.into())).await? {
            Outcome::MembersChanged(()) => Ok(()),
            outcome => Err(ClientError::of(outcome)),
        }
    }

    /// Returns each server's status, or the error from calling it.
    pub async fn inspect(&self) -> Vec<(NodeId, Result<Inspection, NodeError>)> {
        let nodes = self.servers.nodes();
        let inspections = nodes.map(async |node| (node.id(), node.inspect(()).await));
        futures::future::join_all(inspections).await
    }

    /// Runs a command in the session, which is opened first if there is none.
    async fn command(
        &self,
        key: &str,
        value: Option<&str>,
        expected: Option<Expected>,
    ) -> Result<bool, ClientError> {
        let mut session = self.session.lock().await;
        let client_id = match session.client_id {
            Some(client_id) => client_id,
            None => match self.ask(Request::RegisterClient(())).await? {
                Outcome::ClientId(client_id) => *session.client_id.insert(client_id),
                outcome => return Err(ClientError::of(outcome)),
            },
        };
        session.sequence += 1;
        let command = Command {
            client_id,
            sequence: session.sequence,
            key: key.to_owned(),
            value: value.map(str::to_owned),
            expected,
        };
        match self.ask(Request::Command(command)).await? {
            Outcome::Changed(changed) => Ok(changed),
            Outcome::Refusal(refusal) if refusal == i32::from(Refusal::SessionExpired) => {
                *session = Session::default();
                Err(ClientError::SessionExpired)
            }
            outcome => Err(ClientError::of(outcome)),
        }
    }

    /// Sends a request to the leader, trying other servers until one serves it.
    async fn ask(&self, request: Request) -> Result<Outcome, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let mut last = None;
        let servers: Vec<_> = self.servers.nodes().collect();
        let mut others = servers.iter().cycle();
        while Instant::now() < deadline {
            let hint = *self.leader();
            let hinted = hint.and_then(|id| servers.iter().find(|node| node.id() == id));
            let Some(node) = hinted.or_else(|| others.next()) else {
                break;
            };
            let request = Some(request.clone());
            match node.serve(ClientRequest { request }).await {
                Ok(response) => match response.outcome {
                    Some(Outcome::NotLeaderHint(leader)) if leader > 0 && hint.is_none() => {
                        *self.leader() = Some(NodeId::new(leader));
                        continue;
                    }
                    Some(Outcome::NotLeaderHint(_)) => {}
                    Some(outcome) => {
                        *self.leader() = Some(node.id());
                        return Ok(outcome);
                    }
                    None => {}
                },
                // The request exceeds the client's own limit, so no retry can send it.
                Err(error) if error.code() == Code::OutOfRange && !error.may_be_handled() => {
                    return Ok(Outcome::Refusal(Refusal::Malformed.into()));
                }
                Err(error) => last = Some(error),
            }
            *self.leader() = None;
            sleep(PAUSE).await;
        }
        let timeout = self.timeout;
        Err(ClientError::TimedOut { timeout, last })
    }

    fn leader(&self) -> std::sync::MutexGuard<'_, Option<NodeId>> {
        self.leader.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClientError {
    fn of(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Refusal(refusal) if refusal == i32::from(Refusal::ChangeUnderWay) => {
                Self::ChangeUnderWay
            }
            outcome => Self::Refused(outcome),
        }
    }
}
