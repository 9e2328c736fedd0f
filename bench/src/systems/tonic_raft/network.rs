//! openraft's network traits, as tonic calls.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, stream};
use gorums_openraft::bench::merge_commits;
use openraft::base::BoxFuture;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{BasicNode, OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use openraft_kv::Types;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use super::heartbeats::Heartbeats;
use super::wire::{addressed, decode, encode};
use crate::tonic_raft::Body;
use crate::tonic_raft::tonic_raft_client::TonicRaftClient;

/// The connections to one process.
#[derive(Clone)]
pub(super) struct Connections {
    pub(super) entries: Channel,
    /// The connection of heartbeats and votes.
    pub(super) control: Channel,
}

/// Factory for the clients of one group.
pub(super) enum Network {
    /// Each client has its own connection.
    Single,
    /// All groups share the connections.
    Sharded {
        group: u64,
        connections: Arc<BTreeMap<u64, Connections>>,
    },
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        match self {
            Self::Single => {
                let entries = channel(&node.addr);
                let control = entries.clone();
                Peer::new(None, Connections { entries, control })
            }
            Self::Sharded { group, connections } => {
                Peer::new(Some(*group), connections[&id].clone())
            }
        }
    }

    async fn new_heartbeat_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        let mut peer = self.new_client(id, node).await;
        peer.keeps_heartbeat_stream = matches!(self, Self::Sharded { .. });
        peer
    }
}

/// Creates a channel that connects on first use.
pub(crate) fn channel(address: &str) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.unwrap_or_else(|error| unreachable!("a socket's address: {error}"));
    endpoint.connect_lazy()
}

/// A client of another member of the group.
pub(super) struct Peer {
    group: Option<u64>,
    connections: Connections,
    keeps_heartbeat_stream: bool,
    heartbeats: Option<Box<Heartbeats>>,
}

impl Peer {
    fn new(group: Option<u64>, connections: Connections) -> Self {
        Self {
            group,
            connections,
            keeps_heartbeat_stream: false,
            heartbeats: None,
        }
    }

    fn entries(&self) -> TonicRaftClient<Channel> {
        TonicRaftClient::new(self.connections.entries.clone())
    }

    fn control(&self) -> TonicRaftClient<Channel> {
        TonicRaftClient::new(self.connections.control.clone())
    }

    async fn heartbeat(&mut self, request: AppendEntriesRequest<Types>) -> Result<Body, Status> {
        // A failed or cancelled heartbeat drops the stream, so that no reply is left over.
        let mut heartbeats = match self.heartbeats.take() {
            Some(heartbeats) => heartbeats,
            None => Box::new(Heartbeats::open(self.control(), self.group).boxed().await?),
        };

        let reply = heartbeats.exchange(encode(&request)?).await?;
        self.heartbeats = Some(heartbeats);
        Ok(reply)
    }
}

type Reply<T> = Result<T, RPCError<Types>>;

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Reply<AppendResult<Types>> {
        let request = stream::iter([request]);
        let mut replies = self.stream_append(request, option).await?;
        let lost = || Err(failed(Status::unavailable("no reply")));
        replies.next().await.unwrap_or_else(lost)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Reply<BoxStream<'s, Reply<AppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        if self.keeps_heartbeat_stream {
            let results = stream::unfold((self, requests), |(peer, mut requests)| async {
                let reply = peer.heartbeat(requests.next().await?).await;
                Some((append_result(reply), (peer, requests)))
            });
            return ready(Ok(results.boxed())).boxed();
        }

        let appended = async move {
            let bodies = merge_commits(requests)
                // An encoding error ends the stream.
                .scan((), |(), request| ready(encode(&request).ok()));
            let request = addressed(self.group, bodies);
            let replies = self.entries().append(request).await.map_err(failed)?;
            Ok(replies.into_inner().map(append_result).boxed())
        };
        appended.boxed()
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Reply<VoteResponse<Types>> {
        let voted = async move {
            let request = addressed(self.group, encode(&request)?);
            decode(self.control().vote(request).await?.get_ref())
        };
        voted.await.map_err(failed)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, Vec<u8>>,
        _: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let installed = async move {
            let body = encode(&(vote, snapshot.meta, snapshot.snapshot))?;
            let request = addressed(self.group, body);
            decode(self.entries().install(request).await?.get_ref())
        };
        installed.await.map_err(|status| failed(status).into())
    }
}

fn append_result(reply: Result<Body, Status>) -> Reply<AppendResult<Types>> {
    let decoded = reply.and_then(|body| decode(&body));
    let result: StreamAppendResult<Types> = decoded.map_err(failed)?;
    Ok(result.map_err(Into::into))
}

fn failed(status: Status) -> RPCError<Types> {
    Unreachable::new(&status).into()
}
