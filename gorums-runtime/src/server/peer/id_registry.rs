//! The streams of a system's members, one for each, and of those who may become members.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::observe::telemetry;
use crate::rpc::NodeId;
use crate::util::Mutex;

/// How often it is reported that two processes claim to be one member.
const INTERVAL: Duration = Duration::from_secs(60);

/// How many processes are remembered whose place a newer one has taken.
const MOST_DISPLACED: usize = 16;

/// Who has streams open. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Claims(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The newest stream of each member.
    streams: HashMap<NodeId, Stream>,
    /// The streams of those who say an id that is no member's.
    strangers: Vec<(NodeId, End)>,
    /// When it was reported last that two processes claim to be this member.
    reported: HashMap<NodeId, Instant>,
}

#[derive(Clone, Debug)]
struct Stream {
    process: Process,
    /// The older processes whose place it has taken. They would take it back, again and again.
    displaced: Vec<Process>,
    end: End,
}

/// Ends one stream, and keeps why.
#[derive(Clone, Debug)]
struct End(Arc<(CancellationToken, OnceLock<Status>)>);

/// The process that opens a stream.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Process {
    /// The name that it gives itself, if it gives one.
    pub(crate) name: Option<u128>,
    pub(crate) address: Option<SocketAddr>,
}

/// A stream's claim to be that of a node. Dropping it gives the claim up.
#[derive(Debug)]
pub(crate) struct Claim {
    claims: Claims,
    node: NodeId,
    /// Whether the node was a member when the stream was opened.
    is_member: bool,
    end: End,
}

impl Claims {
    /// Registers a stream of `member`, which a newer one of another process will end through `end`. Ends the stream of an
    /// older process. Streams of one process that names itself follow their own order; of another one, the newest stays.
    ///
    /// # Errors
    ///
    /// If a newer process has taken this one's place, and still has its stream.
    pub(super) fn enter(
        &self,
        member: NodeId,
        process: Process,
        end: &CancellationToken,
    ) -> Result<Claim, Status> {
        let mut state = self.0.lock();
        let end = End::new(end);
        let current = state.streams.get(&member).cloned();
        let mut displaced = current
            .as_ref()
            .map_or_else(Vec::new, |it| it.displaced.clone());
        let rival = current.as_ref().filter(|it| !it.process.is(process));
        let is_older = displaced.iter().any(|older| older.is(process));
        let is_reported = rival.is_some() && state.is_due(member);
        if !is_older {
            displaced.extend(rival.map(|rival| rival.process));
            let forgotten = displaced.len().saturating_sub(MOST_DISPLACED);
            displaced.drain(..forgotten);
            let stream = Stream {
                process,
                displaced,
                end: end.clone(),
            };
            state.streams.insert(member, stream);
        }
        drop(state);
        if let Some(rival) = rival {
            let (newer, older) = match is_older {
                true => (rival.process, process),
                false => (process, rival.process),
            };
            let why = format!(
                "two processes say that they are node {member}: the newer one {} has the id, the older one {} does not; \
                 stop one of them, or give it another id",
                newer.place(),
                older.place()
            );
            if is_reported {
                telemetry::claimed_again(Some(member), &why);
            }
            if is_older {
                return Err(Status::already_exists(why));
            }
        }
        if let Some(current) = current
            && (process.name.is_none() || !current.process.is(process))
        {
            current.end.because(Status::aborted(format!(
                "another process {} has opened a stream as node {member}, which takes this one's place",
                process.place()
            )));
        }
        Ok(self.claim(member, true, end))
    }

    /// Registers a stream of somebody who says an id that is no member's.
    pub(super) fn enter_stranger(&self, node: NodeId, end: &CancellationToken) -> Claim {
        let end = End::new(end);
        self.0.lock().strangers.push((node, end.clone()));
        self.claim(node, false, end)
    }

    fn claim(&self, node: NodeId, is_member: bool, end: End) -> Claim {
        Claim {
            claims: self.clone(),
            node,
            is_member,
            end,
        }
    }

