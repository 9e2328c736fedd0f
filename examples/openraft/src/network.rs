//! openraft's network. Copy this file and `raft.proto`, and import your own [`Types`] and
//! [`StateMachine`].
//!
//! The runtime shares connections among all groups, and rejects a peer that answers with an
//! unexpected id.

use std::collections::VecDeque;
use std::error::Error;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, iter, mem};

use futures::{FutureExt, Stream, StreamExt, TryFutureExt, TryStreamExt, stream};
use gorums_runtime::tonic::{Code, Status, Streaming};
use gorums_runtime::{CallOptions, Connectivity, Context, System};
use openraft::async_runtime::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::entry::RaftEntry;
use openraft::errors::{self, ForwardToLeader, NetworkError, RaftError, Unreachable};
use openraft::metrics::WaitError;
use openraft::network::{self, RPCOption};
use openraft::storage::{RaftLogStorage, Snapshot};
use openraft::type_config::alias::{DOf, LogIdOf, ROf, SnapshotOf, VoteOf, WatchReceiverOf};
use openraft::{BasicNode, Config, OptionalSend, RaftNetworkFactory, ReadPolicy, raft};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::coop::unconstrained;

use crate::proto::raft::Body;
use crate::proto::raft::raft_gorums::{RaftNode, RaftReplica};
use crate::store::{StateMachine, Types};

type Raft = openraft::Raft<Types, StateMachine>;
type Reply<T> = Result<T, errors::RPCError<Types>>;
type Metrics = openraft::RaftMetrics<Types>;
type MetricsReceiver = WatchReceiverOf<Types, Metrics>;
type Append = raft::AppendEntriesRequest<Types>;
type VoteRequest = raft::VoteRequest<Types>;
type VoteResponse = raft::VoteResponse<Types>;
type Transfer = raft::TransferLeaderRequest<Types>;
type Transferred = raft::TransferLeaderResponse<Types>;
type Appending<'s> = BoxFuture<'s, Reply<BoxStream<'s, Reply<raft::StreamAppendResult<Types>>>>>;

/// The target message size in bytes for entries and snapshots. A single entry may exceed it, but
/// every message must stay below 4 MiB.
const MESSAGE: usize = 128 * 1024;

/// The maximum number of messages with entries in flight to one member.
const IN_FLIGHT: usize = 16;

/// How long to wait for a connection, or for another leader, before retrying.
const PATIENCE: Duration = Duration::from_secs(1);

/// A request between members. The last two variants go to the leader.
#[derive(Clone, Serialize, Deserialize)]
enum Question {
    PreVote(VoteRequest),
    Vote(VoteRequest),
    Transfer(Transfer),
    Write(DOf<Types>),
    /// Asks for the log position that a read must observe.
    LastWritten,
}

/// One process's member of a group.
pub struct Member {
    /// openraft's handle.
    pub raft: Raft,
    network: Network,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Member").field(&self.raft).finish()
    }
}

impl Member {
    /// Starts the member of `group` at this process. It answers the others once it is among the
    /// [`Groups`](gorums_runtime::server::Groups) that `system` serves.
    pub async fn start(
        system: &System,
        group: u64,
        config: Config,
        log: impl RaftLogStorage<Types>,
        machine: StateMachine,
    ) -> Result<Self, RaftError<Types, openraft::ConfigError>> {
        let network = Network {
            system: system.clone(),
            options: CallOptions::new().group(group),
            metrics: Arc::default(),
        };
        let id = system.id().get().into();
        let raft = Raft::new(id, config.into(), network.clone(), log, machine).await?;
        network.metrics.get_or_init(|| raft.metrics());
        Ok(Self { raft, network })
    }

    /// Writes through the current leader. After an error, the write may still take effect.
    pub async fn write(&self, ctx: &Context, data: DOf<Types>) -> Result<ROf<Types>, Status> {
        match self.raft.client_write(data.clone()).await {
            // Only a write that was never appended is safe to retry. A discarded entry may have
            // committed.
            Err(RaftError::APIError(errors::ClientWriteError::ForwardToLeader(_))) => {
                self.led(ctx, Question::Write(data)).boxed().await
            }
            written => Ok(written.map_err(stopped)?.data),
        }
    }

    /// Waits until this member has applied all earlier writes, so that it can serve a read locally.
    pub async fn catch_up(&self, ctx: &Context) -> Result<(), Status> {
        let last: LogIdOf<Types> = self.led(ctx, Question::LastWritten).await?;
        let applied = self.raft.wait(None);
        let applied = applied.metrics(|it| it.last_applied >= Some(last), "earlier writes");
        applied.await.map(drop).map_err(stopped)
    }

    /// Returns the leader and its address. A new member learns the id before the address.
    fn leader(metrics: &Metrics) -> Option<(u64, BasicNode)> {
        let id = metrics.current_leader?;
        Some((id, metrics.membership_config.get_node(&id)?.clone()))
    }

    async fn led<R: DeserializeOwned>(&self, ctx: &Context, it: Question) -> Result<R, Status> {
        while !ctx.is_cancelled() {
            let leader = Self::leader(&self.raft.metrics().borrow_watched());
            let answer = match &leader {
                None => Err(Status::failed_precondition("there is no leader")),
                Some((id, _)) if id == self.raft.node_id() => self.answer(it.clone()).await,
                Some((id, node)) => {
                    let answer = self.network.node(*id, node)?.ask(encode(&it)?).await;
                    answer.map_err(|error| {
                        if error.may_be_handled() {
                            error.into()
                        } else {
                            Status::failed_precondition(error.to_string())
                        }
                    })
                }
            };
            match answer {
                // The request was not executed. Soon either a new leader is elected, or this one
                // hears from a majority and can write.
                Err(status) if status.code() == Code::FailedPrecondition => {
                    let acked = self.raft.metrics().borrow_watched().last_quorum_acked;
                    let old = (leader, acked);
                    let wait = self.raft.wait(Some(PATIENCE));
                    let changed = |it: &Metrics| (Self::leader(it), it.last_quorum_acked) != old;
                    if let Err(WaitError::ShuttingDown) = wait.metrics(changed, "a leader").await {
                        return Err(stopped(WaitError::ShuttingDown));
                    }
                }
                answer => return decode(&answer?),
            }
        }
        Err(Status::cancelled("the call was cancelled"))
    }

    async fn answer(&self, question: Question) -> Result<Body, Status> {
        let raft = &self.raft;
        match question {
            Question::PreVote(it) => encode(&raft.pre_vote(it).await.map_err(stopped)?),
            Question::Vote(it) => encode(&raft.vote(it).await.map_err(stopped)?),
            Question::Transfer(it) => {
                encode(&raft.handle_transfer_leader(it).await.map_err(stopped)?)
            }
            Question::Write(data) => encode(&raft.client_write(data).await.map_err(not_led)?.data),
            Question::LastWritten => {
                let read = raft.get_read_linearizer(ReadPolicy::ReadIndex).await;
                encode(read.map_err(not_led)?.read_log_id().log_id())
            }
        }
    }
}

impl RaftReplica for Member {
    async fn append(&self, ctx: &Context, body: Body) -> Result<Body, Status> {
        let request: Append = decode(&body)?;
        let (before, last) = (request.prev_log_id, last(&request));
        // The first poll hands the entries to openraft, and then the next request may start.
        // tokio's cooperative budget must not force a yield before that.
        let appended = unconstrained(self.raft.append_entries(request).boxed());
        let appended = ctx.release_while(appended).await.map_err(stopped)?;
        encode(&appended.into_stream_result(before, last))
    }

    async fn ask(&self, _: &Context, body: Body) -> Result<Body, Status> {
        self.answer(decode(&body)?).await
    }

    async fn install(&self, _: &Context, mut bodies: Streaming<Body>) -> Result<Body, Status> {
        let (vote, meta) = decode(&bodies.message().await?.unwrap_or_default())?;
        let mut snapshot = Vec::new();
        while let Some(piece) = bodies.message().await? {
            snapshot.extend(piece.data);
        }
        let snapshot = Snapshot { meta, snapshot };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        encode(&installed.map_err(stopped)?)
    }
}

/// Resolves the members listed in the log to nodes.
#[derive(Clone)]
struct Network {
    system: System,
    options: CallOptions,
    /// Set once openraft has started.
    metrics: Arc<OnceLock<MetricsReceiver>>,
}