    /// Ends the streams that `node` has opened as a stranger, if it is a member now, and otherwise the one of the member.
    ///
    /// Asks with the lock which it is, so that the last review sees the last change.
    pub(super) fn review(&self, node: NodeId, is_member: impl FnOnce() -> bool) {
        let mut state = self.0.lock();
        if is_member() {
            for (_, end) in state.strangers.extract_if(.., |(it, _)| *it == node) {
                end.because(Status::unavailable(format!(
                    "node {node} has become a member of this system; it has to open its stream again"
                )));
            }
        } else {
            state.reported.remove(&node);
            if let Some(stream) = state.streams.remove(&node) {
                stream.end.because(Status::permission_denied(format!(
                    "node {node} is no longer a member of this system"
                )));
            }
        }
    }
}

impl State {
    /// Whether to report now that two processes claim to be `member`.
    fn is_due(&mut self, member: NodeId) -> bool {
        let last = self.reported.get(&member);
        let is_due = last.is_none_or(|last| last.elapsed() >= INTERVAL);
        if is_due {
            self.reported.insert(member, Instant::now());
        }
        is_due
    }
}

impl End {
    fn new(end: &CancellationToken) -> Self {
        Self(Arc::new((end.clone(), OnceLock::new())))
    }

    /// Ends the stream for the reason in `status`.
    fn because(&self, status: Status) {
        let (end, why) = &*self.0;
        let _ = why.set(status);
        end.cancel();
    }

    /// Whether both are of the same stream.
    fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Process {
    /// Whether both are the same. One without a name is known by its connection.
    fn is(self, other: Self) -> bool {
        match (self.name, other.name) {
            (None, None) => self.address.is_some() && self.address == other.address,
            (name, other) => name == other,
        }
    }

    /// Where it is.
    fn place(self) -> String {
        match self.address {
            Some(address) => format!("at {address}"),
            None => "without an address".to_owned(),
        }
    }
}

impl Claim {
    /// Whether the stream is that of a member.
    pub(crate) fn is_member(&self) -> bool {
        self.is_member
    }