impl Network {
    fn node(&self, id: u64, node: &BasicNode) -> Result<RaftNode, Status> {
        // The runtime's ids have 32 bits.
        let id = u32::try_from(id).map_err(stopped)?;
        let node = self.system.ensure_member(id, &node.addr).map_err(stopped)?;
        Ok(RaftNode::new(node).with_options(self.options.clone()))
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        Peer {
            node: self.node(id, node),
            connectivity: self.system.connectivity(),
            metrics: Arc::clone(&self.metrics),
        }
    }
}

/// Another member of a group.
struct Peer {
    /// The node, or an error if its id or address is invalid.
    node: Result<RaftNode, Status>,
    connectivity: Connectivity,
    metrics: Arc<OnceLock<MetricsReceiver>>,
}

impl Peer {
    /// Waits for the member to connect. Fails with `DeadlineExceeded` on timeout.
    async fn connected(&self) -> Result<RaftNode, Status> {
        let node = self.node.clone()?;
        let connected = self.connectivity.wait_until(|it| it.contains(&node.id()));
        let connected = tokio::time::timeout(PATIENCE, connected).await;
        let connected = connected.map_err(|it| Status::deadline_exceeded(it.to_string()))?;
        connected.map(|()| node).map_err(stopped)
    }

    async fn ask<R: DeserializeOwned>(&self, question: Question, option: RPCOption) -> Reply<R> {
        let reply = async {
            let call = self.node.clone()?.ask(encode(&question)?);
            decode(&call.with_timeout(option.soft_ttl()).await?)
        };
        reply.await.map_err(failed)
    }
}

impl network::NetVote<Types> for Peer {
    async fn pre_vote(&mut self, request: VoteRequest, option: RPCOption) -> Reply<VoteResponse> {
        self.ask(Question::PreVote(request), option).await
    }

    async fn vote(&mut self, request: VoteRequest, option: RPCOption) -> Reply<VoteResponse> {
        self.ask(Question::Vote(request), option).await
    }
}

impl network::NetTransferLeader<Types> for Peer {
    async fn transfer_leader(&mut self, order: Transfer, option: RPCOption) -> Reply<Transferred> {
        self.ask(Question::Transfer(order), option).await
    }
}

impl network::NetStreamAppend<Types> for Peer {
    /// Sends entries and heartbeats, without a deadline: the keep-alive of the connection notices a
    /// member that hangs.
    fn stream_append<'s, S>(&'s mut self, requests: S, _: RPCOption) -> Appending<'s>
    where
        S: Stream<Item = Append> + OptionalSend + Unpin + 'static,
    {
        let appended = async {
            let node = match self.connected().await {
                // openraft retries immediately, so only the runtime backs off and a reconnected
                // member gets its entries without delay.
                Err(status) if status.code() == Code::DeadlineExceeded => {
                    return Ok(stream::empty().boxed());
                }
                node => node.map_err(failed)?,
            };
            // Entries have their own lane, so that heartbeats, which openraft sends by separate
            // calls of this function, do not wait behind them. Whatever follows entries must stay
            // in order with them.
            let mut lane = "default";
            let unanswered = Unanswered::default();
            let sent = unanswered.clone();
            let requests = unanswered.pace(requests, self.metrics.get().cloned());
            let messages = requests.map(move |request| {
                let has_entries = !request.entries.is_empty();
                if has_entries {
                    lane = "entries";
                }
                split(request).map(|bodies| {
                    sent.add(bodies.len(), has_entries);
                    stream::iter(bodies).map(move |body| Ok((body, lane)))
                })
            });
            // `send` starts each call immediately, which keeps them in order.
            let send = move |(body, lane)| {
                node.append(body)
                    .with_lane(lane)
                    .send()
                    .map_err(Status::from)
            };
            let replies = messages.try_flatten().map_ok(send).try_buffered(IN_FLIGHT);
            let results = replies.map(|reply| decode(&reply?)).map_err(failed);
            let results = results.try_filter(move |it| ready(unanswered.may_report(it)));
            Ok(results.boxed())
        };
        appended.boxed()
    }
}

/// For each unanswered message of an append stream, whether it has entries.
///
/// openraft matches replies to requests by log id. A request without entries has the log id of its
/// predecessor, so the predecessor's reply would count for both, and could confirm a read that
/// began after the member sent that reply.
#[derive(Clone, Debug, Default)]
pub struct Unanswered(watch::Sender<VecDeque<bool>>);

impl Unanswered {
    /// Records that `messages` messages were sent.
    pub fn add(&self, messages: usize, has_entries: bool) {
        let added = iter::repeat_n(has_entries, messages);
        self.0.send_modify(|queue| queue.extend(added));
    }

    /// Removes the oldest message. Returns false if its result must be left to the next reply,
    /// which implies it.
    pub fn may_report(&self, result: &raft::StreamAppendResult<Types>) -> bool {
        self.0.send_modify(|queue| _ = queue.pop_front());
        result.is_err() || self.0.borrow().front() != Some(&false)
    }

    /// Takes a request behind unanswered ones only if the log has new entries, so that few results
    /// have to wait.
    pub fn pace<S: Stream<Item = Append> + Unpin>(
        &self,
        requests: S,
        metrics: Option<MetricsReceiver>,
    ) -> impl Stream<Item = Append> + use<S> {
        let state = (requests, self.0.subscribe(), metrics, None);
        stream::unfold(
            state,
            async |(mut requests, mut queue, mut metrics, sent)| {
                while let Some(log) = &mut metrics
                    && log.borrow_watched().last_log_index <= sent
                    && !queue.borrow_and_update().is_empty()
                {
                    tokio::select! {
                        changed = log.changed() => changed.ok()?,
                        changed = queue.changed() => changed.ok()?,
                    }
                }
                let request = requests.next().await?;
                let sent = last(&request).map(|it| it.index());
                Some((request, (requests, queue, metrics, sent)))
            },
        )
    }
}

impl network::NetSnapshot<Types> for Peer {
    type SnapshotData = Vec<u8>;

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        it: SnapshotOf<Types, Vec<u8>>,
        cancel: impl Future<Output = errors::ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<raft::SnapshotResponse<Types>, errors::StreamingError<Types>> {
        let installed = async {
            let first = encode(&(vote, it.meta))?;
            let pieces = (0..it.snapshot.len()).step_by(MESSAGE).map(move |start| {
                let end = it.snapshot.len().min(start + MESSAGE);
                let data = it.snapshot[start..end].to_vec();
                Body { data }
            });
            let bodies = stream::iter(iter::once(first).chain(pieces));
            let call = self.connected().await?.install(bodies);
            decode(&call.with_timeout(option.soft_ttl()).await?)
        };
        tokio::select! {
            closed = cancel => Err(closed.into()),
            installed = installed => installed.map_err(|status| failed(status).into()),
        }
    }
}

impl network::NetBackoff<Types> for Peer {
    fn backoff(&self) -> Option<network::Backoff> {
        // Use the configured backoff for members that reject requests.
        None
    }
}

/// Converts a status so that openraft retries immediately after a lost connection and backs off
/// after a rejection.
fn failed(status: Status) -> errors::RPCError<Types> {
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded => NetworkError::new(&status).into(),
        _ => Unreachable::new(&status).into(),
    }
}

/// Returns `FailedPrecondition` if the member is not the leader and so has not executed the
/// request.
fn not_led<E: Error + TryInto<ForwardToLeader<Types>>>(error: RaftError<Types, E>) -> Status {
    let status = stopped(&error);
    match error.into_forward_to_leader() {
        Some(_) => Status::failed_precondition(status.message()),
        None => status,
    }
}

fn stopped(error: impl ToString) -> Status {
    Status::aborted(error.to_string())
}

/// Encodes a request, in several messages if it is large.
fn split(mut request: Append) -> Result<Vec<Body>, Status> {
    let body = encode(&request)?;
    if body.data.len() <= MESSAGE || request.entries.len() < 2 {
        return Ok(vec![body]);
    }
    let later = request.entries.split_off(request.entries.len() / 2);
    let entries = mem::replace(&mut request.entries, later);
    let first = Append { entries, ..request };
    request.prev_log_id = last(&first);
    Ok([split(first)?, split(request)?].concat())
}

/// Returns the last entry that a request carries or refers to.
fn last(request: &Append) -> Option<LogIdOf<Types>> {
    let last = request.entries.last().map(RaftEntry::log_id);
    last.or(request.prev_log_id)
}

fn encode(value: &impl Serialize) -> Result<Body, Status> {
    let data = postcard::to_stdvec(value).map_err(stopped)?;
    Ok(Body { data })
}

fn decode<T: DeserializeOwned>(body: &Body) -> Result<T, Status> {
    postcard::from_bytes(&body.data).map_err(stopped)
}