    /// Returns why the server has ended the stream. `None` if it has not.
    pub(crate) fn end(&self) -> Option<Status> {
        self.end.0.1.get().cloned()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut state = self.claims.0.lock();
        state.strangers.retain(|(_, end)| !end.is(&self.end));
        if let Entry::Occupied(stream) = state.streams.entry(self.node)
            && stream.get().end.is(&self.end)
        {
            stream.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    fn enter(
        claims: &Claims,
        member: u32,
        name: Option<u128>,
        end: &CancellationToken,
    ) -> Result<Claim, Status> {
        let process = Process {
            name,
            address: None,
        };
        claims.enter(NodeId::new(member), process, end)
    }

    #[test]
    fn a_newer_stream_of_another_process_ends_the_older_one_and_one_of_the_same_process_does_not() {
        let claims = Claims::default();
        let ends = [0; 4].map(|_| CancellationToken::new());
        let ended = || ends.each_ref().map(CancellationToken::is_cancelled);
        let old = enter(&claims, 1, Some(1), &ends[0]).expect("the first");
        assert!(old.end().is_none());
        let _unrelated = enter(&claims, 2, Some(2), &ends[1]).expect("another member");
        let same = enter(&claims, 1, Some(1), &ends[2]).expect("the same process");
        assert!(same.end().is_none());
        assert_eq!(ended(), [false; 4]);
        let new = enter(&claims, 1, Some(2), &ends[3]).expect("a newer process");
        assert!(new.end().is_none());
        assert_eq!(ended(), [false, false, true, false]);
        let status = same.end().expect("it has ended");
        assert_eq!(status.code(), Code::Aborted);
        assert!(status.message().contains("node 1"), "{status}");
        drop((old, same));
        assert!(new.end().is_none());
        drop(new);
        assert_eq!(claims.0.lock().streams.len(), 1);
    }

    #[test]
    fn an_older_process_does_not_come_back_before_the_newer_one_has_gone() {
        let claims = Claims::default();
        let end = CancellationToken::new();
        let _old = enter(&claims, 1, Some(1), &CancellationToken::new()).expect("the first");
        let new = enter(&claims, 1, Some(2), &end).expect("a newer process");
        let refused = enter(&claims, 1, Some(1), &CancellationToken::new());
        assert_eq!(
            refused.expect_err("it is older").code(),
            Code::AlreadyExists
        );
        let next = enter(&claims, 1, Some(2), &end).expect("the newer one's next stream");
        let refused = enter(&claims, 1, Some(1), &CancellationToken::new());
        assert_eq!(
            refused.expect_err("it is older").code(),
            Code::AlreadyExists
        );
        assert!(!end.is_cancelled() && next.end().is_none());
        drop((new, next));
        enter(&claims, 1, Some(1), &CancellationToken::new()).expect("nobody else has the id");
    }

    #[test]
    fn processes_without_names_are_known_by_their_connections() {
        let claims = Claims::default();
        let ends = [0; 5].map(|_| CancellationToken::new());
        let at = |port: u16, end| {
            let process = Process {
                name: None,
                address: Some(([10, 0, 0, 1], port).into()),
            };
            claims.enter(NodeId::new(1), process, end)
        };
        let _old = at(1, &ends[0]).expect("the first");
        let _next = at(1, &ends[1]).expect("the same process");
        let new = at(2, &ends[2]).expect("a newer process");
        let refused = at(1, &ends[3]).expect_err("it is older");
        assert_eq!(refused.code(), Code::AlreadyExists);
        assert_eq!(
            ends.each_ref().map(CancellationToken::is_cancelled),
            [true, true, false, false, false]
        );
        drop(new);
        at(1, &ends[4]).expect("nobody else has the id");
    }

    #[test]
    fn processes_without_names_and_addresses_are_different_ones() {
        let claims = Claims::default();
        let ends = [0; 2].map(|_| CancellationToken::new());
        let _old = enter(&claims, 1, None, &ends[0]).expect("the first");
        let _new = enter(&claims, 1, None, &ends[1]).expect("a newer process");
        assert!(ends[0].is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn two_processes_with_one_id_are_reported_once_a_minute() {
        let mut state = State::default();
        let (member, other) = (NodeId::new(1), NodeId::new(2));
        let due = [member, member, other].map(|member| state.is_due(member));
        assert_eq!(due, [true, false, true]);
        tokio::time::advance(INTERVAL).await;
        assert_eq!([0; 2].map(|_| state.is_due(member)), [true, false]);
    }

    #[test]
    fn the_stream_of_a_member_that_is_removed_ends() {
        let claims = Claims::default();
        let end = CancellationToken::new();
        let claim = enter(&claims, 1, None, &end).expect("the first");
        claims.review(NodeId::new(2), || false);
        assert!(!end.is_cancelled());
        claims.review(NodeId::new(1), || false);
        assert!(end.is_cancelled());
        let status = claim.end().expect("it has ended");
        assert_eq!(status.code(), Code::PermissionDenied);
    }

    #[test]
    fn the_streams_of_a_stranger_end_when_it_becomes_a_member() {
        let claims = Claims::default();
        let ends = [0; 3].map(|_| CancellationToken::new());
        let (node, other) = (NodeId::new(1), NodeId::new(2));
        let claim = claims.enter_stranger(node, &ends[0]);
        drop(claims.enter_stranger(node, &ends[1]));
        let unrelated = claims.enter_stranger(other, &ends[2]);
        assert!(claim.end().is_none());
        claims.review(node, || true);
        assert_eq!(
            ends.each_ref().map(CancellationToken::is_cancelled),
            [true, false, false]
        );
        let status = claim.end().expect("it has ended");
        assert_eq!(status.code(), Code::Unavailable);
        assert!(unrelated.end().is_none());
        drop((claim, unrelated));
        assert!(claims.0.lock().strangers.is_empty());
    }
}
